// javascript_sockets.mjs - the node's progress reports, and the client on Node's own WebSocket.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import test from 'node:test';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { decodeFrame, encodeMessage, makeFrame } from '../../../web/client/codec.js';
import { until, WebSocket, withMesh } from '../helpers/_mesh.mjs';

const CLIENT = new URL('../../../web/client/', import.meta.url);

const frameOf = (kind, fields, body) =>
    makeFrame([encodeMessage({ kind, fields, body, flags: 1, correlation: 1 })]);

/** Runs a program, which must exit by itself. */
const run = (program, env) => promisify(execFile)(process.execPath,
    ['--input-type=module', '-e', program], { timeout: 60000, env: { ...process.env, ...env } });

/** Returns a program that sends itself small and large values, several at once. */
const echoing = url => `import { connect } from '${CLIENT}weft.js';
    import { randomBytes } from 'node:crypto';
    const weft = await connect('${url}', { connectTimeout: '30s', onFailure({ message }) {
        console.log(message);
        process.exit();
    } });
    await weft.handle('echo', value => value);
    const sizes = [1, 100, 9000, 100000, 900000, 3];
    await Promise.all(sizes.map(async (_, lane) => {
        for (let at = 0; at < sizes.length; at++) {
            const value = randomBytes(sizes[(lane + at) % sizes.length]);
            const echo = await weft.request('echo', value, { timeout: '50s' });
            if (!value.equals(echo) || echo.buffer.byteLength !== echo.length) process.exit(1);
        }
    }));
    console.log('closed', await weft.close());`;

/** Passes a connection's bytes to a node, and back. */
function relay(socket, node) {
    const { hostname, port } = new URL(node.url), onward = connect(port, hostname);
    for (const [from, to] of [[socket, onward], [onward, socket]])
        from.on('error', () => to.destroy()).pipe(to);
    return onward;
}

async function listen(context, server) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    context.after(() => void server.close());
    return `127.0.0.1:${server.address().port}`;
}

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

test('values of all sizes pass TLS, whose certificate is checked', context =>
    withMesh(async mesh => {
        const a = await mesh.start('a'), [key, cert] = ['key', 'cert'].map(name =>
            join(mesh.folder, name));
        await promisify(execFile)('openssl', ['req', '-x509', '-newkey', 'ed25519', '-nodes',
            '-subj', '/CN=a', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key,
            '-out', cert]);
        const program = echoing(`wss://${await listen(context, createTlsServer(
            { key: readFileSync(key), cert: readFileSync(cert) }, tls => relay(tls, a)))}/weft`);
        assert.equal((await run(program, { NODE_EXTRA_CA_CERTS: cert })).stdout, 'closed true\n');
        assert.match((await run(program)).stdout, /self-signed certificate/);
    }));

test("values of all sizes pass the environment's proxy", context => withMesh(async mesh => {
    const a = await mesh.start('a'), proxy = createServer();
    let connections = 0;
    proxy.on('connect', (_, socket) => {
        connections++;
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        relay(socket, a);
    });
    proxy.on('upgrade', ({ headers }, socket) => {
        connections++;
        const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
        relay(socket, a).write(`GET /weft HTTP/1.1\r\n${lines.join('')}\r\n`);
    });
    const { stdout } = await run(echoing(a.url), {
        NODE_USE_ENV_PROXY: '1', http_proxy: `http://${await listen(context, proxy)}`,
        no_proxy: '', NO_PROXY: '',
    });
    assert.deepEqual([stdout, connections], ['closed true\n', 1]);
}));

test('awaited messages leave although the program exits in their turn', () =>
    withMesh(async mesh => {
        const a = await mesh.start('a'), seen = [];
        await (await mesh.connect(a)).subscribe('last', at => seen.push(at), { emitted: true });
        await run(`import { connect } from '${CLIENT}weft.js';
            const weft = await connect('${a.url}', { wait: true });
            Date.now = () => 0; // a slow machine would write each message at once
            for (let at = 0; at < 5; at++) await weft.emit('last', at);
            process.exit();`);
        await until(() => seen.length === 5, 'all messages');
    }));
