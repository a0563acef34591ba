// heartbeats.mjs - how a program under Node.js distinguishes a slow link from a hung node.
import assert from 'node:assert/strict';
import test from 'node:test';
import { sleep } from './_fake_node.mjs';
import { announcement, open } from './_heartbeats.mjs';

test('an announced frame may take as long as its bytes keep arriving', async context => {
    const { mesh, patience } = await open(context), stream = { bytesRead: 1 };
    assert.ok((await mesh.heard('HELLO')).fields.takes_progress);
    mesh.socket._socket = stream;
    mesh.say(announcement(600000));
    for (; stream.bytesRead < 200; stream.bytesRead++) await sleep(1000);
    assert.equal(mesh.sockets.length, 1);
    assert.equal((await mesh.all('PING')).length, 6, 'or the node would disconnect the client');
    assert.ok(await patience() <= 10);
});

test('close() waits while the node reports the progress of an upload', async context => {
    const { mesh, client } = await open(context), stream = { bytesRead: 1 };
    Object.assign(mesh.socket, { _socket: stream, close() {}, send() {} });
    const begun = Date.now(), closing = client.close().then(() => Date.now() - begun);
    for (; stream.bytesRead < 20; stream.bytesRead++) await sleep(1000);
    const ms = await closing;
    assert.ok(ms >= 19000 && ms <= 24000, `${ms} ms`);
});

test('the frame with WELCOME may be announced', async context => {
    const { mesh, client } = await open(context), { greet } = mesh;
    mesh.greet = () => announcement(600000);
    mesh.cut();
    await sleep(20000);
    mesh.say(greet());
    assert.deepEqual([client.state, mesh.sockets.length], ['open', 2]);
});

test('an upload does not delay the failover', async context => {
    const { client, patience } = await open(context);
    await client.emit('photo', new Uint8Array(20000));
    assert.equal(await patience(), 9);
});

test('repeated timeouts lengthen the next ones, for five minutes', async context => {
    const { mesh, patience } = await open(context);
    assert.deepEqual([await patience(), await patience(), await patience()], [9, 9, 17]);
    for (let second = 0; second < 300; second++) {
        await sleep(1000);
        mesh.say({ kind: 'PONG' });
    }
    assert.equal(await patience(), 9);
});

test('the option silence replaces the idle time, also with a single address', async context => {
    for (const [silence, seconds] of [['2s', 5], [60000, 92]]) {
        const { patience } = await open(context, { urls: ['ws://a'], options: { silence } });
        for (let round = 0; round < 3; round++) assert.equal(await patience(), seconds);
    }
    await assert.rejects(open(context, { options: { silence: 'long' } }), /silence takes/);
});
