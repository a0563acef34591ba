// rooms.mjs - how the JavaScript client is in rooms, and what it tells of others there. Against a
// node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { FakeMesh, SESSION, text, turn, until } from './_fake_node.mjs';

const IN_ROOM = 5, ROOM = 4, LIST = 1, CHANGED = 2, COUNTED = 3, ROOM_USERS = 26;
const JSON_TYPE = 1, DENIED = 33, LIMIT = 48;

const { Event, EventTarget } = globalThis;
const said = ({ kind, fields: { path }, body }) => [kind, path, new TextDecoder().decode(body)];
const refuse = (mesh, { correlation }, code) =>
    mesh.say({ kind: 'ERROR', correlation, fields: { code, text: 'no' } });

/** A user of a room; without sessions: gone. */
const user = (principal, sessions = 1, data = undefined) => ({
    principal, sessions, type: data && JSON_TYPE, data: data && text(JSON.stringify(data)),
});
const event = (number, users, fields = {}) => ({
    kind: 'EVENT', body: writeGroups(users, 'room_user'),
    fields: { what: ROOM, event: number, room: 'chat/7', ...fields },
});
const list = (users, fields) => event(LIST, users, { sequence: 1, is_last: true, ...fields });
const changed = (...users) => event(CHANGED, users);

/** Lets the client go on at another node. */
function move(mesh) {
    mesh.welcome = { ...mesh.welcome, token: undefined, epoch: (mesh.welcome.epoch ?? 0) + 1 };
    if (mesh.isDown) mesh.isDown = undefined;
    else mesh.cut();
}

/** A client in the room, with `data`. */
async function inRoom(data) {
    const mesh = new FakeMesh(), client = await mesh.connect(), room = client.room('/chat/7');
    const entering = room.enter(data);
    await mesh.done('REGISTER');
    await entering;
    return { mesh, client, room };
}

/** A client that watches the room, and what it is told: `event names count`. */
async function watching(options) {
    const mesh = new FakeMesh(), client = await mesh.connect(), told = [];
    const name = ({ principal, sessions }) => sessions > 1 ? `${principal}*${sessions}` : principal;
    const starting = client.room('chat/7').watch(({ event, users, count }) =>
        told.push(`${event} ${users.map(name)} ${count}`), options);
    const { fields } = await mesh.done('LISTEN');
    assert.deepEqual(fields, { what: ROOM, room: 'chat/7' });
    const stop = await starting, hears = (...events) => assert.deepEqual(told.splice(0), events);
    return { mesh, client, told, stop, hears };
}

test('a session is in a room until it leaves', async () => {
    const { mesh, client, room } = await inRoom({ mood: 'busy' });
    const updating = room.update({ mood: 'free' });
    const { fields, body } = await mesh.done('REGISTER');
    assert.deepEqual(fields, { kind: IN_ROOM, path: 'chat/7', type: JSON_TYPE });
    assert.equal(new TextDecoder().decode(body), '{"mood":"free"}');
    await updating;
    const leaving = room.leave();
    assert.deepEqual((await mesh.done('UNREGISTER')).fields, { kind: IN_ROOM, path: 'chat/7' });
    await Promise.all([leaving, room.leave()]);
    await assert.rejects(room.update(1), { code: 'INVALID_ARGUMENT', message: /enter the room/ });
    assert.throws(() => client.room('/'), { code: 'INVALID_ARGUMENT' });
    assert.throws(() => client.room(7), { code: 'INVALID_ARGUMENT' });
    await client.close();
    await room.leave();
});

test('the next node hears at once in which rooms the session is', async () => {
    const { mesh, client, room } = await inRoom('one');
    const refused = assert.rejects(room.update('two'), { code: 'LIMIT_REACHED' });
    refuse(mesh, await mesh.heard('REGISTER'), LIMIT);
    await refused;
    mesh.frames.length = 0;
    move(mesh);
    await mesh.done('REGISTER');
    assert.deepEqual(mesh.frames.map(([{ kind }]) => kind), ['HELLO', 'GRANT', 'REGISTER']);
    assert.deepEqual(said(mesh.frames[2][0]), ['REGISTER', 'chat/7', 'one'], 'what the node had');
    client.close();
});

