// tenants.mjs - a team chat on two real nodes: claims isolate teams, and grants open and close
// private channels, for topics, history, presence and requests.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { until, withMesh } from '../helpers/_mesh.mjs';

const SECRET = '0123456789abcdef0123456789abcdef0123456789';
const CHANNEL = 'teams/*{claim.team}/ch/*{grant.channel}';

function token(claims) {
    const part = object => Buffer.from(JSON.stringify(object)).toString('base64url');
    const exp = Math.floor(Date.now() / 1000) + 3600;
    const text = `${part({ alg: 'HS256' })}.${part({ exp, ...claims })}`;
    return `${text}.${createHmac('sha256', SECRET).update(text).digest('base64url')}`;
}

const BACKEND = token({ sub: 'backend', roles: ['backend'] });

/** Starts two nodes, with a public topic and two channels for each of three teams. */
async function start(mesh) {
    const config = join(mesh.folder, 'weftd.json'), keys = join(mesh.folder, 'secret');
    writeFileSync(keys, `${SECRET}\n`, { mode: 0o600 });
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['jwt'] },
        jwt: { keys, audience: 'any', default_roles: 'member', allowed_roles: 'backend',
            claims: ['team'] },
        permissions: {
            backend: ['*'],
            member: ['read:teams/*{claim.team}/public', `read:${CHANNEL}/**`,
                `enter_room:${CHANNEL}`, `view_room:${CHANNEL}`, `send_to_handler:${CHANNEL}/**`,
                'read:legacy/$team'],
        },
    }));
    const a = await mesh.start('a', '--config', config);
    const b = await mesh.start('b', '--config', config);
    const backend = await mesh.connect(a, { credentials: BACKEND });
    for (const team of ['acme', 'beta', '12']) {
        await backend.keep(`teams/${team}/ch/+`, { last: 10 });
        await backend.set(`teams/${team}/public`, team);
        for (const channel of [7, 9]) await backend.publish(`teams/${team}/ch/${channel}`, 'old');
    }
    await backend.room('teams/beta/ch/7').enter();
    await backend.handle('teams', () => 'saved');
    let revision = 0;
    const grant = (...channel) => backend.control.setGrants(
        [{ principal: 'ada', revision: ++revision, grants: { channel } }]);
    await grant('7');
    const login = (team, options = {}) =>
        mesh.connect(b, { credentials: token({ sub: 'ada', team }), ...options });
    return { a, b, backend, grant, login };
}

/** Subscribes, and returns a list that collects `path value` or `path gone:reason`. */
async function collect(weft, selector, options) {
    const seen = [];
    await weft.subscribe(selector, (value, { path, gone }) =>
        seen.push(`${path.slice('teams/'.length)} ${gone ? `gone:${gone}` : value}`), options);
    return seen;
}

const sees = (seen, line) => until(() => seen.includes(line), `${line} in ${seen}`);
const paths = async (weft, selector) => (await weft.fetch(selector)).topics.map(row => row.path);

async function deniesEverything(weft, path, variable) {
    const calls = {
        read_topic: [() => weft.subscribe(path, () => {}), () => weft.history(path)],
        enter_room: [() => weft.room(path).enter()],
        view_room: [() => weft.room(path).watch(() => {}), () => weft.room(path).users()],
        send_to_handler: [() => weft.request(path, 'x')],
    };
    for (const [permission, list] of Object.entries(calls)) {
        for (const call of list) {
            await assert.rejects(call, ({ code, message }) => code.endsWith('DENIED')
                && message.includes(`no permission ${permission} for ${path}; ${variable} lacks`));
        }
    }
}

test('claims isolate teams', () => withMesh(async mesh => {
    const { b, backend, login } = await start(mesh);
    await b.says(/warn .*literal segment \$team/);
    const ada = await login('acme', { properties: { team: 'beta', $Claims: '{"team":["beta"]}' } });
    await until(async () => (await backend.control.sessions()).rows.length === 2, 'ada is listed');
    await backend.control.setProperties(ada.id, { team: 'beta', $Claims: '{"team":["beta"]}' });
    await deniesEverything(ada, 'teams/beta/ch/7', 'claim.team');
    await deniesEverything(ada, 'teams/acme/ch/9', 'grant.channel');
    assert.equal((await ada.history('teams/acme/ch/7')).length, 1);
    assert.deepEqual(await paths(ada, 'teams/+/public'), ['teams/acme/public']);
    assert.equal((await ada.fetch('teams/beta/**')).total, 0);
    assert.deepEqual((await ada.rules()).map(rule => rule.selector), ['teams/acme/ch/+']);
    const operator = await mesh.connect(b, { credentials: BACKEND });
    await until(async () => (await operator.control.rooms()).total === 1, 'the room is known');
    assert.deepEqual(await ada.control.rooms(), { total: 0, rooms: [] });

    const both = await login(['acme', 12]);
    assert.deepEqual(await paths(both, 'teams/+/public'), ['teams/12/public', 'teams/acme/public']);
    for (const team of [undefined, '', '+', '**', 'acme/public', 'acme,beta', '["acme"]', '#'])
        assert.deepEqual(await paths(await login(team), 'teams/+/public'), [], `team ${team}`);
    await b.says(/warn +claims-dropped .*principal=ada claim=team/);

    const seen = await collect(ada, 'teams/+/public'), id = ada.id;
    await ada.room('teams/acme/ch/7').enter();
    await ada.login('', token({ sub: 'ada', team: 'beta' }));
    await sees(seen, 'acme/public gone:authorization');
    await sees(seen, 'beta/public beta');
    await until(async () => await operator.room('teams/acme/ch/7').count() === 0, 'ada has left');
    assert.equal(ada.id, id);
}));

test('grants open and close channels without a client call', () => withMesh(async mesh => {
    const { a, backend, grant, login } = await start(mesh);
    const ada = await login('acme'), seen = await collect(ada, 'teams/acme/ch/+', { last: 0 });
    const say = async (channel, text) => {
        await backend.publish(`teams/acme/ch/${channel}`, text);
        await sees(seen, `acme/ch/${channel} ${text}`);
    };
    await ada.room('teams/acme/ch/7').enter();
    await until(() => ada.request('teams/acme/ch/7/send', 'x').catch(() => false), 'it is served');
    await say(7, 'first');
    await grant('9');
    await backend.publish('teams/acme/ch/7', 'secret');
    await say(9, 'second');
    await sees(seen, 'acme/ch/7 gone:authorization');
    await until(async () => await backend.room('teams/acme/ch/7').count() === 0, 'ada has left');
    await deniesEverything(ada, 'teams/acme/ch/7', 'grant.channel');
    assert.ok(!seen.includes('acme/ch/7 secret'), `${seen}`);

    const file = join(mesh.folder, 'token'), server = a.log.match(/ listening clients=(\S+)/)[1];
    writeFileSync(file, BACKEND, { mode: 0o600 });
    const canI = path => spawnSync(join(process.env.WEFT_BIN, 'weftctl'), ['-s', server,
        '--password-file', file, 'auth', 'can-i', 'read', path, '--session', ada.id],
    { encoding: 'utf8' });
    const { status, stdout } = canI('teams/acme/ch/7');
    assert.match(stdout, /^no \(node b, .*grant.channel lacks 7 \(revision 2, 1 value\)/s);
    assert.deepEqual([status, canI('teams/acme/ch/9').status], [1, 0]);

    await grant('7', '9');
    await say(7, 'third');
    assert.equal(new Set(seen).size, seen.length, `no duplicates: ${seen}`);
}));
