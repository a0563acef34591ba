// react.mjs - the client's hooks in React itself, with the client as a package, against a node that
// the test plays. Also runs the last example of the guide.
// tests/live/clients/react.mjs has real nodes.
//
// Usage: node react.mjs REPOSITORY, in a folder with react, react-test-renderer and weft-client.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const HERE = fileURLToPath(new URL('.', import.meta.url)), [repository] = process.argv.slice(2);
const { createElement, StrictMode, Component } = await import('react');
const { act, create } = (await import('react-test-renderer')).default;
const { useMessages, useRoom, useTopic, WeftProvider } = await import('weft-client/react');
const { FakeMesh, text, turn } = await import(join(repository, 'tests/web/_fake_node.mjs'));
const { writeGroups } = await import(join(repository, 'web/client/codec.js'));

const ROOM = 4, LIST = 1, CHANGED = 2, DENIED = 33, IN_ROOM = 5;
const { ERRORS } = await import(join(repository, 'web/client/wire.js'));
const LIMIT_REACHED = Number(Object.keys(ERRORS).find(code => ERRORS[code] === 'LIMIT_REACHED'));
globalThis.IS_REACT_ACT_ENVIRONMENT = true;
const { error: complain } = console; // React tells of the renderer's age, and of each caught error
console.error = (...words) => /deprecated|error boundary/.test(words.join()) || complain(...words);

/** Returns the component of the guide's last example. */
async function readExample() {
    const [, code] = [...readFileSync(join(repository, 'docs/guides/react.md'), 'utf8')
        .matchAll(/```jsx\n(.*?)```/gs)].at(-1);
    writeFileSync(join(HERE, 'example.jsx'), `${code}\nexport { Tea };\n`);
    execFileSync(join(HERE, 'node_modules/.bin/tsc'), ['--allowJs', '--noCheck', '--jsx',
        'react-jsx', '--module', 'esnext', '--target', 'es2022', '--moduleResolution', 'bundler',
        '--outDir', 'bundles', 'example.jsx'], { cwd: HERE, stdio: 'inherit' });
    return (await import(join(HERE, 'bundles/example.js'))).Tea;
}

class Boundary extends Component {
    state = {};
    static getDerivedStateFromError = error => ({ error });
    render() {
        return this.state.error?.code ?? this.props.children;
    }
}

const Price = ({ weft, path }) => useTopic(weft, path) ?? 'no price';
const Chat = ({ weft, data }) => {
    const { users, count } = useRoom(weft, 'chat', data);
    return `${count}: ${users.map(({ principal }) => principal).join()}`;
};

// All real I/O comes before the connection. While the process waits for a file, the virtual clock
// jumps from timer to timer, and a connected client would give up on its silent node.
const Tea = await readExample();
const mesh = new FakeMesh(), weft = await mesh.connect();
let page;
const show = (what, props) => act(async () => {
    const shown = createElement(StrictMode, null,
        createElement(Boundary, null, createElement(what, props)));
    if (page) page.update(shown);
    else page = create(shown);
});
const says = async (wanted, ...messages) => {
    await act(async () => mesh.say(...messages));
    assert.equal(page.toJSON(), wanted);
};
const price = (path, n, value) => ({ kind: 'UPDATE', body: text(value),
    fields: { path, type: 2, term: 1, instance: 1, n } });
const event = (number, ...users) => ({ kind: 'EVENT', body: writeGroups(users, 'room_user'),
    fields: { what: ROOM, event: number, room: 'chat', sequence: 1, is_last: true } });

await show(Price, { path: 'tea' });
assert.equal(page.toJSON(), 'no price');
await show(Price, { weft, path: 'tea' });
await mesh.done('SUBSCRIBE');
await says('4.20', price('tea', 1, '4.20'));
await says('4.30', price('tea', 2, '4.30'));
await show(Price, { weft, path: 'rice' });
assert.equal(page.toJSON(), 'no price', 'that of another topic does not stay');
mesh.messages = [];
await says('no price', price('tea', 3, '4.40'));

await show(Chat, { weft });
await mesh.done('LISTEN');
const [ada, bob] = ['ada', 'bob'].map(principal => ({ principal, sessions: 1 }));
await says('2: ada,bob', event(LIST, ada, bob));
await says('1: bob', event(CHANGED, { ...ada, sessions: 0 }));
assert.ok(!mesh.messages.some(({ kind }) => kind === 'REGISTER'), 'it only watches');
mesh.messages = [];
await show(Chat, { weft, data: { mood: 'busy' } });
assert.equal((await mesh.done('REGISTER')).fields.path, 'chat', 'it is in the room');
await show(Chat, { weft, data: { mood: 'busy' } });
await show(Chat, { weft, data: { mood: 'free' } });
const { body } = await mesh.done('REGISTER');
assert.equal(new TextDecoder().decode(body), '{"mood":"free"}', 'the same again is no update');
mesh.messages = [];

await show(Tea, { weft });
await mesh.done('LISTEN');
await act(async () => mesh.say(price('prices/tea', 1, '4.20'), { ...event(LIST, ada, bob),
    fields: { ...event(LIST).fields, room: 'shops/tea' } }));
assert.equal(page.toJSON().children.join(''), '4.20 € – 2 here: ada, bob');
mesh.messages = [];

await show(Price, { weft, path: 'secret' });
assert.equal((await mesh.done('UNREGISTER')).fields.path, 'shops/tea', 'it leaves');
const refusal = ({ correlation }) =>
    ({ kind: 'ERROR', correlation, fields: { code: DENIED, text: 'no' } });