test('who left before the node was lost is not in the room at the next one', async () => {
    const { mesh, client, room } = await inRoom('one');
    const changes = [room.update('two'), room.leave()];
    await mesh.heard('UNREGISTER');
    mesh.messages.length = 0;
    move(mesh);
    await mesh.done('REGISTER');
    await mesh.done('UNREGISTER');
    await Promise.all(changes);
    await turn();
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'REGISTER'));
    client.close();
});

test('who may not enter is not in the room', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), room = client.room('chat/7');
    const ended = [];
    client.on('ended', ({ what, path, error }) => ended.push([what, path, error?.code]));
    const refused = assert.rejects(room.enter(), { code: 'ACCESS_DENIED' });
    refuse(mesh, await mesh.heard('REGISTER'), DENIED);
    await refused;
    await assert.rejects(room.update(1), { code: 'INVALID_ARGUMENT' });
    const entering = room.enter();
    assert.deepEqual(said(await mesh.done('REGISTER')), ['REGISTER', 'chat/7', '']);
    await entering;
    mesh.say({ kind: 'UNREGISTER', fields: { kind: IN_ROOM, path: 'chat/7' } });
    await assert.rejects(room.update(1), { code: 'INVALID_ARGUMENT' });
    assert.deepEqual(ended, [['room', 'chat/7', undefined]]);
    client.close();
});

test('a closed page leaves its rooms, and one that is shown again is back', async () => {
    const page = new EventTarget();
    globalThis.addEventListener = page.addEventListener.bind(page);
    const { mesh, client, room } = await inRoom('here');
    delete globalThis.addEventListener;
    const asked = client.set('last', 'words');
    page.dispatchEvent(new Event('pagehide'));
    await turn();
    assert.deepEqual(mesh.frames.at(-1).map(said),
        [['SET', 'last', 'words'], ['UNREGISTER', '', '']], 'it is no GOODBYE');
    const updating = room.update('away'); // as pages do when they are hidden
    await turn();
    assert.equal(mesh.frames.at(-1).length, 2);
    page.dispatchEvent(new Event('pageshow'));
    await turn();
    const back = mesh.frames.at(-1);
    assert.deepEqual([said(back[0]), said(back[1])],
        [['REGISTER', '', ''], ['REGISTER', 'chat/7', 'away']]);
    for (const { correlation } of back) mesh.say({ kind: 'DONE', correlation });
    await updating;
    const { correlation } = await mesh.heard('SET');
    mesh.say({ kind: 'TOPIC', correlation, fields: { code: 0, term: 1, instance: 1, n: 1 } });
    await asked;
    await client.close();
    mesh.frames.length = 0;
    page.dispatchEvent(new Event('pagehide'));
    assert.deepEqual(mesh.frames, []);
});

test('a watcher hears a list, then what changes', async () => {
    const { mesh, client, stop, hears } = await watching();
    mesh.say(changed(user('eve')), event(LIST, [user('eve')], { sequence: 2, is_last: true }));
    hears(); // of a list that this client has not asked for
    mesh.say(event(LIST, [user('ada'), user('bob')], { sequence: 1 }),
        changed(user('bob', 0), user('cem')), event(LIST, [user('dan')], { sequence: 2 }));
    hears();
    mesh.say(event(LIST, [], { sequence: 3, is_last: true }));
    hears('list ada,cem,dan 3');
    mesh.say(changed(user('ada', 2), user('cem'), user('dan', 0), user('eve'), user('fay', 0)));
    hears('left dan 2', 'entered eve 3', 'updated ada*2 3');
    mesh.say(changed(user('eve', 1, { mood: 'busy' })), changed(user('eve', 1, { mood: 'busy' })));
    hears('updated eve 3');
    const stopping = stop();
    assert.deepEqual((await mesh.done('UNLISTEN')).fields, { what: ROOM, room: 'chat/7' });
    await stopping;
    mesh.say(changed(user('ada', 0)));
    hears();
    client.close();
});

