// topics.mjs - subscriptions, topics and handlers of the JavaScript client, against a node that the
// test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { selectorPattern } from '../../web/client/paths.js';
import { fromWire } from '../../web/client/values.js';
import { typed, WeftError } from '../../web/client/weft.js';
import { FakeMesh, text, turn, until } from './_fake_node.mjs';

const MISMATCH = 39;
const update = (path, n, value, more) => ({
    kind: 'UPDATE', fields: { path, type: 2, term: 1, instance: 9, n, ...more }, body: text(value),
});

/** A client that is subscribed to prices/**, and what it is told. */
async function watching() {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    const subscribing = client.subscribe('/prices/**', (value, { path, gone }) =>
        told.push(gone ? `${path} ${gone}` : `${path}=${value}`));
    await mesh.done('SUBSCRIBE');
    return { mesh, client, told, stop: await subscribing };
}

test('selectors match as on a node', () => {
    const matches = (selector, path) => selectorPattern(selector)?.test(path) ?? selector === path;
    for (const [selector, path] of [['a/b', 'a/b'], ['a/+/c', 'a/b/c'], ['a/**', 'a'],
        ['a/**', 'a/b/c'], ['**', 'a/b'], ['+/b', 'a/b'], ['a.b/+', 'a.b/c'], ['+/**', 'a']])
        assert.ok(matches(selector, path), `${selector} matches ${path}`);
    for (const [selector, path] of [['a/b', 'a'], ['a/+/c', 'a/c'], ['a/**', 'ab'], 
        ['a.b/+', 'axb/c'], ['+', 'a/b'], ['a/+', 'a/b/c']])
        assert.ok(!matches(selector, path), `${selector} does not match ${path}`);
});

test('each change is told once, also at another node', async () => {
    const { mesh, client, told } = await watching();
    mesh.say(update('prices/tea', 1, '4', { is_snapshot: true }), update('prices/rice', 1, '2'));
    mesh.say(update('prices/tea', 2, '5'), update('prices', 1, 'open'));
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    const { fields } = await mesh.done('SUBSCRIBE');
    assert.deepEqual(fields, { selector: 'prices/**', wants_end: true, restores: true });
    mesh.say(update('prices/tea', 2, '5', { is_snapshot: true }), update('prices', 2, 'shut'));
    mesh.say({ kind: 'SNAPSHOTS_SENT' });
    assert.deepEqual(told, ['prices/tea=4', 'prices/rice=2', 'prices/tea=5', 'prices=open',
        'prices=shut', 'prices/rice removed']);
    client.close();
});

test('two subscriptions share what comes, and end on their own', async () => {
    const { mesh, client, told, stop } = await watching(), others = [];
    mesh.say(update('prices/tea', 1, '4'));
    const subscribing = client.subscribe('prices/tea', value => others.push(value));
    await mesh.done('SUBSCRIBE');
    const stopOther = await subscribing;
    mesh.say(update('prices/tea', 1, '4', { is_snapshot: true }), update('prices/tea', 2, '5'));
    const stopping = stop();
    assert.equal((await mesh.done('UNSUBSCRIBE')).fields.selector, 'prices/**');
    await stopping;
    mesh.say(update('prices/tea', 3, '6'));
    assert.deepEqual([told, others], [['prices/tea=4', 'prices/tea=5'], ['4', '5', '6']]);
    const ended = until(() => mesh.messages.some(({ kind }) => kind === 'UNSUBSCRIBE'), 'the end');
    stopOther();
    await ended;
    client.close();
});

test('a later subscription gets the values that there are', async () => {
    const { mesh, client, stop } = await watching(), tea = [], all = [], stops = [];
    mesh.say(update('prices/tea', 1, '4'), update('prices/rice', 1, '2'), update('prices/x', 1, ''),
        { kind: 'UNSUBSCRIBED', fields: { path: 'prices/x', reason: 4 } });
    for (const [selector, values] of [['prices/tea', tea], ['**', all]]) {
        const subscribing = client.subscribe(selector, (value, { isSnapshot }) =>
            values.push([value, isSnapshot]));
        await mesh.done('SUBSCRIBE'); // the node sends no topic twice
        stops.push(await subscribing);
    }
    mesh.say(update('prices/tea', 2, '5'));
    assert.deepEqual(tea, [['4', true], ['5', false]]);
    assert.deepEqual(all, [['4', true], ['2', true], ['5', false]]);
    for (const end of stops.concat(stop)) {
        const ending = end();
        await mesh.done('UNSUBSCRIBE');
        await ending;
    }
    const late = client.subscribe('prices/tea', value => tea.push(value));
    await mesh.done('SUBSCRIBE');
    await late;
    assert.equal(tea.length, 2, 'what nobody watched may have changed: the node tells it');
    client.close();
});