await says('ACCESS_DENIED', refusal(await mesh.heard('SUBSCRIBE')));
await act(() => page.unmount());
page = undefined;
mesh.messages = [];
await show(Chat, { weft, data: {} });
await says('ACCESS_DENIED', refusal(await mesh.heard('REGISTER')));

/** Starts with a new page, whose listener gets a list with ada. Returns the last LISTEN. */
async function restart(what, props) {
    await act(async () => page.unmount());
    page = undefined;
    await turn();
    mesh.messages = [];
    await show(what, props);
    await turn();
    const listens = mesh.messages.filter(({ kind }) => kind === 'LISTEN');
    await act(async () => mesh.say(
        ...listens.map(({ correlation }) => ({ kind: 'DONE', correlation })), event(LIST, ada)));
    return listens.at(-1);
}
const dataOf = ({ body }) => new TextDecoder().decode(body);
const isSent = kind => mesh.messages.some(message => message.kind === kind);

// Two components share the user's place in a room.
const Chats = ({ names }) => names.map(key => createElement(Chat, { key, weft, data: key }));
await restart(Chats, { names: ['header', 'panel'] });
assert.equal(dataOf(await mesh.done('REGISTER')), 'panel');
await show(Chats, { names: ['header'] });
assert.equal(dataOf(await mesh.done('REGISTER')), 'header');
await show(Chats, { names: ['footer'] });
assert.equal(dataOf(await mesh.done('REGISTER')), 'footer');
assert.ok(!isSent('UNREGISTER'), 'the user stays while a component does');
await show(Chats, { names: [] });
await mesh.done('UNREGISTER');

// Data that changes faster than the node allows is coalesced.
await restart(Chat, { weft, data: 't' });
const first = await mesh.heard('REGISTER');
for (const data of ['te', 'tea']) await show(Chat, { weft, data });
await says('1: ada', { kind: 'ERROR', correlation: first.correlation,
    fields: { code: LIMIT_REACHED, text: 'too many calls', retry_after_ms: 1 } });
assert.equal(dataOf(await mesh.done('REGISTER')), 'tea');

// The right to enter is revoked, or the right to watch.
await says('1: ada', { kind: 'UNREGISTER', fields: { kind: IN_ROOM, path: 'chat' } });
await says('ACCESS_DENIED', refusal(await mesh.heard('REGISTER')));
await says('ACCESS_DENIED', refusal(await restart(Chat, { weft })));
await restart(Chats, { names: ['header'] });
mesh.messages = [];
await show(Chats, { names: ['header', 'panel'] });
await turn();
const cancelled = mesh.messages.findLast(({ kind }) => kind === 'LISTEN');
await show(Chats, { names: ['header'] });
await says('ACCESS_DENIED', { kind: 'DONE', correlation: cancelled.correlation },
    refusal(cancelled));

// What follows a page of history in its frame is processed before that page.
const Lines = ({ path }) => {
    const { status, messages } = useMessages(path);
    return `${status}: ${messages.map(({ value }) => value).join()}`;
};
const line = (path, n, value) => ({ path, type: 2, term: 1, instance: 1, n, number: n, value });
async function loadPage(path, wanted, ...following) {
    await restart(WeftProvider, { client: weft, children: createElement(Lines, { path }) });
    await mesh.done('SUBSCRIBE');
    const { correlation } = await mesh.heard('FETCH');
    assert.equal(page.toJSON(), 'loading: ');
    const body = writeGroups([line(path, 1, text('a')), line(path, 2, text('b'))], 'topic_row');
    await says(wanted, { kind: 'TOPICS', correlation, fields: { code: 0, total: 2 }, body },
        ...following.map(([kind, fields, value = '']) => ({ kind, fields, body: text(value) })));
}
await loadPage('one', 'ready: b,c', ['UPDATE', line('one', 2), 'b'],
    ['UPDATE', line('one', 3), 'c'],
    ['UPDATE', { ...line('one', 4), amends_term: 1, amends_instance: 1, amends_n: 1,
        is_erased: true }]);
await loadPage('two', 'ready: c', ['UPDATE', line('two', 2), 'b'],
    ['UNSUBSCRIBED', { path: 'two', reason: 4 }], ['UPDATE', line('two', 4), 'c']);

// A gap may hide an erasure, so the list is read again. The old one stays until then.
await loadPage('three', 'ready: a,b');
await says('ready: a,b',
    { kind: 'MISSED', fields: { path: 'three', count: 5, term: 1, instance: 1, n: 7, number: 7 } },
    { kind: 'UPDATE', fields: line('three', 8), body: text('h') });
await says('ready: h,i', { kind: 'TOPICS', correlation: (await mesh.heard('FETCH')).correlation,
    fields: { code: 0, total: 2 },
    body: writeGroups([line('three', 8, text('h')), line('three', 9, text('i'))], 'topic_row') });

// Nothing stale stays when a subscription or the session ends.
await restart(Price, { weft, path: 'oat' });
await says('2.10', price('oat', 1, '2.10'));
await says('no price', { kind: 'UNSUBSCRIBED', fields: { selector: 'oat', reason: 1 } });
await restart(Chat, { weft });
assert.equal(page.toJSON(), '1: ada');
await says('0: ', { kind: 'GOODBYE', fields: { reason: 7 } });
await act(() => page.unmount());
console.log('the hooks work in React');
