// monitor.mjs - serves /healthz and /metrics.
import { once } from 'node:events';
import { createServer } from 'node:http';

/** A name without its prefix, the help, and a value or one for each direction. Counters have names
 *  that end in `_total`. @typedef {[string, string, number | Record<string, number>]} Metric */

const IDLE_MS = 5000, CONNECTIONS_MAX = 32;

/** @param {Metric} metric */
function render([suffix, help, value]) {
    const name = `weft_bridge_${suffix}`;
    const samples = typeof value === 'number' ? [`${name} ${value}`] : Object.entries(value)
        .map(([key, each]) => `${name}{direction="${key}"} ${each === Infinity ? '+Inf' : each}`);
    return [`# HELP ${name} ${help}`,
        `# TYPE ${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}`, ...samples].join('\n');
}

/** Rejects if it cannot listen. @param {{ host: string, port: number }} address
 *  @param {() => string} problem why the bridge cannot do its job, or ''
 *  @param {() => Metric[]} metrics */
export async function serveMonitor(address, problem, metrics) {
    const server = createServer(({ method, url = '' }, response) => {
        const reply = (/** @type {number} */ status, /** @type {string} */ text, version = '') =>
            response.writeHead(status, { 'Content-Type': `text/plain; charset=utf-8${version}`,
                'Allow': 'GET, HEAD', 'Connection': 'close' }).end(`${text}\n`);
        const [path] = url.split('?'), why = problem().replace(/\s+/g, ' ');
        if (method !== 'GET' && method !== 'HEAD') reply(405, 'use GET');
        else if (path === '/healthz') reply(why ? 503 : 200, why || 'ok');
        else if (path !== '/metrics') reply(404, 'there are /healthz and /metrics');
        else reply(200, metrics().map(render).join('\n'), '; version=0.0.4');
    }).setTimeout(IDLE_MS);
    /** @type {Set<import('node:net').Socket>} */
    const sockets = new Set();
    server.on('connection', socket => {
        sockets.add(socket.on('close', () => sockets.delete(socket)));
        const [oldest] = sockets; // idle connections must not lock a health check out
        if (sockets.size > CONNECTIONS_MAX && sockets.delete(oldest)) oldest.destroy();
    });
    await once(server.listen(address), 'listening');
}
