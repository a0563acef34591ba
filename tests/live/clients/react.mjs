// react.mjs - the React hooks under StrictMode in Chromium, with real nodes. react/ has the page.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { after, before } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { openBrowser } from '../helpers/_browser.mjs';
import { outlastColdStart, until, withMesh } from '../helpers/_mesh.mjs';
import { bundle, CHROMIUM, installReact, pathOf } from '../helpers/_react.mjs';
import { openSite } from '../helpers/_site.mjs';

const FOLDER = installReact('react');
writeFileSync(join(FOLDER, 'guide.jsx'),
    readFileSync(pathOf('../../../docs/guides/react.md'), 'utf8').match(/```jsx\n(.*?)```/s)[1]);
const script = bundle(FOLDER, join(FOLDER, 'page.jsx'), 'development');

let page, site;
before(async () => {
    [page, site] = await Promise.all([openBrowser(CHROMIUM), openSite()]);
});
after(() => {
    site.close();
    return page.close();
});

const call = (name, ...words) => page.run(`${name}(...${JSON.stringify(words)})`);
const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);
const statuses = id => page.run(`statuses.${id}.join(' ')`);
const grant = (backend, revision, ...channel) =>
    backend.control.setGrants([{ principal: 'ada', revision, grants: { channel } }]);

/** Waits until a probe shows these fields. */
async function shows(id, wanted) {
    let shown;
    await until(async () => {
        shown = JSON.parse(await page.run(`document.getElementById('${id}')?.textContent ?? '{}'`));
        return Object.keys(wanted).every(key => isDeepStrictEqual(shown[key], wanted[key]));
    }, id).catch(() => assert.fail(
        `${id} shows ${JSON.stringify(shown)}, not ${JSON.stringify(wanted)}\n${page.logs}`));
}

/** Starts nodes and a backend at the last one, and loads the page. A secret is the user's name. */
async function setUp(mesh, ...names) {
    const config = join(mesh.folder, 'weftd.json'), nodes = [];
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['handler:app', 'anonymous'], anonymous_roles: 'backend' },
        permissions: { backend: ['*'], member: ['read', 'update', 'enter_room', 'view_room']
            .flatMap(name => [`${name}:open/**`, `${name}:chat/*{grant.channel}/**`]) },
        web: { origins: [site.origin] },
    }));
    for (const name of names) nodes.push(await mesh.start(name, '--config', config));
    const backend = await mesh.connect(nodes.at(-1), { retry: true });
    await backend.handleLogins('app', login => login.secret === '' ? login.abstain()
        : login.secret === 'wrong' ? login.deny()
        : login.allow({ principal: login.secret, roles: ['member'] }));
    await backend.keep('**', { last: 1000, authors: true });
    await page.clear();
    await page.open(site.origin);
    await page.until("document.title === 'site'");
    await page.run(script);
    return { nodes, backend, urls: nodes.map(node => node.url) };
}

/** React logs its warnings, such as a missing key or an update after unmounting. */
function hasNoWarnings() {
    const expected = /React DevTools|^WebSocket connection to|favicon/;
    assert.deepEqual(page.logs.filter(line => !expected.test(line)), []);
}

const pagesOf = async backend => (await backend.control.sessions("$Principal is 'ada'")).rows;

