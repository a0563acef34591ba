// logins.mjs - how the JavaScript client decides logins and renews its own, also when the program
// fails. Against a node that the test plays.
import assert from 'node:assert/strict';
import test from 'node:test';
import { writeGroups } from '../../web/client/codec.js';
import { readProperties } from '../../web/client/properties.js';
import { FakeMesh, sleep, text, turn, until } from './_fake_node.mjs';

const ALLOW = 1, DENY = 2, ABSTAIN = 3;

test('only a decision lets somebody in', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect(), { error } = console, logged = [];
    const decisions = {
        ada: login => login.allow({ principal: 'Ada', roles: ['a', 'b'], properties: { x: '1' } }),
        bob: login => login.abstain(), eve: () => true, joe: () => ({ code: ALLOW }),
        kim: login => login.allow({ roles: ['*'] }), sue: () => Promise.reject(new Error('no db')),
        tom: login => login.retryLater(),
    };
    const handling = client.handleLogins('shop', login => decisions[login.principal](login));
    assert.deepEqual((await mesh.done('REGISTER')).fields, { kind: 2, path: 'shop' });
    await handling;
    console.error = (...words) => logged.push(words.at(-1).message);
    const answers = [], retries = [];
    for (const [at, principal] of [...Object.keys(decisions), 'ada'].entries()) {
        mesh.say({
            kind: 'AUTHENTICATE', correlation: at + 1, body: writeGroups([], 'property'),
            fields: {
                name: at < 7 ? 'shop' : 'other', principal, credentials: text('secret'),
                timeout_ms: 1000,
            },
        });
        const { correlation, fields, body } = await mesh.heard('DECISION');
        assert.equal(correlation, at + 1);
        answers.push([fields.code, readProperties(body)]);
        retries.push(fields.retry ?? 0);
    }
    console.error = error;
    const allowed = { x: '1', $Principal: 'Ada', $Roles: '"a","b"' };
    assert.deepEqual(answers, [[ALLOW, allowed], [ABSTAIN, {}], [DENY, {}], [DENY, {}], [DENY, {}],
        [DENY, {}], [DENY, {}], [DENY, {}]]);
    assert.deepEqual(retries, [0, 0, 0, 0, 2, 2, 1, 1], 'errors and retryLater() are temporary');
    assert.deepEqual(logged, ['"*" can\'t be a role', 'no db']);
    client.close();
});

test('a login lasts as long as its handler says', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const times = ['1h', 1500.5, 0, -5000, Infinity, undefined, 'soon'], heard = [];
    const { error } = console;
    const handling = client.handleLogins('shop', login => login.allow({ lasts: times.shift() }));
    await mesh.done('REGISTER');
    await handling;
    console.error = () => {};
    while (times.length > 0) {
        mesh.say({ kind: 'AUTHENTICATE', correlation: 1, fields: { name: 'shop', timeout_ms: 9 } });
        const { code, lasts_ms: lasts } = (await mesh.heard('DECISION')).fields;
        heard.push(code === ALLOW ? lasts : 'denied');
    }
    console.error = error;
    assert.deepEqual(heard, [3600001, 1501, 1, 1, undefined, undefined, 'denied']);
    client.close();
});

/** The name and secret of a message that logs in. */
const who = ({ fields: { principal, credentials } }) =>
    [principal, credentials && new TextDecoder().decode(credentials)];

test('a decision with more roles than a session can have fails at once', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    const logged = context.mock.method(console, 'error', () => {});
    const roles = Array.from({ length: 33 }, (_, i) => `r${i}`);
    await Promise.all([client.handleLogins('shop', login => login.allow({ roles })),
        mesh.done('REGISTER')]);
    mesh.say({ kind: 'AUTHENTICATE', correlation: 1, fields: { name: 'shop', timeout_ms: 1000 } });
    assert.equal((await mesh.heard('DECISION')).fields.code, 2);
    assert.match(logged.mock.calls[0].arguments.at(-1).message, /32 roles/);
    client.close();
});

test('a login is renewed when the node asks', async () => {
    const mesh = new FakeMesh(), { warn } = console, warned = [], waiting = [];
    let asked = 0;
    const credentials = () => ++asked === 1 ? 'token 1'
        : new Promise((resolve, reject) => waiting.push({ resolve, reject }));
    const properties = { exam: 'math' };
    const client = await mesh.connect({ principal: 'ada', credentials, properties });
    console.warn = (...words) => warned.push(words.at(-1).message);
    mesh.say({ kind: 'RENEW' }, { kind: 'RENEW' });
    await turn();
    assert.equal(asked, 2, 'one question at a time');
    waiting.shift().resolve('token 2');
    const renewal = await mesh.heard('REAUTHENTICATE');
    assert.deepEqual([...who(renewal), renewal.fields.is_renewal], ['ada', 'token 2', true]);
    assert.match(new TextDecoder().decode(renewal.body), /exam.*math/s);
    const { correlation } = renewal;
    mesh.say({ kind: 'ERROR', correlation, fields: { code: 33, text: 'old' } });
    await until(() => warned.length === 1, 'a warning');
    mesh.say({ kind: 'RENEW' });
    waiting.shift().reject(new Error('no network'));
    await until(() => warned.length === 2, 'another one');
    console.warn = warn;
    assert.deepEqual(warned, ['old', 'the credentials function failed: no network']);
    assert.equal(client.state, 'open');
    mesh.say({ kind: 'RENEW' });
    waiting.shift().resolve('token 4');
    assert.deepEqual(who(await mesh.done('REAUTHENTICATE')), ['ada', 'token 4']);
    client.close();
});

