// long_browser_links.mjs - Chromium and Node.js distinguish a slow link from a frozen node.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium';
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

/** Passes 400 kbit/s. */
async function* throttle(source) {
    for await (const chunk of source)
        for (let at = 0; at < chunk.length; at += 2500) {
            yield chunk.subarray(at, at + 2500);
            await sleep(50);
        }
}

/** Returns the URL of a slow link to the node. */
async function slowLink(node) {
    const server = createServer(near => {
        const far = connect(new URL(node.url).port, '127.0.0.1');
        pipeline(near, throttle, far, () => {});
        pipeline(far, throttle, near, () => {});
    }).unref();
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
    return `ws://127.0.0.1:${server.address().port}/weft`;
}

/** Runs in the page too. Returns the result, the changes of state, and the duration. */
async function transfer(weft, path, bytes) {
    const states = [], start = Date.now(), off = weft.on('state', ({ why }) => states.push(why));
    const answer = await weft.request(path, new Uint8Array(bytes), { timeout: '60s' });
    off();
    return [answer.length ?? answer, states, Date.now() - start];
}

test('a slow link is kept, and a frozen node is left', context => withMesh(async mesh => {
    const site = await openSite(), words = ['--set', `web.origins=${site.origin}`];
    const a = await mesh.start('a', ...words), b = await mesh.start('b', ...words);
    const urls = [await slowLink(a), b.url], page = await openBrowser(CHROMIUM);
    context.after(() => page.close());
    const worker = await mesh.connect(a);
    await worker.handle('download', () => new Uint8Array(600000));
    await worker.handle('upload', value => value.length);
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    await page.run(`import('/weft.js').then(async ({ connect }) => {
        do {
            await globalThis.weft?.close();
            globalThis.weft = await connect(${JSON.stringify(urls)}, { inOrder: true });
        } while (weft.node !== 'a');
    })`);
    const service = await mesh.connect([{ url: urls[0] }, { url: await slowLink(a) }],
        { WebSocket: undefined });
    for (const [path, bytes] of [['download', 1], ['upload', 600000]]) {
        const results = await Promise.all([page.run(`(${transfer})(weft, '${path}', ${bytes})`),
            transfer(service, path, bytes)]);
        for (const [size, states] of results) assert.deepEqual([size, states], [600000, []]);
        context.diagnostic(`${path}: Chromium ${results[0][2]} ms, Node.js ${results[1][2]} ms`);
    }
    await page.run(`weft.on('disconnect', ({ why }) => (globalThis.why = why));
        setInterval(() => weft.request('upload', 'bid').catch(() => {}), 200);
        weft.request('upload', 'bid')`);
    const start = Date.now();
    a.signal('SIGSTOP');
    await page.until("weft.node === 'b'").finally(() => a.signal('SIGCONT'));
    context.diagnostic(`on b after ${Date.now() - start} ms: ${await page.run('why')}`);
    assert.ok(await page.run('weft.resumed'));
    site.close();
}));