test('a later listener gets the present values of the topics that operators push', async () => {
    const { mesh, client } = await watching(), pushed = [];
    mesh.say(update('news', 1, 'old'), update('news', 2, 'new'), update('ended/1', 1, 'x'),
        { kind: 'UNSUBSCRIBED', fields: { selector: 'ended/+', reason: 1 } });
    client.on('pushed', ({ path, value }) => pushed.push(`${path} ${value}`));
    await turn();
    assert.deepEqual(pushed, ['news new']);
    client.close();
});

test('topics that operators push are told, unless a subscription has them', async () => {
    const { mesh, client, told, stop } = await watching(), pushed = [];
    client.on('pushed', ({ path, value, gone }) => pushed.push(`${path} ${gone ?? value}`));
    mesh.say(update('news', 1, 'hi'), update('prices/tea', 1, '4'));
    mesh.say({ kind: 'UNSUBSCRIBED', fields: { path: 'news', reason: 4 } });
    const stopping = stop(), { correlation } = await mesh.heard('UNSUBSCRIBE');
    mesh.say(update('prices/tea', 2, '5')); // said before the node read that
    mesh.say({ kind: 'DONE', correlation }, update('prices/tea', 3, '6'));
    await stopping;
    assert.deepEqual([told, pushed],
        [['prices/tea=4'], ['news hi', 'news removed', 'prices/tea 6']]);
    client.close();
});

test('a subscription that a node refuses or ends is told', async () => {
    const { mesh, client, told } = await watching(), ended = [];
    client.on('ended', ({ what, path }) => ended.push(`${what} ${path}`));
    const refused = assert.rejects(client.subscribe('secret', () => {}), { code: 'ACCESS_DENIED' });
    const { correlation } = await mesh.heard('SUBSCRIBE');
    mesh.say({ kind: 'ERROR', correlation, fields: { code: 33 } });
    await refused;
    mesh.say(update('prices/tea', 1, '4'));
    mesh.say({ kind: 'UNSUBSCRIBED', fields: { path: 'prices/tea', reason: 2 } });
    mesh.say({ kind: 'UNSUBSCRIBED', fields: { selector: 'prices/**', reason: 1 } });
    mesh.say(update('prices/tea', 2, '5'));
    assert.deepEqual(told, ['prices/tea=4', 'prices/tea authorization']);
    assert.deepEqual(ended, ['subscription prices/**']);
    client.close();
});

test('set says what it wants, and tells the version', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const setting = client.set('a', 'new', { ifValue: 'old', policy: 'always', mode: 'update' });
    const { fields, body, correlation } = await mesh.heard('SET');
    assert.deepEqual(fields,
        { path: 'a', type: 2, policy: 1, mode: 2, constraint: 2, expected_bytes: 3 });
    assert.deepEqual(body, text('oldnew'));
    const version = { term: 1, instance: 2n ** 63n, n: 3 };
    mesh.say({ kind: 'TOPIC', correlation, fields: { code: 0, ...version } });
    assert.deepEqual(await setting, version);
    const refused = assert.rejects(client.set('a', 7n, { ifAbsent: true }),
        { code: 'UNSATISFIED_CONSTRAINT', mayHaveRun: false });
    const second = await mesh.heard('SET');
    assert.deepEqual([second.fields.type, second.body], [4, Uint8Array.of(7, 0, 0, 0, 0, 0, 0, 0)]);
    mesh.say({ kind: 'TOPIC', correlation: second.correlation, fields: { code: 41 } });
    await refused;
    const large = new Uint8Array(400000).fill(7);
    client.set('a', large, { ifValue: large }).catch(() => {});
    assert.equal((await mesh.heard('SET')).body.length, 2 * large.length);
    await assert.rejects(client.set('a', 1, { policy: 'never' }), /unknown policy "never"/);
    client.close();
});

