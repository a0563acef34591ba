// javascript_sockets.mjs - the node's progress reports, and the client on Node's own WebSocket.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import test from 'node:test';
import { promisify } from 'node:util';
import { decodeFrame, encodeMessage, makeFrame } from '../../../web/client/codec.js';
import { until, WebSocket, withMesh } from '../helpers/_mesh.mjs';

const CLIENT = new URL('../../../web/client/', import.meta.url);

const frameOf = (kind, fields, body) =>
    makeFrame([encodeMessage({ kind, fields, body, flags: 1, correlation: 1 })]);

/** Runs a program, which must exit by itself. */
const run = program => promisify(execFile)(process.execPath,
    ['--input-type=module', '-e', program], { timeout: 60000 });

for (const asks of [true, false])
    test(`progress reports with takes_progress ${asks}`, () => withMesh(async mesh => {
        const socket = new WebSocket((await mesh.start('a')).url, 'weft.1'), frames = [];
        socket.on('message', data => frames.push({ ...decodeFrame(data)[0], size: data.length }));
        const next = () => until(() => frames.shift(), 'a frame');
        await once(socket, 'open');
        socket.send(frameOf('HELLO', { version_min: 1, version_max: 1, takes_progress: asks }));
        assert.ok((await next()).fields.sends_progress);
        const upload = frameOf('SET', { path: 'photo', type: 2 }, new Uint8Array(40000).fill(65));
        socket.send(upload.subarray(0, 10000), { fin: false });
        if (asks) assert.equal((await next()).kind, 'PONG', 'within an unfinished frame');
        socket.send(upload.subarray(10000));
        while ((await next()).kind === 'PONG') assert.ok(asks);
        socket.send(frameOf('FETCH', { selector: 'photo' }));
        const announced = asks && (await next()).fields.next_bytes, { size } = await next();
        assert.ok(size > 40000);
        assert.equal(announced, asks && size);
        socket.send(frameOf('FETCH', { selector: 'photo', without_values: true }));
        assert.notEqual((await next()).kind, 'PONG', 'a small frame is not announced');
        socket.terminate();
    }));

test('a program exits although its node is frozen', () => withMesh(async mesh => {
    const a = await mesh.start('a');
    await run(`import { connect } from '${CLIENT}weft.js';
        const weft = await connect('${a.url}', { wait: true });
        process.kill(${a.pid}, 'SIGSTOP');
        await connect('${a.url}', { connectTimeout: 300 }).then(other => other.close(), () => {});
        await weft.close();`).finally(() => a.signal('SIGCONT'));
}));

test("Node's WebSocket gets no shared HTTP/2 connection", () => withMesh(async mesh => {
    const { stdout, stderr } = await run(`import { connect } from '${CLIENT}weft.js';
        void WebSocket; // installs the dispatchers
        const agent = globalThis[Symbol.for('undici.globalDispatcher.2')];
        const dispatch = agent.dispatch.bind(agent);
        agent.dispatch = (request, handler) => {
            console.log(request.allowH2);
            return dispatch(request, handler);
        };
        await (await connect('${(await mesh.start('a')).url}', { wait: true })).close();`);
    assert.match(stdout, /^(false\n)+$/);
    assert.doesNotMatch(stderr, /confirmed/);
}));