test('hooks distinguish loading, empty, denied and errors', () => withMesh(async mesh => {
    const { backend, urls } = await setUp(mesh, 'a');
    await backend.set('open/tea', 4.2);
    const probes = { link: ['useConnection'], tea: ['useTopicState', 'open/tea'] };
    const hooks = { topic: 'useTopicState', list: 'useMessages', room: 'useRoomState' };
    for (const [id, hook] of Object.entries(hooks))
        Object.assign(probes, { [id]: [hook, `open/${id}`], [`${id}Denied`]: [hook, 'secret'],
            [`${id}Wrong`]: [hook, 'open//x'] });
    await call('show', urls, { secret: 'ada' }, probes);
    await shows('link', { status: 'open', node: 'a', principal: 'ada' });
    await shows('tea', { status: 'ready', value: 4.2 });
    for (const id of Object.keys(hooks)) {
        await shows(id, { status: 'empty' });
        await shows(`${id}Denied`, { status: 'denied', error: 'ACCESS_DENIED' });
        await shows(`${id}Wrong`, { status: 'error' });
    }
    await backend.set('open/topic', null);
    await backend.publish('open/list', 'hello');
    await shows('topic', { status: 'ready', value: null });
    await shows('list', { status: 'ready', values: ['hello'], hasOlder: false });
    await backend.remove('open/topic');
    await backend.remove('open/list');
    await shows('topic', { status: 'empty' });
    await shows('list', { status: 'empty', values: [] });
    assert.equal(await statuses('tea'), 'loading ready', 'a value is never shown as empty');
    assert.equal(await statuses('listDenied'), 'loading denied', 'nor is a denial');

    const [{ id }, ...others] = await pagesOf(backend);
    assert.deepEqual(others, [], 'StrictMode leaves one session');
    await call('show', urls, { secret: 'ada' }, { ...probes, tea: ['useTopicState', 'open/rice'] });
    await shows('tea', { status: 'empty' });
    assert.equal((await pagesOf(backend))[0].id, id, 'a new closure does not reconnect');
    await backend.control.close(id);
    await shows('link', { status: 'closed', error: 'SESSION_CLOSED' });
    await shows('tea', { status: 'error', error: 'SESSION_CLOSED' });
    await call('show', urls, { secret: 'wrong', retry: true }, probes);
    await shows('link', { status: 'closed', error: 'ACCESS_DENIED' });
    await shows('tea', { status: 'denied' });
    await call('show', urls, { secret: 'ada' }, probes);
    await shows('tea', { status: 'ready' });
    await call('unmount');
    await until(async () => (await pagesOf(backend)).length === 0, 'the provider closes it');
    hasNoWarnings();
}));

test('messages are paged, amended and bounded', () => withMesh(async mesh => {
    const { backend, urls } = await setUp(mesh, 'a'), versions = [];
    const publish = async (from, to) => {
        for (const i of range(from, to)) versions[i] = await backend.publish('open/chat', i);
    };
    await publish(0, 12);
    await call('show', urls, { secret: 'ada' }, {
        all: ['useMessages', 'open/chat', { pageSize: 4 }],
        few: ['useMessages', 'open/chat', { pageSize: 2, max: 3 }],
    });
    await shows('all', { values: range(8, 12), hasOlder: true });
    await backend.erase('open/chat', versions[8]);
    await backend.erase('open/chat', versions[5]);
    await backend.replace('open/chat', versions[9], 'nine');
    await shows('all', { values: ['nine', 10, 11] });
    await page.run('Promise.all([results.all.loadOlder(), results.all.loadOlder()])');
    await shows('all', { values: [3, 4, 6, 7, 'nine', 10, 11], hasOlder: true });
    await Promise.all([page.run('results.all.loadOlder()'), publish(12, 20),
        backend.erase('open/chat', versions[1])]);
    await shows('all', { values: [0, 2, 3, 4, 6, 7, 'nine', ...range(10, 20)], hasOlder: false });
    await shows('few', { values: range(17, 20), hasOlder: true });
    await page.run('results.few.loadOlder()');
    await shows('few', { values: range(15, 20) });
    hasNoWarnings();
}));

test('older messages continue from the backend', () => withMesh(async mesh => {
    const { backend, urls } = await setUp(mesh, 'a'), stored = [];
    await backend.keep('open/chat', { last: 2 });
    for (const value of range(0, 7))
        stored.push({ id: await backend.publish('open/chat', value), value });
    await page.run(`show(${JSON.stringify(urls)}, { secret: 'ada' }, {
        list: ['useMessages', 'open/chat', { pageSize: 3, max: 3, fetchOlder({ before, limit }) {
            if (!window.isUp) throw new Error('down');
            return ${JSON.stringify(stored)}.slice(0, before.value).slice(-limit);
        } }] })`);
    await shows('list', { status: 'ready', values: [5, 6], olderError: 'down', hasOlder: true });
    await page.run('window.isUp = true; results.list.loadOlder()');
    await shows('list', { values: range(2, 7), olderError: undefined, hasOlder: true });
    for (const value of [7, 8]) await backend.publish('open/chat', value);
    await shows('list', { values: range(3, 9) });
    await page.run('results.list.loadOlder()');
    await backend.erase('open/chat', stored[1].id, { notify: true });
    await shows('list', { values: [0, ...range(2, 9)], hasOlder: false });
    hasNoWarnings();
}));

test('older messages without a version are an error', () => withMesh(async mesh => {
    const { urls } = await setUp(mesh, 'a');
    await page.run(`show(${JSON.stringify(urls)}, { secret: 'ada' }, {
        row: ['useMessages', 'open/a', { fetchOlder: () => [{ id: '7', value: 0 }] }],
        bare: ['useMessages', 'open/b', { fetchOlder: () => [{ value: 0 }] }],
        none: ['useMessages', 'open/c', { fetchOlder() {} }] })`);
    for (const id of ['row', 'bare', 'none']) {
        await page.until(`results.${id}?.olderError?.code === 'INVALID_ARGUMENT'`);
        await shows(id, { values: [], hasOlder: true });
    }
}));

