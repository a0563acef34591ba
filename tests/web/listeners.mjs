// listeners.mjs - events of sessions and members that the JavaScript client tells, also of what
// ends while its node changes. Against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { FakeMesh, turn, until } from './_fake_node.mjs';

const [A, B, C] = ['a', 'b', 'c'].map(digit => `${digit.repeat(16)}-${digit.repeat(16)}`);
const OPENED = 1, UPDATED = 2, CLOSED = 5, UNREACHABLE = 8, JOINED = 1, INVALID_FILTER = 35;
const CLUSTER_ROUTING = 42;

/** A client that listens to sessions, and what it is told. */
async function listening() {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    const starting = client.control.onSessions("desk is 'eu'", ({ event, session, isResync }) =>
        told.push([event, session, isResync]));
    const { correlation } = await mesh.done('LISTEN');
    const stop = await starting;
    const say = (number, event, session) => mesh.say({
        kind: 'EVENT', correlation: number, fields: { what: 1, event, session, node: 'x' },
    });
    for (const session of [A, B, C]) say(correlation, OPENED, session);
    return { mesh, client, told, stop, say };
}

/** Answers the questions about sessions: `there` exist, `matching` also match. */
async function answerQuestions(mesh, count, there, matching) {
    for (let i = 0; i < count; i++) {
        const { correlation, fields } = await mesh.heard('COMMAND');
        const body = writeGroups([{ id: fields.session, state: 1 }], 'session_row');
        if (there.includes(fields.session)) mesh.say({ kind: 'RESULT', correlation, body });
        else mesh.say({ kind: 'ERROR', correlation, fields: { code: 5 } });
    }
    if (there.length === 0) return undefined;
    const { correlation, fields } = await mesh.heard('COMMAND');
    const rows = writeGroups(matching.map(id => ({ id, state: 1 })), 'session_row');
    mesh.say({
        kind: 'RESULT', correlation, fields: { is_complete: true },
        body: writeGroups([{ node: 'b', rows }], 'node_answer'),
    });
    return fields.filter;
}

test('sessions that end while the node changes are told', async () => {
    const { mesh, client, told } = await listening();
    assert.deepEqual(told.splice(0), [A, B, C].map(id => ['opened', id, false]));
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    const { correlation } = await mesh.done('LISTEN');
    mesh.say({ kind: 'EVENT', correlation, fields: { what: 1, event: OPENED, session: B } });
    const filter = await answerQuestions(mesh, 2, [C], []);
    assert.equal(filter, `(desk is 'eu') and $SessionId in ['${C}']`);
    await until(() => told.length === 3, 'three events');
    assert.deepEqual(told, [['opened', B, true], ['closed', A, true], ['left', C, true]]);
    client.close();
});

test('sessions of a node that has been lost for the reconnect time are gone', async () => {
    const { mesh, client, told } = await listening();
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    await mesh.done('LISTEN');
    told.length = 0;
    for (let i = 0; i < 3; i++) {
        const { correlation, fields: { session } } = await mesh.heard('COMMAND');
        const fields = { code: CLUSTER_ROUTING, is_gone: session === B };
        mesh.say({ kind: 'RESULT', correlation, fields });
    }
    await until(() => told.length > 0, 'an event');
    await turn();
    assert.deepEqual(told, [['gone', B, true]]);
    client.close();
});

test('sessions that the next node names late are not told as closed', async () => {
    const { mesh, client, told } = await listening();
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    const { correlation } = await mesh.done('LISTEN');
    told.length = 0;
    await answerQuestions(mesh, 3, [A, B, C], [A, B, C]); // they match, and are on their way
    for (const session of [A, B, C])
        mesh.say({ kind: 'EVENT', correlation, fields: { what: 1, event: OPENED, session } });
    mesh.say({ kind: 'EVENT', correlation, fields: { what: 1, event: CLOSED, session: A } });
    await turn();
    assert.deepEqual(told.map(([event]) => event), ['opened', 'opened', 'opened', 'closed']);
    client.close();
});

test('a listener continues if its replacement is refused', async () => {
    const { mesh, client, told, stop, say } = await listening();
    const refuse = async meanwhile => {
        const second = client.control.onSessions('desk is', () => {});
        const { correlation } = await mesh.heard('LISTEN');
        await meanwhile?.();
        mesh.say({ kind: 'ERROR', correlation, fields: { code: INVALID_FILTER } });
        await assert.rejects(second, { code: 'INVALID_FILTER' });
    };
    await refuse();
    const { correlation, fields } = await mesh.done('LISTEN');
    assert.equal(fields.filter, "desk is 'eu'");
    say(correlation, CLOSED, A);
    assert.deepEqual(told.at(-1), ['closed', A, false]);
    await refuse(stop); // unless it was stopped meanwhile
    await mesh.done('UNLISTEN');
    assert.deepEqual(await mesh.all('LISTEN'), []);
    client.close();
});

test('lost events of the same node are made good', async () => {
    const { mesh, client, told } = await listening();
    mesh.welcome = { ...mesh.welcome, recovered: false, received_seq: 1 };
    mesh.cut();
    await mesh.done('LISTEN');
    told.length = 0;
    await answerQuestions(mesh, 3, [], []);
    await until(() => told.length === 3, 'three ends');
    assert.deepEqual(told, [A, B, C].map(id => ['closed', id, true]));
    client.close();
});

test('events of a lost session have the properties that it had', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    const starting = client.control.onSessions('all', ({ event, properties }) =>
        told.push([event, properties]));
    const { correlation } = await mesh.done('LISTEN');
    await starting;
    const body = writeGroups([{ key: 'user', value: 'ada' }], 'property');
    const event = (number, bytes) => ({
        kind: 'EVENT', correlation, fields: { what: 1, event: number, session: A }, body: bytes,
    });
    mesh.say(event(OPENED, body), event(UNREACHABLE), event(UPDATED), event(CLOSED));
    assert.deepEqual(told, [['opened', { user: 'ada' }], ['unreachable', { user: 'ada' }],
        ['updated', {}], ['closed', {}]]);
    client.close();
});

test('members that fail while the node changes are told', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    const starting = client.control.onMembers(({ event, node }) => told.push(`${node} ${event}`));
    const join = (correlation, ...nodes) => mesh.say(...nodes.map(node =>
        ({ kind: 'EVENT', correlation, fields: { what: 2, event: JOINED, node } })));
    join((await mesh.done('LISTEN')).correlation, 'a', 'b', 'c');
    await starting;
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    join((await mesh.done('LISTEN')).correlation, 'b');
    told.length = 0;
    const { correlation } = await mesh.heard('COMMAND');
    const body = writeGroups([{ name: 'a', state: 3 }, { name: 'c', state: 4 }], 'member_row');
    mesh.say({ kind: 'RESULT', correlation, body });
    await until(() => told.length === 2, 'two ends');
    assert.deepEqual(told, ['a failed', 'c left']);
    client.close();
});
