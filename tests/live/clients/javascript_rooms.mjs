// javascript_rooms.mjs - rooms by the JavaScript client, with three real nodes: one user with
// several sessions, a node that is killed, one that stops, and sessions that move.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { claimPresence } from '../../../web/client/presence.js';
import { until, withMesh } from '../helpers/_mesh.mjs';

const ROOM = 'chat/7', PASSWORD = 'tea';

/** Starts nodes that know ada, bob and cem. */
async function startAll(mesh, names, ...words) {
    const config = join(mesh.folder, 'weftd.json'), users = join(mesh.folder, 'users');
    writeFileSync(users, ['ada', 'bob', 'cem'].map(name =>
        execFileSync(join(process.env.WEFT_BIN, 'weftctl'), ['passwd', name, '--role', 'user'],
            { input: `${PASSWORD}\n`, encoding: 'utf8' })).join(''), { mode: 0o600 });
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['users'], users_file: users },
        permissions: { user: ['enter_room:chat/**', 'view_room:chat/**'] },
        rooms: { grace: '10m' }, // nobody leaves because this machine is slow
    }));
    const nodes = [];
    for (const name of names) nodes.push(await mesh.start(name, '--config', config, ...words));
    return nodes;
}

const connect = (mesh, nodes, principal) =>
    mesh.connect(nodes, { principal, credentials: PASSWORD, inOrder: true });

/** Watches the room. Returns what is told, as texts. */
async function watch(weft) {
    const told = [];
    await weft.room(ROOM).watch(({ event, users, count }) => {
        const names = users.map(({ principal, sessions, data }) =>
            principal + (sessions > 1 ? ` x${sessions}` : '') + (data ? ` ${data}` : ''));
        told.push(`${event} ${names.sort().join(', ')}: ${count}`);
    });
    return told;
}

const tells = (told, event) =>
    until(() => told.includes(event), `"${event}", and not only:\n${told.join('\n')}`);

test('who enters, speaks and leaves is seen at each node', () => withMesh(async mesh => {
    const [a, b, c] = await startAll(mesh, ['a', 'b', 'c']);
    const ada = await connect(mesh, a, 'ada'), tab = await connect(mesh, b, 'ada');
    const bob = await connect(mesh, c, 'bob'), told = await watch(bob);
    await tells(told, 'list : 0');
    await ada.room(ROOM).enter('busy');
    await tells(told, 'entered ada busy: 1');
    await tab.room(ROOM).enter('free');
    await tells(told, 'updated ada x2 free: 1');
    await bob.room(ROOM).enter();
    await tells(told, 'entered bob: 2');
    assert.equal(await ada.room(ROOM).count(), 2);
    await ada.room(ROOM).leave();
    await tells(told, 'updated ada free: 2');
    await tab.close();
    await tells(told, 'left ada free: 1');
    assert.deepEqual(await bob.room(ROOM).users(),
        [{ principal: 'bob', session: undefined, sessions: 1, data: null }]);
    await ada.room(ROOM).enter('busy');
    await tells(told, 'entered ada busy: 2');
    await ada.login('cem', PASSWORD);
    await tells(told, 'entered cem busy: 2');
    assert.deepEqual(told.slice(-2), ['left ada busy: 1', 'entered cem busy: 2']);
    await assert.rejects(bob.room('secret').enter(), { code: 'ACCESS_DENIED' });
    await assert.rejects(bob.room('secret').watch(() => {}), { code: 'ACCESS_DENIED' });
}));

test('nobody leaves because a node is lost or stops', () => withMesh(async mesh => {
    const [a, b, c] = await startAll(mesh, ['a', 'b', 'c'], '--set', 'drain.limit=10s');
    const ada = await connect(mesh, [a, b, c], 'ada'), cem = await connect(mesh, [b, c], 'cem');
    await ada.room(ROOM).enter('here');
    await cem.room(ROOM).enter();
    const outside = await watch(await connect(mesh, c, 'bob')), inside = await watch(ada);
    await tells(outside, 'list ada here, cem: 2');
    await tells(inside, 'list ada here, cem: 2');
    await a.end('SIGKILL');
    await until(() => ada.state === 'open' && ada.node !== 'a', 'ada at another node');
    await ada.room(ROOM).update('still here');
    await tells(outside, 'updated ada still here: 2');
    await tells(inside, 'updated ada still here: 2');
    await b.end('SIGTERM');
    await until(() => ada.node === 'c' && cem.node === 'c', 'both at c');
    await cem.room(ROOM).update('moved');
    for (const told of [outside, inside]) await tells(told, 'updated cem moved: 2');
    await cem.close();
    for (const told of [outside, inside]) {
        await tells(told, 'left cem moved: 1');
        assert.deepEqual(told.filter(event => !event.startsWith('updated')),
            ['list ada here, cem: 2', 'left cem moved: 1']);
    }
}));

test("the hooks' presence waits for the limit on changes only", () => withMesh(async mesh => {
    const [a] = await startAll(mesh, ['a']), errors = [], { signal } = new AbortController();
    const ada = await connect(mesh, a, 'ada'), told = await watch(ada);
    const changes = Array.from({ length: 80 }, (_, i) => ada.room(ROOM).enter(i));
    await assert.rejects(Promise.all(changes), { code: 'LIMIT_REACHED' });
    claimPresence(ada, ROOM, 'last', error => errors.push(error.message), signal);
    await tells(told, 'updated ada last: 1');
    claimPresence(ada, ROOM, 'x'.repeat(500), error => errors.push(error.message), signal);
    await until(() => errors.length > 0, 'an error');
    assert.match(errors.join(), /^the room, .* 490 bytes/);
}));
