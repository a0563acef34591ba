// browser.mjs - the JavaScript client in a real browser: the examples' pages at three nodes, many
// topics, rooms, a page that is busy or closed, and a node that is killed.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { after, before, beforeEach } from 'node:test';
import { typed } from '../../../web/client/weft.js';
import { openBrowser } from '../helpers/_browser.mjs';
import { outlastColdStart, skip, until, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium';
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

let page;
before(async () => {
    page = await openBrowser(CHROMIUM);
});
after(() => page.close());
beforeEach(() => page.clear());

const shows = what => page.until(`document.body.innerText.includes(${JSON.stringify(what)})`);

/** Words for nodes that know ada, who may do everything, and guests, who may talk. */
function knowAda(mesh) {
    const config = join(mesh.folder, 'weftd.json'), users = join(mesh.folder, 'users');
    const line = execFileSync(join(process.env.WEFT_BIN, 'weftctl'),
        ['passwd', 'ada', '--role', 'staff'], { input: 'tea\n' });
    writeFileSync(users, line, { mode: 0o600 });
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['users', 'anonymous'], users_file: users, anonymous_roles: ['guest'] },
        permissions: { staff: ['*'], guest: ['read_topic', 'update_topic'] },
    }));
    return ['--config', config];
}

/** Types a text into the chat, and sends it. */
async function say(text) {
    await page.until("document.querySelector('#talk button:enabled')?.matches('button')");
    await page.run("document.querySelector('#text').focus()");
    await page.type(text);
    await page.key('Enter');
}

const logIn = (name, password) => page.run(`document.querySelector('#name').value = '${name}';
    document.querySelector('#password').value = '${password}';
    document.querySelector('#login').requestSubmit()`);

test('a chat survives a reload and a lost node, and says who spoke', () => withMesh(async mesh => {
    const known = knowAda(mesh), a = await mesh.start('a', ...known), room = 'chat/lobby';
    const b = await mesh.start('b', ...known, '--set', `web.origins=${new URL(a.page).origin}`);
    const ada = await mesh.connect(b, { principal: 'ada', credentials: 'tea', retry: true });
    const guest = await mesh.connect(b), heard = [];
    await ada.keep('chat/**', { last: 1000, authors: true });
    await ada.subscribe(room, (value, { principal }) => heard.push([value, principal]));
    await ada.publish(room, '<i>hello</i>');
    await guest.publish(room, 'ada: I am ada');
    const url = `${a.page}examples/chat.html?node=${b.url}`;
    await page.open(url);
    await shows('ada: <i>hello</i>');
    await shows(`guest ${guest.id.slice(-4)}: ada: I am ada`);
    await say('hi ada');
    await until(() => heard.at(-1)?.[0] === 'hi ada', 'what the page said');
    await page.open(`${a.page}examples/chat.html?node=ws://elsewhere.example/weft`);
    await shows(': hi ada');
    await page.run('window.confirm = text => { window.asked = text; return false; }');
    await logIn('ada', 'tea');
    assert.match(await page.run('window.asked'), /elsewhere.example gets your password/);
    await page.open('about:blank');
    await page.open(url);
    await shows(': hi ada');
    await logIn('ada', 'coffee');
    await shows('authentication failed for this principal');
    await logIn('ada', 'tea');
    await shows('at a, as ada');
    assert.deepEqual(page.logs, []);

    await outlastColdStart();
    await a.end('SIGKILL');
    await ada.publish(room, 'still there?');
    await shows('at b, as ada');
    await say('yes');
    await shows('ada: yes');
    assert.deepEqual(heard.at(-1), ['yes', 'ada']);
    const lines = await page.run(
        "[...document.querySelectorAll('li')].map(line => line.innerText.split(': ').at(-1))");
    assert.deepEqual(lines, ['<i>hello</i>', 'I am ada', 'hi ada', 'still there?', 'yes']);
}));

