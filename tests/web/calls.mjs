// calls.mjs - how calls of the JavaScript client end: aborted, too late, with the session; and what
// they leave behind. Against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { readGroups } from '../../web/client/codec.js';
import { WeftError } from '../../web/client/weft.js';
import { answer, FakeMesh, text, turn } from './_fake_node.mjs';

const NO_HANDLER = 3, HANDLER_LOST = 8;

test('an aborted call rejects at once, and the node is told', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), abort = new AbortController();
    const { signal } = abort, error = { code: 'CANCELLED', name: 'AbortError', mayHaveRun: true };
    const calls = [client.request('a', 1, { signal }), client.set('b', 1, { signal }),
        client.control.members({ signal })];
    const request = await mesh.heard('REQUEST');
    const rejected = Promise.all(calls.map(call => assert.rejects(call, error)));
    abort.abort();
    await rejected;
    assert.equal((await mesh.heard('CANCEL')).correlation, request.correlation);
    mesh.say(answer(request, 'late'));
    await assert.rejects(client.fetch('a', { signal }), { ...error, mayHaveRun: false });
    await assert.rejects(client.fetch('a', { timeout: 10 }), { code: 'TIMEOUT' });
    client.close();
});

test('an incomplete request to a filter has the responses that arrived', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const session = '1111111111111111-2222222222222222';
    const call = client.requestMatching('all', 'a');
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'PART', correlation, fields: { session, outcome: 0, type: 2 },
        body: text('hi') }, { kind: 'RESPONSE', correlation, fields: { outcome: HANDLER_LOST } });
    await assert.rejects(call, { code: 'HANDLER_LOST',
        parts: [{ session, outcome: 'OK', value: 'hi', message: '' }] });
    client.close();
});

test('a part has the name and the principal of its session', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const who = { session: '1111111111111111-2222222222222222', name: 'pump-7', principal: 'ada' };
    const call = client.requestMatching('all', 'a');
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'PART', correlation, fields: { ...who, outcome: HANDLER_LOST } },
        { kind: 'RESPONSE', correlation, fields: { outcome: 0 } });
    assert.deepEqual((await call).parts,
        [{ ...who, outcome: 'HANDLER_LOST', value: undefined, message: '' }]);
    client.close();
});

test('a property that is undefined is left out', async () => {
    const properties = { order: undefined, seat: 7 }, sent = [{ key: 'seat', value: '7' }];
    const mesh = new FakeMesh(), client = await mesh.connect({ properties });
    const call = client.control.setProperties(client.id, properties);
    const command = await mesh.heard('COMMAND');
    for (const { body } of [await mesh.heard('HELLO'), command])
        assert.deepEqual(readGroups(body, 'property'), sent);
    mesh.say({ kind: 'RESULT', correlation: command.correlation });
    await call;
    client.close();
});

test('a session ends with its signal', async () => {
    const mesh = new FakeMesh(), abort = new AbortController(), { signal } = abort;
    const client = await mesh.connect({ signal });
    mesh.isDown = () => true;
    const opening = assert.rejects(mesh.connect({ signal }), { name: 'AbortError' });
    await turn();
    abort.abort();
    await opening;
    assert.equal(client.state, 'closed');
    await assert.rejects(mesh.connect({ signal }), { code: 'CANCELLED', name: 'AbortError' });
});

test('what was not sent when its call ended is never sent', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), abort = new AbortController();
    mesh.isDown = () => true;
    mesh.cut();
    const { signal } = abort, aborted = client.request('aborted', 1, { signal });
    const late = client.set('late', 1, { timeout: '5ms' }), kept = client.request('kept');
    abort.abort();
    await assert.rejects(aborted, { code: 'CANCELLED', mayHaveRun: false });
    await assert.rejects(late, { code: 'TIMEOUT', mayHaveRun: false });
    mesh.isDown = undefined;
    const request = await mesh.heard('REQUEST');
    assert.equal(request.fields.path, 'kept');
    mesh.say(answer(request, 'ok'));
    assert.equal(await kept, 'ok');
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'SET' || kind === 'CANCEL'));
    client.close();
});

test('what was sent before the session ended was perhaps carried out', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const sent = client.request('sent');
    await mesh.heard('REQUEST');
    const waiting = client.request('waiting');
    const ends = Promise.all([
        assert.rejects(sent, { code: 'SESSION_CLOSED', message: 'go home', mayHaveRun: true }),
        assert.rejects(waiting, { code: 'SESSION_CLOSED', mayHaveRun: false }),
    ]);
    mesh.say({ kind: 'GOODBYE', fields: { reason: 2, text: 'go home' } });
    await ends;
    await assert.rejects(client.request('later'), { code: 'SESSION_CLOSED', mayHaveRun: false });
});

