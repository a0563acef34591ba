// chat_client.mjs - what a chat needs of the JavaScript client, with real nodes.
import assert from 'node:assert/strict';
import test from 'node:test';
import { keepWatching, watchTopic } from '../../../web/client/react.watchers.js';
import { edit, newDocument, openReader } from '../helpers/_documents.mjs';
import { until, withMesh } from '../helpers/_mesh.mjs';

const hints = [];
console.warn = text => hints.push(text);
const hasHint = pattern => hints.some(text => pattern.test(text));
const LOGINS = ['--set', 'auth.chain=allow', '--set'];

test('a subscription to emitted messages leaves deltas on', () => withMesh(async mesh => {
    const a = await mesh.start('a'), writer = await mesh.connect(a), document = newDocument();
    await writer.set('docs/1', document);
    const reader = await openReader(mesh, a), emitted = [];
    await until(() => reader.value, 'the snapshot');
    await mesh.clients.at(-1).subscribe('**', ({ revision }) => emitted.push(revision),
        { emitted: true, replay: 'never' });
    edit(document, 0);
    await writer.emit('docs/1', document, { retain: true }); // it becomes the next base
    await until(() => reader.value.revision === 0 && emitted.length === 1, 'the retained value');
    const before = reader.bytes();
    for (let revision = 1; revision <= 10; revision++) {
        edit(document, revision);
        await writer.set('docs/1', document);
        await until(() => reader.value.revision === revision, 'the edit');
    }
    assert.deepEqual([reader.value, emitted.length], [document, 11]);
    assert.ok(reader.bytes() - before < 5000, `${reader.bytes() - before} bytes`);
}));

test('messages carry authors and senders', () => withMesh(async mesh => {
    const a = await mesh.start('a', ...LOGINS, 'permissions={"*":["*"]}'), seen = [];
    const weft = await mesh.connect(a, { principal: 'site' });
    await weft.keep('chat', { last: 1, authors: true });
    await weft.subscribe('chat', (_, { principal }) => seen.push(principal), { emitted: true });
    const first = await weft.publish('chat', 1, { author: 'ada' });
    await weft.publish('chat', 2);
    await weft.emit('chat', 3);
    await weft.emit('chat', 4, { withSender: true });
    await until(() => seen.length === 4, 'all messages');
    assert.deepEqual(seen, ['ada', 'site', undefined, 'site']);
    for (const author of ['', 7, 'x'.repeat(257)])
        await assert.rejects(weft.publish('chat', 5, { author }), { code: 'INVALID_ARGUMENT' });
    await assert.rejects(weft.erase('chat', first), { code: 'NO_SUCH_TOPIC' });
    await weft.erase('chat', first, { notify: true });
}));

test('a denied hook recovers without polling', context => withMesh(async mesh => {
    const a = await mesh.start('a', ...LOGINS,
        'permissions={"*":["modify_grants","read:*{grant.channel}"]}');
    const weft = await mesh.connect(a, { principal: 'ada' }), hook = new AbortController();
    const { setTimeout: schedule } = globalThis;
    context.mock.method(globalThis, 'setTimeout', (then, ms, ...more) =>
        schedule(then, ms >= 1000 ? 3600000 : ms, ...more)); // so no retry timer can fire
    let shown;
    void keepWatching(weft, { signal: hook.signal, set: ({ status }) => (shown = status),
        fail: ({ code }) => (shown = code) }, (client, sink) => watchTopic(client, 'tea', sink));
    try {
        for (const [at, channel] of [[], ['tea'], [], ['tea']].entries()) {
            await weft.control.setGrants([{ principal: 'ada', revision: at + 1,
                grants: { channel } }]);
            await until(() => shown === (channel[0] ? 'empty' : 'ACCESS_DENIED'), `step ${at}`);
        }
    } finally {
        hook.abort();
        context.mock.restoreAll();
    }
}));

test('misspelled options and the wrong kind of read cause hints', () => withMesh(async mesh => {
    const a = await mesh.start('a'), plain = await mesh.connect(a);
    const debugging = await mesh.connect(a, { debug: true });
    await plain.subscribe('x', () => {}, { emited: true });
    await plain.history('x', { limt: 1 });
    assert.ok(hasHint(/subscribe\(\) ignores the option "emited"/) && hasHint(/"limt"/));
    await plain.keep('+/chat', { last: 5 });
    for (const [name, weft] of Object.entries({ plain, debugging })) {
        await plain.publish(`${name}/chat`, 1);
        await plain.set(`${name}/price`, 1);
        await weft.subscribe(`${name}/sensor`, () => assert.fail('the probe delivers nothing'));
        await weft.fetch(`${name}/chat`);
        await weft.history(`${name}/price`);
        await weft.history(`${name}/log`);
    }
    await until(async () => {
        await debugging.emit('plain/sensor', 1);
        await plain.emit('debugging/sensor', 1);
        return [/sensor" has only emitted/, /chat" has messages/, /price" has a value/,
            /log" has no history/].every(hasHint);
    }, 'all hints');
    assert.ok(!hasHint(/"plain/));
}));