test('a renewal is for the user that the session has now', async () => {
    const mesh = new FakeMesh();
    const client = await mesh.connect({ principal: 'ada', credentials: 'tea' });
    const renewed = async () => {
        mesh.say({ kind: 'RENEW' });
        return who(await mesh.done('REAUTHENTICATE'));
    };
    const hello = async () => {
        mesh.cut();
        return who(await mesh.heard('HELLO'));
    };
    await mesh.heard('HELLO');
    assert.deepEqual(await renewed(), ['ada', 'tea']);
    const login = client.login('bob', 'milk');
    await mesh.done('REAUTHENTICATE');
    await login;
    assert.deepEqual(await renewed(), ['bob', 'milk']);
    assert.deepEqual(await hello(), ['bob', 'milk'], 'the same session');
    await until(() => client.state === 'open', 'the session again');
    mesh.greet = ({ fields }) => fields.session ? { kind: 'REFUSED', fields: { code: 5 } }
        : { kind: 'WELCOME', correlation: 1, fields: mesh.welcome };
    assert.deepEqual(await hello(), ['bob', 'milk']);
    assert.deepEqual(who(await mesh.heard('HELLO')), ['ada', 'tea'], 'a new one');
    client.close();
});

test('the next node gets no decision of the former one', async () => {
    const mesh = new FakeMesh(), client = await mesh.connect();
    let decide;
    const handling = client.handleLogins('shop', login => new Promise(resolve => {
        decide = () => resolve(login.allow());
    }));
    await mesh.done('REGISTER');
    await handling;
    mesh.say({ kind: 'AUTHENTICATE', correlation: 1, fields: { name: 'shop', timeout_ms: 1000 } });
    mesh.welcome = { ...mesh.welcome, epoch: 1, node: 'b' };
    mesh.cut();
    await mesh.done('REGISTER');
    decide();
    await turn();
    assert.ok(!mesh.messages.some(({ kind }) => kind === 'DECISION'));
    client.close();
});

const DENIED = { kind: 'REFUSED', fields: { code: 33, text: 'the token has expired' } };

/** Runs a test in which the pauses after a denial take no time. It gets the list of them. */
async function withoutPauses(run) {
    const { setTimeout: real } = globalThis, pauses = [];
    globalThis.setTimeout = (then, ms) =>
        real(then, [1000, 3000, 9000].includes(ms) && pauses.push(ms) ? 0 : ms);
    await run(pauses).finally(() => {
        globalThis.setTimeout = real;
    });
}

test('a denied reconnect is retried with fresh credentials', () => withoutPauses(async pauses => {
    const mesh = new FakeMesh(), { greet } = mesh, tokens = ['new', 'old', 'old', 'old', 'new'];
    mesh.greet = hello => who(hello)[1] === 'new' ? greet() : DENIED;
    const client = await mesh.connect({ credentials: () => tokens.shift() ?? 'old' });
    let last;
    client.on('state', state => (last = state));
    try {
        mesh.cut();
        await until(() => last.state !== 'disconnected', 'the fresh token');
        assert.deepEqual([last.state, pauses.splice(0)], ['open', [1000, 3000, 9000]]);
        mesh.cut();
        await until(() => last.state === 'closed', 'the last denial');
        assert.deepEqual([last.error.code, pauses], ['ACCESS_DENIED', [1000, 3000, 9000]]);
    } finally {
        client.close();
    }
}));

test('a denial of a first login or of fixed credentials is final', () => withoutPauses(
    async pauses => {
        const mesh = new FakeMesh(), client = await mesh.connect({ credentials: 'tea' });
        mesh.greet = () => DENIED;
        mesh.cut();
        await until(() => client.state === 'closed', 'the end');
        await assert.rejects(mesh.connect({ credentials: () => 'old' }), { code: 'ACCESS_DENIED' });
        assert.deepEqual(pauses, []);
    }));

test('a missing-topic callback that throws is retried', async context => {
    const mesh = new FakeMesh(), client = await mesh.connect(), calls = { once: 0, never: 0 };
    context.after(() => client.close());
    await Promise.all([mesh.done('REGISTER'), client.handleMissing('prices', ({ selector }) => {
        const name = selector.split('/')[1];
        if (++calls[name] === 1 || name === 'never') throw new Error('no database');
    })]);
    mesh.say(...Object.keys(calls).map(name =>
        ({ kind: 'MISSING_TOPIC', fields: { selector: `prices/${name}`, session: client.id } })));
    await sleep(100000);
    assert.deepEqual(calls, { once: 2, never: 6 });
});
