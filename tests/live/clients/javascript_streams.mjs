// javascript_streams.mjs - the JavaScript client's streams across two nodes, also in a browser.
// With WEFT_SIZE=full, the large stream has 1 GiB.
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { createReadStream, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { openBrowser } from '../helpers/_browser.mjs';
import { goal, sized, until, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium', PATIENT = { timeout: '60s', wait: '30s' }, MIB = 2 ** 20;
const sha = pieces => createHash('sha256').update(Buffer.concat(pieces)).digest('hex');

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc');

function liveBytes() {
    collectGarbage();
    collectGarbage(); // buffers are freed after the first
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
}

/** Registers `count`, which streams the numbers below its value. Returns its progress. */
async function serveNumbers(worker) {
    const progress = { produced: 0, open: 0 };
    await worker.handle('count', function* (end) {
        progress.open++;
        try {
            for (progress.produced = 0; progress.produced < end;) yield progress.produced++;
        } finally {
            progress.open--;
        }
    });
    return progress;
}

async function checkFile({ mesh, worker, caller }) {
    const file = join(mesh.folder, 'report'), bytes = randomBytes(5 * MIB);
    writeFileSync(file, bytes);
    await worker.handle('report', () => createReadStream(file), { direct: true });
    const pieces = await Array.fromAsync(caller.stream('report', 1, { to: worker.id, ...PATIENT }));
    assert.equal(sha(pieces), sha([bytes]));
    const filter = `$SessionId is '${worker.id}'`;
    const { parts: [part] } = await caller.requestMatching(filter, 'report');
    assert.equal(part.outcome, 'HANDLER_ERROR');
    assert.match(part.message, /call it with stream\(\)/);
}

async function checkPauses({ worker, caller }) {
    const piece = new Uint8Array(64 * 1024), count = sized(32, 1024) * MIB / piece.length;
    let produced = 0, taken = 0, grown = 0;
    await worker.handle('large', async function* () {
        while (produced++ < count) yield piece;
    });
    await worker.handle('echo', value => value);
    const before = liveBytes();
    for await (const { length } of caller.stream('large', 1, PATIENT)) {
        assert.equal(length, piece.length);
        if (++taken % (count / 8) !== 1) continue;
        await sleep(100);
        assert.equal(await caller.request('echo', taken, PATIENT), taken);
        assert.ok(produced <= taken + 2, `${produced} pieces were produced for ${taken}`);
        grown = Math.max(grown, liveBytes() - before);
    }
    assert.equal(taken, count);
    goal('live memory that a stream adds to both clients', grown / MIB, 'MiB', { atMost: 20 });
}

async function checkResumption({ mesh, a, b }) {
    const sockets = [];
    class Recorded extends globalThis.WebSocket {
        constructor(...words) {
            super(...words);
            sockets.push(this);
        }
    }
    const [caller, worker] = await Promise.all(
        [a, b].map(node => mesh.connect(node, { WebSocket: Recorded })));
    await worker.handle('resumed', end => Array(end).keys());
    let expected = 0;
    for await (const number of caller.stream('resumed', 3000, { window: 512, ...PATIENT })) {
        assert.equal(number, expected++);
        if (number % 1000 === 500) sockets.splice(0).forEach(socket => socket.close());
    }
    assert.deepEqual([expected, caller.resumed, worker.resumed], [3000, true, true]);
}

async function checkBrowser({ a, site, caller, progress }) {
    const page = await openBrowser(CHROMIUM);
    try {
        await page.open(site.origin);
        await page.until("document.title === 'site'");
        const sum = await page.run(`(async () => {
            const weft = await (await import('/weft.js')).connect('${a.url}');
            const options = ${JSON.stringify(PATIENT)};
            await weft.handle('blob', () => new Blob([new Uint8Array(3e6)]).stream());
            await weft.handle('relay', (end, parent) =>
                weft.stream('count', end, { ...options, parent }));
            let sum = 0;
            for await (const number of weft.stream('count', 20000, options)) sum += number;
            return sum;
        })()`);
        assert.equal(sum, 19999 * 10000);
        const blob = await Array.fromAsync(caller.stream('blob', 1, PATIENT));
        assert.equal(Buffer.concat(blob).length, 3e6);
        for await (const number of caller.stream('relay', 1e12, PATIENT)) if (number === 9) break;
        await until(() => progress.open === 0, 'the cancellation passes through the page');
    } finally {
        await page.close();
    }
}

async function checkCrash({ b, caller, progress }) {
    let expected = 0;
    await assert.rejects(async () => {
        for await (const number of caller.stream('count', 1e12, { idempotent: true, ...PATIENT })) {
            assert.equal(number, expected++);
            if (number === 0) await b.end('SIGKILL');
        }
    }, error => error.incomplete && error.message.includes(`after ${expected} pieces`));
    await until(() => progress.open === 0, 'the generator ends with its node');
}

test('streams', context => withMesh(async mesh => {
    const site = await openSite();
    context.after(site.close);
    const a = await mesh.start('a', '--set', `web.origins=${site.origin}`);
    const b = await mesh.start('b');
    const caller = await mesh.connect(a), worker = await mesh.connect([b, a], { inOrder: true });
    const all = { mesh, a, b, site, caller, worker, progress: await serveNumbers(worker) };
    await context.test('a file arrives whole, but not through a filter', () => checkFile(all));
    await context.test('a caller that pauses stops only the handler', () => checkPauses(all));
    await context.test('it continues after both clients reconnect', () => checkResumption(all));
    await context.test('a page calls, serves and relays them', { skip: !existsSync(CHROMIUM) },
        () => checkBrowser(all));
    await context.test("it is incomplete if the handler's node crashes", () => checkCrash(all));
}));