test('a version is a string in JSON, and options take that string', async t => {
    const mesh = new FakeMesh(), client = await mesh.connect(), setting = client.set('a', 'x');
    t.after(() => client.close());
    const version = { term: 3, instance: 0x0731a0c19e02b7d4n, n: 17 };
    const { correlation } = await mesh.heard('SET');
    mesh.say({ kind: 'TOPIC', correlation, fields: { code: 0, ...version } });
    const ifVersion = JSON.parse(JSON.stringify(await setting));
    assert.equal(ifVersion, '3-0731a0c19e02b7d4-17');
    for (const [kind, call] of [['SET', client.set('a', 'y', { ifVersion })],
        ['SET', client.append('a', 'y', { ifVersion })],
        ['FETCH', client.history('a', { before: ifVersion })]]) {
        call.catch(() => {}); // it ends with the session
        const { term, instance, n } = (await mesh.heard(kind)).fields;
        assert.deepEqual({ term, instance, n }, version);
    }
    for (const bad of ['3-1', '0-1-1', '3-g-1', '3-1-1\n', `3-${'f'.repeat(17)}-1`, 17,
        `${'9'.repeat(20)}-1-1`])
        await assert.rejects(client.set('a', 1, { ifVersion: bad }), { code: 'INVALID_ARGUMENT' });
});

test('a number gets the type that its topic has', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), DOUBLE = 5, INT64 = 4;
    const done = ({ correlation }, code) =>
        mesh.say({ kind: 'TOPIC', correlation, fields: { code, term: 1, instance: 1, n: 1 } });
    const tellType = async type => {
        const { correlation } = await mesh.heard('FETCH');
        const body = writeGroups([{ path: 'a', type, term: 1, instance: 1, n: 1 }], 'topic_row');
        mesh.say({ kind: 'TOPICS', correlation, fields: { code: 0, total: 1 }, body });
    };
    const first = client.set('a', 5);
    done(await mesh.heard('SET'), MISMATCH);
    await tellType(DOUBLE);
    const set = await mesh.heard('SET');
    assert.deepEqual([set.fields.type, fromWire(DOUBLE, set.body)], [DOUBLE, 5]);
    done(set, 0);
    await first;
    const second = client.set('a', 4.5), next = await mesh.heard('SET');
    assert.equal(next.fields.type, DOUBLE, 'the client knows');
    done(next, MISMATCH); // the topic was made anew
    const refused = assert.rejects(second, { code: 'TOPIC_EXISTS_MISMATCH',
        message: '"a" has values of the type int64; 4.5 does not fit' });
    await tellType(INT64);
    await refused;
    const named = assert.rejects(client.set('a', typed('double', 1)), { message:
        '"a" has values of the type int64, and this one is double' });
    done(await mesh.heard('SET'), MISMATCH);
    await tellType(INT64);
    await named;
    client.close();
});

test('fetch reads page after page', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const fetching = client.fetch('**', { limit: Infinity }), pages = [['a', 'b'], ['c'], []];
    let last;
    for (const paths of pages) {
        const { correlation, fields } = await mesh.heard('FETCH');
        assert.equal(fields.after, last);
        last = paths.at(-1);
        const rows = paths.map(path => ({ path, type: 1, term: 1, instance: 1, n: 1,
            value: text('1') }));
        mesh.say({ kind: 'TOPICS', correlation, fields: { code: 0, total: 4 }, // one went away
            body: writeGroups(rows, 'topic_row') });
    }
    const { total, topics } = await fetching;
    assert.deepEqual([total, topics.map(({ path }) => path)], [4, ['a', 'b', 'c']]);
    client.close();
});

