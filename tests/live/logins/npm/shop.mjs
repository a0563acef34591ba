// shop.mjs SECRET - a web server that checks posts with the library of Standard Webhooks. It
// answers whether the post is good, and whether it still is with another body, id or time.
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { Webhook } from 'standardwebhooks';

const webhook = new Webhook(process.argv[2]);

function isGood(body, headers) {
    try {
        return webhook.verify(body, headers).hook === 'request';
    } catch {
        return false;
    }
}

const server = createServer(async (request, response) => {
    const body = await text(request), { headers } = request;
    const later = String(Number(headers['webhook-timestamp']) + 1);
    response.end(JSON.stringify([
        isGood(body, headers),
        isGood(body.replace('tea', 'gin'), headers),
        isGood(body, { ...headers, 'webhook-id': 'other' }),
        isGood(body, { ...headers, 'webhook-timestamp': later }),
    ]));
}).listen(0, '127.0.0.1', () => console.error(`port ${server.address().port}`));