test('hooks follow selectors and emitted messages', () => withMesh(async mesh => {
    const { backend, urls } = await setUp(mesh, 'a');
    const probes = { link: ['useConnection'], one: ['useTopicState', 'chat/+/unread'],
        all: ['useTopics', 'chat/+/unread'], typing: ['useEmitted', 'chat/9/typing'],
        devices: ['useEmitted', 'open/+', { max: 2 }] };
    await grant(backend, 1, '7', '9');
    await call('show', site.origin.replace('http', 'ws'), { secret: 'ada' }, probes); // no node
    await shows('link', { status: 'connecting', failure: 'NOT_READY' });
    await call('show', urls, { secret: 'ada' }, probes);
    await shows('link', { status: 'open', failure: undefined });
    for (const id of ['all', 'typing', 'devices']) await shows(id, { status: 'empty' });
    await backend.set('chat/7/unread', 5);
    await shows('one', { value: 5 });
    await backend.set('chat/9/unread', 9);
    await shows('one', { status: 'error', error: 'INVALID_ARGUMENT' });
    await shows('all', { topics: { 'chat/7/unread': 5, 'chat/9/unread': 9 } });
    for (const [value, name] of [...'abcc'].entries()) await backend.emit(`open/${name}`, value);
    await backend.emit('chat/9/typing', 'x');
    await shows('devices', { status: 'ready', latest: [1, 3] });
    await shows('typing', { latest: ['x'] });
    await grant(backend, 2, '7');
    await shows('all', { status: 'ready', topics: { 'chat/7/unread': 5 } });
    await shows('typing', { status: 'denied', latest: [] });
    hasNoWarnings();
}));

test('hooks survive a killed node, a revocation and a new grant', () => withMesh(async mesh => {
    const { nodes: [a], backend, urls } = await setUp(mesh, 'a', 'b');
    const ids = ['topic', 'list', 'room'];
    await grant(backend, 1, '7');
    await backend.set('chat/7/title', 'Tea');
    await backend.publish('chat/7', 0);
    await call('show', urls, { secret: 'ada', inOrder: true }, {
        link: ['useConnection'], topic: ['useTopicState', 'chat/7/title'],
        list: ['useMessages', 'chat/7'], room: ['useRoomState', 'chat/7', { mood: 'busy' }],
    });
    await shows('link', { status: 'open', node: 'a' });
    await shows('list', { values: [0] });
    await shows('topic', { value: 'Tea' });
    await shows('room', { users: ['ada'] });
    await outlastColdStart();
    for (const i of range(1, 20)) {
        if (i === 10) await a.end('SIGKILL');
        await backend.publish('chat/7', i, { timeout: '30s' });
    }
    await backend.set('chat/7/title', 'Coffee', { timeout: '30s' });
    await shows('link', { status: 'open', node: 'b', principal: 'ada' });
    await shows('list', { values: range(0, 20) });
    await shows('topic', { value: 'Coffee' });
    await shows('room', { users: ['ada'] });
    assert.equal(await statuses('link'), 'connecting open disconnected open');
    for (const id of ['topic', 'list']) assert.equal(await statuses(id), 'loading ready');

    await grant(backend, 2);
    for (const id of ids) await shows(id, { status: 'denied', value: undefined });
    await shows('list', { values: [] });
    await backend.publish('chat/7', 20);
    await grant(backend, 3, '7');
    await shows('list', { status: 'ready', values: range(0, 21) });
    await shows('topic', { status: 'ready', value: 'Coffee' });
    await shows('room', { status: 'ready', users: ['ada'] });
    assert.equal(await statuses('list'), 'loading ready denied ready');
    await grant(backend, 4); // now the list has had no live message
    for (const id of ids) await shows(id, { status: 'denied' });
    hasNoWarnings();
}));

test("the guide's example works", () => withMesh(async mesh => {
    const { backend, urls } = await setUp(mesh, 'a');
    const has = text => page.until(`document.body.textContent.includes(${JSON.stringify(text)})`);
    await call('showGuide', urls, 'ada');
    await has('This channel is private.');
    await grant(backend, 1, '7');
    await has('No messages yet.Say hello as ada');
    await page.run("document.querySelector('button').click()");
    await has('ada: hello');
    hasNoWarnings();
}));
