// calls.mjs - makes the calls of a plan with Node's fetch or http.request. See ../clients.py.
import { createReadStream, readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';

const clients = {
    async fetch(url, options, framing, file) {
        const body = framing === 'whole' ? readFileSync(file)
            : framing === 'stream' ? createReadStream(file) : undefined;
        const response = await fetch(url, { ...options, body, duplex: 'half' });
        return [response.status, await response.text()];
    },

    async request(url, options, framing, file) {
        const response = await new Promise((resolve, reject) => {
            const request = (url.startsWith('https') ? https : http).request(url, options, resolve);
            request.on('error', reject);
            if (framing === 'stream') request.write(readFileSync(file));
            request.end(framing === 'whole' ? readFileSync(file) : undefined);
        });
        return [response.statusCode, await text(response)];
    },
};

const [client, plan] = process.argv.slice(2);
for (const line of readFileSync(plan, 'utf8').split('\n')) {
    const [method, url, token, framing, file] = line.split('\t');
    const options = { method, headers: { authorization: `Bearer ${token}` } };
    const [status, body] = await clients[client](url, options, framing, file);
    console.log(status, body.trim());
}
