// events.mjs - the event stream of the HTTP API in a real browser's EventSource: it goes on by
// itself when its node is killed, and misses no message.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import test from 'node:test';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';

const CHROMIUM = '/usr/bin/chromium', MESSAGES = 200;
const GUIDE = readFileSync(new URL('../../../docs/guides/http-api.md', import.meta.url), 'utf8');
const [EXAMPLE] = GUIDE.match(/const prices = new Map[^`]*/);
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

/** A balancer: gives each connection to the first node that takes it. */
async function balance(ports) {
    const server = createServer();
    server.removeAllListeners('connection');
    server.on('connection', client => {
        const next = ([port, ...others]) => {
            const node = connect(port, '127.0.0.1');
            let isOpen = false;
            node.on('connect', () => {
                isOpen = true;
                client.pipe(node).pipe(client);
            });
            node.on('error', () => {});
            node.on('close', () => !isOpen && others.length > 0 ? next(others) : client.destroy());
            client.on('close', () => node.destroy());
            client.on('error', () => node.destroy());
        };
        next(ports);
    });
    await new Promise(done => server.listen(0, '127.0.0.1', done));
    return server;
}

test('an EventSource misses no message when its node is killed', () => withMesh(async mesh => {
    const api = ['--set', 'web.api=true'], portOf = node => new URL(node.page).port;
    const a = await mesh.start('a', ...api), b = await mesh.start('b', ...api);
    const weft = await mesh.connect(b);
    await weft.keep('chat/**', { last: 1000 });
    const server = await balance([portOf(a), portOf(b)]);
    const page = await openBrowser(CHROMIUM);
    try {
        await page.open(`http://127.0.0.1:${server.address().port}/`);
        await page.run(`window.got = [];
            window.source = new EventSource('/api/events?selector=chat/%2B&last=0');
            source.addEventListener('ready', () => { window.isReady = true; });
            source.onmessage = event => got.push(JSON.parse(event.data).value)`);
        await page.until('window.isReady');
        await Promise.all([weft.set('prices/tea', 4), weft.set('prices/ended', 5)]);
        await page.run(`${EXAMPLE}; window.shown = prices`);
        await page.until('shown.size === 2');
        for (let i = 0; i < MESSAGES; i++) {
            if (i === MESSAGES / 2) await a.end('SIGKILL');
            await until(() => weft.publish(`chat/${i % 3}`, i).then(() => true, () => false));
        }
        await weft.remove('prices/ended');
        await page.until('[...shown.keys()].join() === "prices/tea"');
        await page.until(`new Set(got).size === ${MESSAGES}`);
        const got = await page.run('got.join()');
        assert.deepEqual(got.split(',').map(Number).sort((x, y) => x - y),
            Array.from({ length: MESSAGES }, (_, i) => i), 'each message once');
    } finally {
        await page.close();
        server.close();
    }
}));