test('only differences are told after a time away', async () => {
    const { mesh, client, hears } = await watching();
    mesh.say(list([user('ada'), user('bob', 1, 'x'), user('cem')]));
    hears('list ada,bob,cem 3');
    move(mesh);
    await mesh.done('LISTEN');
    mesh.say(list([user('bob', 1, 'y'), user('cem'), user('dan')]));
    hears('left ada 2', 'entered dan 3', 'updated bob 3');
    mesh.welcome = { ...mesh.welcome, recovered: false };
    mesh.cut(); // the same node; it has lost some messages, and tells a list by itself
    await until(() => client.state === 'open', 'the session again');
    mesh.say(list([user('bob', 1, 'y'), user('cem'), user('dan')]));
    hears();
    client.close();
});

test('who comes back in time was never away', async () => {
    const { mesh, client, told, hears } = await watching({ settle: 50 });
    const later = ms => new Promise(resolve => setTimeout(resolve, ms));
    mesh.say(list([user('ada'), user('bob')]), changed(user('ada', 0)), changed(user('ada')));
    hears('list ada,bob 2');
    mesh.say(changed(user('ada', 0), user('bob', 0)));
    hears();
    await until(() => told.length > 0, 'both have left');
    hears('left ada,bob 0');

    mesh.say(changed(user('ada'), user('bob')));
    hears('entered ada,bob 2');
    mesh.say(changed(user('bob', 0)));
    mesh.isDown = () => true;
    mesh.cut();
    await later(100);
    hears(); // nobody knows
    move(mesh);
    await mesh.done('LISTEN');
    mesh.say(list([user('bob')], { grace_ms: 100000 }));
    await later(100);
    hears(); // the node has just started: ada may be late
    mesh.say(changed(user('ada', 2)));
    hears('updated ada*2 2');
    client.close();
});

test('of a large room only the count is told', async () => {
    const { mesh, client, hears } = await watching({ settle: 10 });
    mesh.say(list([user('ada')]), changed(user('ada', 0)), event(COUNTED, [], { users: 1001 }));
    hears('list ada 1', 'list  1001');
    mesh.say(event(COUNTED, [], { users: 1001 }), changed(user('bob')));
    hears();
    mesh.say(event(COUNTED, [], { users: 999 }), list([user('bob')]));
    hears('list  999', 'list bob 1');
    client.close();
});

test('each watcher of a room has its own differences', async () => {
    const { mesh, client, stop, hears } = await watching(), told = [];
    mesh.say(list([user('ada')]));
    const starting = client.room('chat/7').watch(({ event }) => told.push(event), { settle: '1h' });
    const { correlation } = await mesh.done('LISTEN');
    const stopSecond = await starting;
    mesh.say(list([user('ada')]), changed(user('ada', 0)));
    hears('list ada 1', 'left ada 0');
    assert.deepEqual(told, ['list']);
    await stop(); // the node still tells the other one
    const ended = [];
    client.on('ended', ({ what, path, error }) => ended.push([what, path, error.code]));
    mesh.say({ kind: 'ERROR', correlation, fields: { code: DENIED } });
    mesh.say(changed(user('ada')));
    assert.deepEqual([ended, told], [[['listener', 'chat/7', 'ACCESS_DENIED']], ['list']]);
    await stopSecond();
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'UNLISTEN'));
    client.close();
});

test('a room is asked for its users and their number', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), room = client.room('chat/7');
    const answer = async (fields, rows) => {
        const { correlation, fields: asked } = await mesh.heard('COMMAND');
        mesh.say({ kind: 'RESULT', correlation, fields, body: writeGroups(rows, 'room_user') });
        return asked;
    };
    const users = room.users(), count = room.count();
    const guest = { session: SESSION, sessions: 1 };
    assert.deepEqual(await answer({ code: 0, total: 2 }, [user('ada', 2, { a: 1 }), guest]),
        { verb: ROOM_USERS, room: 'chat/7', limit: 2 ** 32 - 1 });
    assert.deepEqual(await answer({ code: 0, total: 2 }, []), { verb: ROOM_USERS, room: 'chat/7' });
    assert.deepEqual(await users, [
        { principal: 'ada', session: undefined, sessions: 2, data: { a: 1 } },
        { principal: undefined, session: SESSION, sessions: 1, data: null },
    ]);
    assert.equal(await count, 2);
    client.close();
});