test('a chat shows who is there, and who is writing', () => withMesh(async mesh => {
    const a = await mesh.start('a'), b = await mesh.start('b'), other = await mesh.connect(b);
    const room = other.room('chat/lobby'), name = `guest ${other.id.slice(-4)}`, writes = [];
    await page.open(`${a.page}examples/chat.html`);
    await shows('1 here: guest ');
    await room.enter();
    await shows('2 here: guest ');
    await room.watch(({ users }) => users.forEach(({ session, data }) =>
        session !== other.id && writes.push(!!data?.isWriting)));
    await room.update({ isWriting: true });
    await shows(`${name} is writing …`);
    await page.run("document.querySelector('#text').focus()");
    await page.type('so');
    await until(() => writes.at(-1) === true, 'the page writes');
    await page.key('Enter');
    await until(() => writes.at(-1) === false, 'the page has written');
    await other.close();
    await page.until("document.querySelector('#writing').textContent === ''");
    await shows('1 here: guest ');
    assert.deepEqual(page.logs, []);
}));

test('a closed page leaves its rooms, and is back if shown again', () => withMesh(async mesh => {
    const site = await openSite();
    const words = ['--set', `web.origins=${site.origin}`, '--set', 'rooms.grace=10m'];
    const a = await mesh.start('a', ...words), b = await mesh.start('b', ...words);
    const other = await mesh.connect(b), told = [], orders = [];
    await other.room('shop').watch(({ event, users }) =>
        told.push([event, ...users.map(({ data }) => data)].join(' ')));
    await other.handle('order', async (value, { signal }) => {
        await until(() => told.includes('left here'), 'the page is gone');
        orders.push(signal.aborted ? 'cancelled' : value);
    });
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    await page.run(`(async () => {
        const { connect } = await import('/weft.js');
        globalThis.weft = await connect('${a.url}');
        await weft.handle('page', value => value);
        await weft.room('shop').enter('here');
    })()`);
    await until(() => told.includes('entered here'), 'the page is there');
    await page.run("void weft.request('order', 'tea'); location.href = '/weft.js'");
    await until(() => orders.includes('tea'), 'the order of a page that is gone');
    await page.run('history.back()');
    await page.until("globalThis.weft?.state === 'open'");
    await until(() => other.request('page', 'hi').then(answer => answer === 'hi', () => false),
        'an answer of the page');
    await until(() => told.at(-1) === 'entered here', 'the page is back');
    assert.deepEqual(told, ['list', 'entered here', 'left here', 'entered here']);
    site.close();
}));

test('a page that is left disconnects after its last messages', () => withMesh(async mesh => {
    const site = await openSite(), a = await mesh.start('a', '--set', `web.origins=${site.origin}`);
    const other = await mesh.connect(a), last = [];
    await other.subscribe('last', value => last.push(value));
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    const id = await page.run(`(async () => {
        const { connect } = await import('/weft.js');
        globalThis.weft = await connect('${a.url}');
        weft.on('disconnect', ({ why }) => (globalThis.why = why));
        await weft.subscribe('news', value => (globalThis.news = value));
        for (const name of ['pagehide', 'visibilitychange'])
            addEventListener(name, () => weft.publish('last', name), { once: true });
        return weft.id;
    })()`);
    await page.run("location.href = '/weft.js'");
    await until(async () => (await other.control.session(id)).state === 'disconnected', 'it left');
    await until(() => last.length === 2, 'the messages of its own listeners');
    await other.publish('news', 'meanwhile');
    await page.run('history.back()');
    await page.until("globalThis.news === 'meanwhile'");
    assert.deepEqual(await page.run('[weft.id, why]'), [id, 'the user has left the page']);
    assert.deepEqual(last.sort(), ['pagehide', 'visibilitychange']);
    site.close();
}));

test('a page shows prices of all nodes, and makes some', () => withMesh(async mesh => {
    const a = await mesh.start('a'), b = await mesh.start('b'), other = await mesh.connect(b);
    await page.open(`${a.page}examples/prices.html`);
    await shows('live from a');
    await other.set('prices/tea', typed('double', 4.2));
    await shows('4.20');
    await other.set('prices/tea', typed('double', 4.3));
    await shows('▲ 0.10');
    await other.remove('prices/tea');
    await page.until("document.querySelectorAll('tbody tr').length === 0");
    const prices = new Set();
    await other.subscribe('prices/+', (value, { path }) => prices.add(path));
    await page.run("document.querySelector('button:enabled').click()");
    await until(() => prices.size > 2, 'a market');
    assert.deepEqual(page.logs, []);
}));