test('codes say the same as in other clients', () => {
    const mayHaveRun = ['HANDLER_ERROR', 'HANDLER_LOST', 'TIMEOUT', 'CANCELLED', 'SESSION_CLOSED',
        'OUTCOME_UNKNOWN', 'INVALID_MESSAGE', 'INTERNAL', 'ERROR_99'];
    for (const code of mayHaveRun) assert.ok(new WeftError(code).mayHaveRun, code);
    for (const code of ['REJECTED', 'NO_HANDLER', 'DENIED', 'OVERLOADED', 'CLUSTER_REPARTITION'])
        assert.ok(!new WeftError(code).mayHaveRun, code);
});

test('a call beyond the limit tells when to go on', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const refused = assert.rejects(client.request('a'),
        { code: 'LIMIT_REACHED', retryAfter: 950, mayHaveRun: false });
    const { correlation } = await mesh.heard('REQUEST');
    mesh.say({ kind: 'ERROR', correlation, fields: { code: 48, retry_after_ms: 950 } });
    await refused;
    client.close();
});

test('a request waits for a handler', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const none = ({ correlation }) =>
        ({ kind: 'RESPONSE', correlation, fields: { outcome: NO_HANDLER } });
    const asked = client.request('a', 1, { wait: '5s' });
    for (let i = 0; i < 3; i++) mesh.say(none(await mesh.heard('REQUEST')));
    mesh.say(answer(await mesh.heard('REQUEST'), 'ok'));
    assert.equal(await asked, 'ok');
    const refused = assert.rejects(client.request('a'), { code: 'NO_HANDLER' });
    mesh.say(none(await mesh.heard('REQUEST')));
    await refused;
    client.close();
});

test('what stands ends with its signal, and when it did not begin in time', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), abort = new AbortController();
    const { signal } = abort;
    const starting = [client.subscribe('a', () => {}, { signal }),
        client.handle('b', () => {}, { signal }), client.control.onMembers(() => {}, { signal })];
    for (const kind of ['SUBSCRIBE', 'REGISTER', 'LISTEN']) await mesh.done(kind);
    await Promise.all(starting);
    abort.abort();
    for (const kind of ['UNSUBSCRIBE', 'UNREGISTER', 'UNLISTEN']) await mesh.done(kind);

    const late = { code: 'TIMEOUT', mayHaveRun: true }, soon = { timeout: 5 };
    await assert.rejects(client.subscribe('a', () => {}, soon), late);
    await assert.rejects(client.handle('b', () => {}, soon), late);
    await assert.rejects(client.control.onMembers(() => {}, soon), late);
    for (const kind of ['UNSUBSCRIBE', 'UNREGISTER', 'UNLISTEN']) await mesh.done(kind);
    await turn();
    const again = client.handle('b', () => {});
    mesh.messages = [];
    await mesh.done('REGISTER');
    await again;
    client.close();
});

test('an argument of a wrong type is named, and nothing is sent', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), nothing = () => {};
    await mesh.heard('HELLO');
    const { control } = client, id = client.id, sent = mesh.messages.length;
    const calls = {
        'the path is 5, and must be a string': () => client.subscribe(5, nothing),
        'the path is undefined, and must be': () => client.handle(undefined, nothing),
        'path is 5, and must be a string': () => client.set(5, 'x'),
        'selector is 1,2, and must be a string': () => client.fetch([1, 2]),
        'the version of an update': () => client.append('a', 'x', { ifVersion: 'x' }),
        'must be the signal of an AbortController': () => client.request('a', 1, { signal: {} }),
        'specify a session id': () => control.close({}),
        'the properties must be an object': () => control.setProperties(id, 'tier=gold'),
        'the property "zone" is an object': () => control.setProperties(id, { zone: { id: 7 } }),
        'name is 5, and must be a string': () => control.changeRoles(id, { add: [5] }),
        'specify `last`': () => client.keep('a'),
    };
    for (const [message, call] of Object.entries(calls))
        await assert.rejects(async () => call(), error =>
            error.code === 'INVALID_ARGUMENT' && error.message.includes(message), message);
    await turn();
    assert.equal(mesh.messages.length, sent);
    client.close();
});

