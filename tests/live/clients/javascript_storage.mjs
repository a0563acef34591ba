// javascript_storage.mjs - TTLs, amendments, claims and grants through the JavaScript client, with
// real nodes.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { outlastColdStart, until, withMesh } from '../helpers/_mesh.mjs';

const HOUR_MS = 3600000;

test('values expire', () => withMesh(async mesh => {
    const weft = await mesh.connect(await mesh.start('a'), { retry: true }), seen = [];
    const ttl = async path => (await weft.fetch(path)).topics[0].ttl;
    await weft.set('a', 'x', { ttl: '1h' });
    await weft.append('a', 'y', { ttl: '1d' });
    await weft.append('b', 'y', { ttl: HOUR_MS });
    for (const left of [await ttl('a'), await ttl('b')])
        assert.ok(left > HOUR_MS / 2 && left <= HOUR_MS, `${left} ms are left`);
    await weft.set('a', 'x');
    assert.equal(await ttl('a'), undefined);
    await weft.subscribe('a', (value, { gone }) => seen.push(gone ?? value));
    await until(() => seen.length > 0, 'the value');
    await weft.set('a', 'x', { ttl: 1 });
    await until(() => seen.at(-1) === 'removed', 'the removal');
    await weft.set('c', 'x', { ttl: 2 ** 32 * 1000 });
}));

test('messages are amended, also while their node is lost', () => withMesh(async mesh => {
    const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
    const [weft, other] = [await mesh.connect(nodes, { retry: true, inOrder: true }),
        await mesh.connect(nodes, { inOrder: true })];
    const all = [], hidden = [], plain = [], versions = [];
    const note = seen => (value, { missed, amends, isErased }) => seen.push(missed ? `-${missed}`
        : amends ? `${amends.toJSON()} ${isErased ? 'erased' : value}` : value);
    await weft.keep('chat', { last: 100 });
    await weft.subscribe('chat', note(all), { last: 0, amendments: true });
    await weft.subscribe('chat', note(hidden), { last: 0 });
    await other.subscribe('chat', note(plain), { last: 0 });
    for (const text of ['one', 'two', 'three']) versions.push(await weft.publish('chat', text));
    const [one, two, three] = versions.map(version => version.toJSON());
    await weft.replace('chat', one, 1);
    await until(() => all.length === 4 && plain.length === 3, 'the replacement');

    await outlastColdStart();
    await nodes[0].end('SIGKILL');
    const patient = { timeout: '60s' };
    const [amendment] = await Promise.all([weft.erase('chat', versions[1], patient),
        weft.replace('chat', three, 'drei', patient), weft.publish('chat', 'four', patient)]);
    await until(() => [all, hidden, plain].every(seen => seen.at(-1) === 'four'), 'the last one');
    assert.deepEqual(all,
        ['one', 'two', 'three', `${one} 1`, `${two} erased`, `${three} drei`, 'four']);
    for (const seen of [hidden, plain]) assert.deepEqual(seen, ['one', 'two', 'three', 'four']);
    assert.deepEqual((await weft.history('chat')).map(({ number, value, amendedAt }) =>
        [number, value, amendedAt > 0]), [[1, 1, true], [3, 'drei', true], [7, 'four', false]]);

    for (const call of [() => weft.erase('chat', two), () => weft.replace('chat', two, 'again'),
        () => weft.erase('chat', amendment), () => weft.erase('elsewhere', one)])
        await assert.rejects(call, { code: 'NO_SUCH_TOPIC', mayHaveRun: false });
}));

test('claims and grants decide what a user reads', () => withMesh(async mesh => {
    const config = join(mesh.folder, 'weftd.json');
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['anonymous', 'handler:shop'], anonymous_roles: ['backend'] },
        permissions: { backend: ['*'], member: ['read:teams/*{claim.team}/*{grant.channel}'] },
    }));
    const node = await mesh.start('a', '--config', config), backend = await mesh.connect(node);
    const { control } = backend, seen = [];
    const grant = (revision, channel, principal = 'ada') =>
        control.setGrants([{ principal, revision, grants: { channel } }]);
    await backend.handleLogins('shop', login =>
        login.allow({ roles: ['member'], claims: { team: ['acme', 12] } }));
    for (const path of ['acme/7', 'acme/8', 'other/7']) await backend.set(`teams/${path}`, path);
    assert.deepEqual(await grant(2, [7]), { applied: 1, stale: [] });
    const ada = await mesh.connect(node, { principal: 'ada', credentials: 'x' });
    assert.equal((await control.session(ada.id)).properties.$Claims, '{"team":["12","acme"]}');
    await ada.subscribe('teams/+/+', (value, { gone }) => seen.push(gone ?? value));
    await until(() => seen.length === 1, 'the granted channel');
    await grant(2 ** 52, ['9', '8']);
    await until(() => seen.length === 3, 'the change');
    assert.deepEqual(seen.sort(), ['acme/7', 'acme/8', 'authorization']);

    assert.deepEqual(await grant(3, []),
        { applied: 0, stale: [{ principal: 'ada', revision: 2 ** 52 }] });
    await assert.rejects(grant(2 ** 52, ['7']), { code: 'UNSATISFIED_CONSTRAINT' });
    for (const call of [() => grant(1, ['a/b'], 'bob'), () => grant(1, [''], 'bob'),
        () => grant(1, [], ''), () => control.setGrants([])])
        await assert.rejects(call, { code: 'INVALID_ARGUMENT' });
    await assert.rejects(ada.control.setGrants([{ principal: 'ada', revision: 1, grants: {} }]),
        { code: 'ACCESS_DENIED', message: /modify_grants/ });

    const records = [{ principal: 'ada', revision: 2 ** 52, grants: { channel: ['8', '9'] } },
        { principal: 'bob', revision: 1, grants: {} }];
    assert.equal((await control.setGrants(records)).applied, 2);
    for (const [query, page, more] of [[{}, records, false], [{ limit: 1 }, [records[0]], true],
        [{ after: 'ada' }, [records[1]], false], [{ principal: 'eve' }, [], false]])
        assert.deepEqual(await control.grants(query), { records: page, total: 2, more });
}));