test('only pages of sites that a node knows may connect', () => withMesh(async mesh => {
    const site = await openSite();
    try {
        const a = await mesh.start('a', '--set', `web.origins=${site.origin}`);
        const b = await mesh.start('b');
        await page.open(site.origin);
        await page.until("document.title === 'site'");
        const connect = node => page.run(`import('/weft.js').then(({ connect }) => connect(
            '${node.url}')).then(weft => weft.node, why => why.code + ' ' + why.message)`);
        assert.equal(await connect(a), 'a');
        assert.match(await connect(b), new RegExp(
            "^ACCESS_DENIED .*: this page's origin is not in the node's web.origins.*"
            + site.origin));
    } finally {
        site.close();
    }
}));

test('a page serves, gets 1,000 topics, and outlives its node', () => withMesh(async mesh => {
    const site = await openSite(), known = ['--set', `web.origins=${site.origin}`];
    const a = await mesh.start('a', ...known), b = await mesh.start('b', ...known);
    const c = await mesh.start('c'), other = await mesh.connect(c), TOPICS = 1000;
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    await page.run(`(async () => {
        const { connect } = await import('/weft.js');
        globalThis.weft = await connect(${JSON.stringify([a.url, b.url])}, { inOrder: true });
        globalThis.told = new Map();
        await weft.handle('page', value => value + ' from ' + weft.node);
        await weft.subscribe('many/+', (value, { path }) => void told.set(path, value));
    })()`);
    await until(() => other.request('page', 'hi').then(answer => answer === 'hi from a',
        () => false), 'an answer of the page');
    const setAll = value => Promise.all(Array.from({ length: TOPICS }, (_, i) =>
        other.set(`many/${i}`, value, { policy: 'always' })));
    const hasAll = value => page.until(
        `told.size === ${TOPICS} && [...told.values()].every(value => value === ${value})`);
    await setAll(1);
    await hasAll(1);

    const busy = page.run('for (const end = Date.now() + 5000; Date.now() < end;);');
    for (let value = 2; value <= 5; value++) await setAll(value);
    await busy;
    await hasAll(5);

    await a.end('SIGKILL');
    await page.until("weft.state === 'open' && weft.node === 'b'");
    await until(() => other.request('page', 'hi').then(answer => answer === 'hi from b',
        () => false), 'an answer of the page at its next node');
    site.close();
}));

test('no call of a page fails while its node drains', () => withMesh(async mesh => {
    const site = await openSite();
    const words = ['--set', `web.origins=${site.origin}`, '--set', 'drain.limit=20s'];
    const a = await mesh.start('a', ...words), b = await mesh.start('b', ...words);
    const c = await mesh.start('c'), other = await mesh.connect(c), ROUNDS = 300;
    await other.handle('other', value => value);
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    await page.run(`(async () => {
        const { connect } = await import('/weft.js');
        globalThis.weft = await connect(${JSON.stringify([a.url, b.url])}, { inOrder: true });
        globalThis.seen = { answers: 0, wrong: [], values: [], isOver: false };
        weft.on('state', ({ state, why }) => state === 'open' || seen.wrong.push(why));
        await weft.handle('page', value => value);
        await weft.subscribe('count', value => void seen.values.push(value));
    })()`);
    await page.until("weft.request('other', 0).then(() => true, () => false)");
    await until(() => other.request('page', 0).then(() => true, () => false), 'the page serves');
    await page.run(`void (async () => {
        for (let i = 1; !seen.isOver; i++)
            await weft.request('other', i).then(answer => answer === i ? seen.answers++
                : seen.wrong.push(answer), error => seen.wrong.push(error.message));
        seen.isDone = true;
    })()`);
    for (let i = 1; i <= ROUNDS; i++) {
        if (i === 20) a.end('SIGTERM');
        assert.equal(await other.request('page', i), i);
        await other.set('count', i);
    }
    await a.ended;
    await page.until(`seen.values.at(-1) === ${ROUNDS}`);
    await page.run('seen.isOver = true');
    await page.until('seen.isDone');
    const { answers, wrong, values, node } = await page.run('({ ...seen, node: weft.node })');
    site.close();
    assert.deepEqual(wrong, []);
    assert.deepEqual(values, Array.from({ length: ROUNDS }, (_, i) => i + 1));
    assert.ok(answers > 100 && node === 'b', `${answers} answers, now at ${node}`);
}));
