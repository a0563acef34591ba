// _site.mjs - somebody's own web site, whose pages use the JavaScript client.
import { createReadStream, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { fileURLToPath } from 'node:url';

const CLIENT = fileURLToPath(new URL('../../../web/', import.meta.url));

/** Opens a site with an empty page at / and the client at /weft.js.
 *  tls: its key and certificate, for https. answers: functions that make texts, by their paths. */
export async function openSite({ tls, answers = {} } = {}) {
    const serve = ({ url }, response) => {
        const file = CLIENT + url, isPage = url === '/';
        if (answers[url]) return response.end(answers[url]());
        if (!isPage && (url.includes('..') || !existsSync(file)))
            return response.writeHead(404).end();
        response.setHeader('Content-Type', isPage ? 'text/html' : 'text/javascript');
        if (isPage) response.end('<!doctype html><title>site</title>');
        else createReadStream(file).pipe(response);
    };
    const server = tls ? createSecureServer(tls, serve) : createServer(serve);
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
    server.unref(); // a test that fails does not close it
    return {
        origin: `${tls ? 'https' : 'http'}://127.0.0.1:${server.address().port}`,
        close() {
            server.close();
            server.closeAllConnections?.();
        },
    };
}