test('one thing may have the words of any client', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), { control } = client;
    const said = async call => {
        const { correlation, fields } = await mesh.heard('COMMAND');
        mesh.say({ kind: 'RESULT', correlation });
        await call;
        return fields;
    };
    assert.deepEqual(await said(control.close({ matching: 'all' }, { reason: 'bye' })),
        await said(control.close({ filter: 'all' }, { text: 'bye' })));
    assert.deepEqual(
        await said(control.disconnect({ filter: 'all' }, { reason: 'bye', fireWill: true })),
        { ...await said(control.close({ filter: 'all' }, { text: 'bye' })), verb: 9,
            fire_will: true });
    assert.deepEqual(await said(control.sessions('all', { keys: ['a'] })),
        await said(control.sessions('all', { properties: ['a'] })));
    assert.equal((await said(control.members({ alsoGone: false }))).includes_gone, undefined);
    assert.equal((await said(control.members())).includes_gone, true);
    client.handle('a', () => {}, { isDirect: true, isShared: true, keys: ['b'] }).catch(() => {});
    assert.deepEqual((await mesh.done('REGISTER')).fields,
        { kind: 4, path: 'a', is_shared: true, keys: 'b' });
    client.close();
});

test('a change of no session at all is never one of all sessions', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const closing = client.control.close({ filter: 'all' }, { expectMax: 0 });
    const refused = assert.rejects(closing, { code: 'LIMIT_REACHED' });
    const { fields, correlation } = await mesh.heard('COMMAND');
    assert.deepEqual(fields, { verb: 1, filter: 'all', dry_run: true });
    mesh.say({ kind: 'RESULT', correlation, fields: { code: 0, matched: 3 } });
    await refused;
    client.close();
});

/** A client with a handler, and what a node sends it. */
async function serving(answer, options) {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const handling = client.handle('orders', answer, options);
    const { fields } = await mesh.done('REGISTER');
    await handling;
    const ask = (correlation, path, value) => mesh.say({
        kind: 'REQUEST', correlation, fields: { path, type: 2, sender: client.id },
        body: text(value),
    });
    return { mesh, client, ask, fields };
}

test('a handler answers, refuses and fails; packs too', async () => {
    const { mesh, client, ask } = await serving(async (value, { path }) => {
        if (value === 'bad') throw new WeftError('REJECTED', 'out of stock');
        if (value === 'worse') throw new Error('no database');
        return `${path} ${value}`;
    });
    for (const [at, value] of ['tea', 'bad', 'worse'].entries()) ask(at + 1, 'orders/new', value);
    const answers = [await mesh.heard('RESPONSE'), await mesh.heard('RESPONSE'),
        await mesh.heard('RESPONSE')];
    assert.deepEqual(answers.map(({ fields }) => [fields.outcome, fields.message]),
        [[0, undefined], [1, 'out of stock'], [2, 'the handler failed; see its log']]);
    assert.deepEqual(answers[0].body, text('orders/new tea'));
    const pack = Uint8Array.of(1, 0, 0, 0, 0x61, 1, 0, 0, 0, 0x62);
    const fields = { path: 'orders', type: 2 };
    mesh.say({ kind: 'REQUESTS', correlation: 64, fields, body: pack });
    assert.deepEqual([(await mesh.heard('RESPONSE')).correlation,
        (await mesh.heard('RESPONSE')).correlation], [64, 65]);
    client.close();
});

test('a cancelled request aborts its signal, and a lost node gets no answer', async () => {
    const signals = [];
    const { mesh, client, ask, fields } = await serving((value, { signal }) => {
        signals.push(signal);
        return new Promise(resolve => signal.addEventListener('abort', () => resolve('late')));
    }, { properties: ['tier', '$Principal'], shared: true });
    assert.deepEqual(fields, { kind: 1, path: 'orders', keys: 'tier,$Principal', is_shared: true });
    ask(1, 'orders', 'a');
    ask(2, 'orders', 'b');
    mesh.say({ kind: 'CANCEL', correlation: 1 });
    await mesh.heard('RESPONSE');
    assert.deepEqual(signals.map(signal => signal.aborted), [true, false]);
    mesh.welcome = { ...mesh.welcome, epoch: 1 };
    mesh.cut();
    await mesh.done('REGISTER');
    await turn();
    assert.ok(signals[1].aborted);
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'RESPONSE'),
        'there its number means another request');
    client.close();
});