test('a call that deletes or overwrites rejects what it would ignore', async t => {
    const mesh = new FakeMesh(), client = await mesh.connect(), { control, id } = client;
    const ifVersion = { term: 1, instance: 1, n: 1 }, all = { filter: 'all' };
    t.after(() => client.close());
    await mesh.heard('HELLO');
    const sent = mesh.messages.length, calls = [
        [/remove\(\) has no option "ifVersion"/, () => client.remove('a', { ifVersion })],
        [/no option "dryRun"/, () => client.remove('**', { dryRun: true })],
        [/takes an object/, () => client.remove('a', '1-1-1')],
        [/no option "if_version"/, () => client.set('a', 1, { if_version: ifVersion })],
        [/not several/, () => client.set('a', 1, { ifVersion, ifValue: 0 })],
        [/not several/, () => client.set('a', 1, { ifVersion, ifAbsent: true })],
        [/expected the version/, () => client.set('a', 1, { ifVersion: '' })],
        [/no option "ifAbsent"/, () => client.append('a', 'x', { ifAbsent: true })],
        [/takes no condition/, () => client.publish('a', 'x', { ifVersion })],
        [/no option "maxAge"/, () => client.keep('a', { last: 0, maxAge: '1d' })],
        [/no option "age"/, () => client.keep('a', { last: 0 }, { age: '1d' })],
        [/last can't be NaN/, () => client.keep('a', { last: NaN })],
        [/no option "dryRun"/, () => client.unkeep('a', { dryRun: true })],
        [/no option "dry_run"/, () => control.close(all, { dry_run: true })],
        [/target has no option "dryRun"/, () => control.close({ ...all, dryRun: true })],
        [/expectMax can't be NaN/, () => control.close(all, { expectMax: NaN })],
        [/is not a session id/, () => control.close('ada', { dryRun: true })],
        [/no option "text"/, () => control.setProperties(id, {}, { text: 'x' })],
        [/no option "set"/, () => control.changeRoles(id, { add: ['a'], set: [] })],
        [/no option "max"/, () => control.unsubscribe(all, 'a', { max: 1 })],
    ];
    for (const [message, call] of calls)
        await assert.rejects(call, { code: 'INVALID_ARGUMENT', message, mayHaveRun: false });
    await turn();
    assert.equal(mesh.messages.length, sent);
    client.remove('a', { ifVersion: undefined }).catch(() => {}); // it ends with the session
    await mesh.heard('REMOVE');
    client.keep('a', { selector: 'a', last: 1, age: undefined, authors: false }).catch(() => {});
    await mesh.heard('KEEP');
});

test('a signal may be null, for none', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect({ signal: null });
    client.request('a', 1, { signal: null }).catch(() => {}); // it ends with the session
    await mesh.heard('REQUEST');
    client.close();
});

test('an answer that can not be sent is an error of its handler', async () => {
    const mesh = new FakeMesh();
    mesh.welcome.message_bytes_max = 1000;
    const client = await mesh.connect({ exposeErrors: true }), fields = { path: 'a', type: 2 };
    const handling = client.handle('a', value => {
        if (value === 'large') return 'x'.repeat(2000);
        throw new Error('a\0b');
    });
    await mesh.done('REGISTER');
    await handling;
    for (const [value, expected] of [['large', /the node takes 1000/], ['NUL', /a b/]]) {
        mesh.say({ kind: 'REQUEST', correlation: 7, fields, body: text(value) });
        const { fields: { outcome, message } } = await mesh.heard('RESPONSE');
        assert.equal(outcome, 2);
        assert.match(message, expected);
    }
    client.close();
});

test('connect rejects at once if an option can never be sent', async () => {
    for (const options of [{ principal: 5 }, { principal: 'x'.repeat(300) }, { properties: null },
        { credentials: () => 'x'.repeat(16385) }, { signal: 5 }])
        await assert.rejects(new FakeMesh().connect(options), { code: 'INVALID_ARGUMENT' });
});

test('a request with an empty target is not sent', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    context.after(() => client.close());
    for (const to of ['', '0000000000000000-0000000000000000'])
        await assert.rejects(client.request('notice', 1, { to }), { code: 'INVALID_ARGUMENT' });
    for (const filter of ['', undefined, null, []])
        await assert.rejects(client.requestMatching(filter, 'notice'),
            { code: 'INVALID_FILTER', mayHaveRun: false, parts: [] });
    assert.deepEqual(await mesh.all('REQUEST'), []);
});
