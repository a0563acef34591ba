// javascript_logins.mjs - logins that end, by the JavaScript client: a program decides them, and a
// user renews his own. With real nodes, one of which is killed.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { until, withMesh } from '../helpers/_mesh.mjs';

/** Words for nodes that ask the handler `shop`, who logs in with a password. */
function knowShop(mesh) {
    const config = join(mesh.folder, 'weftd.json'), users = join(mesh.folder, 'users');
    writeFileSync(users, execFileSync(join(process.env.WEFT_BIN, 'weftctl'),
        ['passwd', 'shop', '--role', 'shop'], { input: 'tea\n' }), { mode: 0o600 });
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['users', 'handler:shop'], users_file: users, grace: '2s' },
        permissions: { shop: ['authenticate'], buyer: ['read_topic'] },
    }));
    return ['--config', config];
}

test('a session outlives its login while that is renewed', () => withMesh(async mesh => {
    const words = knowShop(mesh), a = await mesh.start('a', ...words);
    const b = await mesh.start('b', ...words), seen = [], states = [];
    const shop = await mesh.connect(b, { principal: 'shop', credentials: 'tea' });
    await shop.handleLogins('shop', login => {
        seen.push(login.secret);
        return /^token/.test(login.secret) ? login.allow({ roles: ['buyer'], lasts: '4s' })
            : login.deny();
    });
    let tokens = 0, isOver = false;
    const ada = await mesh.connect([a, b], {
        principal: 'ada', inOrder: true, credentials: () => isOver ? 'none' : `token ${++tokens}`,
    });
    const { id } = ada;
    ada.on('state', ({ state, error }) => states.push(error ? `${state}: ${error.code}` : state));
    await until(() => seen.includes('token 3'), 'two renewals');
    assert.deepEqual(states, []);
    await a.end('SIGKILL');
    await until(() => ada.node === 'b' && ada.state === 'open', 'ada at b');
    const last = tokens;
    await until(() => seen.includes(`token ${last + 2}`), 'two more renewals');
    assert.deepEqual([ada.id, ...states], [id, 'disconnected', 'open']);
    const { warn } = console;
    console.warn = () => {}; // the client says that nothing is renewed
    isOver = true;
    await until(() => /^ACCESS_DENIED/.test(ada.failure), 'a denied reconnect');
    console.warn = warn;
    isOver = false;
    await until(() => ada.state !== 'disconnected', 'a reconnect with a fresh token');
    assert.equal(ada.state, 'open');
    assert.notEqual(ada.id, id, 'the first session ended with its login');
}));
