// dashboard.mjs - the dashboard in a real browser, with real nodes.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { after, before, beforeEach } from 'node:test';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until, WebSocket, withMesh } from '../helpers/_mesh.mjs';

const CHROMIUM = '/usr/bin/chromium';
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

let page;
before(async () => {
    page = await openBrowser(CHROMIUM);
});
after(() => page.close());
beforeEach(() => page.clear());

const text = id => page.run(`document.getElementById('${id}').textContent`);
const shows = (id, what) => page.until(`document.getElementById('${id}').textContent.includes(${
    JSON.stringify(what)})`);
const rows = id => page.run(`document.querySelectorAll('#${id} > *').length`);

/** A WebSocket that a test can break off. */
class Closable extends WebSocket {
    static last;

    constructor(...words) {
        super(...words);
        Closable.last = this;
    }
}

/** Goes to a view, as a link does. */
const go = address => page.run(`location.hash = ${JSON.stringify(address)}`);
const click = id => page.run(`document.getElementById('${id}').click()`);
const EVIL = '<img src=x onerror="document.title = 1">';

/** Answers the question that is open. */
async function answer(what, word) {
    await page.until("document.getElementById('question').open");
    await shows('question-title', what);
    await click(`question-${word}`);
    await page.until("!document.getElementById('question').open");
}

async function hasNoImage() {
    assert.equal(await page.run("document.querySelectorAll('main img').length"), 0);
}

test('finds sessions, and closes them by keyboard', () => withMesh(async mesh => {
    const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')];
    const crowd = await Promise.all(Array.from({ length: 150 }, (_, i) =>
        mesh.connect([a, b, c][i % 3], { properties: { tier: i % 10 ? 'pro' : 'trial' } })));
    await mesh.connect(a, { properties: { evil: EVIL } });
    await crowd[0].handle(`orders/${EVIL}`, () => 1);
    await crowd[2].subscribe('busy/**', () => new Promise(() => {})); // never takes the next one
    const tab = await mesh.connect(b, { WebSocket: Closable });
    await tab.subscribe('busy/**', () => {});
    Closable.last.terminate(); // as a closed tab does: its session waits for it
    tab.close();
    await Promise.all(Array.from({ length: 1200 }, (_, i) => crowd[3].set(`busy/${i}`, i)));

    await page.open(a.page);
    await shows('verdict', '1 session falls behind'); // the closed tab does not
    await shows('problems', '1 session falls behind');
    await shows('handler-rows', EVIL);
    await page.run("document.querySelector('#problems a').click()");
    await shows('matched', '1 falling behind');
    await click('behind');
    await shows('matched', '153 in the cluster');
    assert.equal(await rows('session-rows'), 100);
    await click('more-sessions');
    await page.until("document.querySelectorAll('#session-rows > *').length === 153");
    await shows('session-rows', 'away');
    await hasNoImage();

    await page.key('/');
    await page.type('tier is');
    await page.until("/^ {7}↑ expected/.test(document.getElementById('wrong').textContent)");
    assert.ok(await page.run("document.getElementById('close').disabled"));
    await page.type(" 'trial'");
    await shows('matched', '15 found');
    await page.run("document.getElementById('find').select()");
    await page.type('TRI b'); // plain words: both must be somewhere
    await page.until("/^5 found/.test(document.getElementById('matched').textContent)");
    await page.run("document.getElementById('find').select()");
    await page.type(crowd[0].id.slice(0, 25));
    await page.until("/^1 found/.test(document.getElementById('matched').textContent)");
    await page.run("document.getElementById('find').select()");
    await page.type('trial');
    await shows('matched', '15 found');
    assert.equal(await page.run('location.hash'), '#/sessions?find=trial');
    await page.key('ArrowDown');
    await page.key('ArrowDown');
    assert.ok(await page.run("document.querySelectorAll('#session-rows tr')[1]"
        + '.contains(document.activeElement)'));
    await click('close');
    await shows('question-title', 'Close 15 sessions?');
    assert.equal(await page.run('document.activeElement.textContent'), 'Keep them');
    await page.key('Enter');
    await page.until("!document.getElementById('question').open");
    assert.equal(crowd.filter(weft => weft.state === 'closed').length, 0, 'nobody was closed');
    await click('close');
    await answer('Close 15 sessions?', 'yes');
    await shows('matched', '0 found');
    await go('#/');
    await shows('event-lines', '15 sessions closed from here: trial');
    assert.equal(crowd.filter(weft => weft.state === 'closed').length, 15);

    await b.end('SIGKILL');
    await shows('verdict', 'b is dead');
    await shows('problems', 'weftctl node why b');
    await shows('event-lines', 'b is dead');
    assert.deepEqual(page.logs, []);
    await a.end('SIGKILL');
    await shows('verdict', 'No connection to a, trying again');
}));

test('shows a session with all that it does, and changes it', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')];
    const weft = await mesh.connect(b, { properties: { note: EVIL } });
    await weft.subscribe('news/**', () => {});
    await weft.room('chat/7').enter();
    await weft.handle('orders', () => 1);
    await page.open(`${a.page}#/sessions`);
    await shows('session-rows', 'note');
    await page.run("[...document.querySelectorAll('#session-rows tr')].find(row => "
        + "row.textContent.includes('note')).querySelector('a').click()");
    assert.equal(await page.run('location.hash'), `#/session/${weft.id}`);
    await shows('session-properties', EVIL);
    await shows('session-topics', 'news/**');
    await shows('session-rooms', 'chat/7');
    await shows('session-handlers', 'orders');
    await hasNoImage();

    await page.run("document.getElementById('property-name').focus()");
    await page.type('desk');
    await page.key('Tab');
    await page.type('7');
    await page.key('Enter');
    await shows('session-properties', 'desk7');
    await page.run("document.getElementById('role-name').focus()");
    await page.type('trader');
    await page.key('Enter');
    await shows('session-roles', 'trader');
    await page.run("document.querySelector('#session-roles button').click()");
    await answer('Remove the role trader?', 'no');
    await page.run("document.querySelector('#session-properties [data-name=desk]').click()");
    await answer('Remove the property desk?', 'yes');
    await page.until("!document.getElementById('session-properties').textContent.includes('desk')");
    assert.ok((await text('session-roles')).includes('trader'));

    const isSwitchedOn = "document.getElementById('session-conflated').checked";
    assert.ok(await page.run(isSwitchedOn));
    await click('session-conflated');
    await until(async () => !(await weft.control.session(weft.id)).isConflated, 'it is off');
    await weft.control.setConflated(weft.id, true);
    await page.until(isSwitchedOn);

    await page.run('history.back()');
    await page.until("!document.getElementById('view-sessions').hidden");
    await page.run('history.forward()');
    await page.until("!document.getElementById('view-session').hidden");
    await page.run('window.isOld = true; location.reload()');
    await page.until('!window.isOld');
    await shows('session-topics', 'news/**');
    await click('session-close');
    await answer('Close the session of anonymous?', 'yes');
    await shows('session-state', 'closed');
    assert.equal(weft.state, 'closed');
    assert.deepEqual(page.logs, []);
}));

test('shows topics and their messages, and sets them', () => withMesh(async mesh => {
    const a = await mesh.start('a'), weft = await mesh.connect(a);
    await Promise.all(Array.from({ length: 250 }, (_, i) => weft.set(`prices/eur/${i}`, i)));
    await weft.set(`news/${EVIL}`, { text: EVIL });
    await weft.set('zoo', 'a lion');
    await page.open(`${a.page}#/topics`);
    await shows('topic-rows', 'prices/250 topics');
    await shows('topic-rows', 'zoo');
    assert.equal(await rows('topic-rows'), 3);
    await page.key('/');
    await page.type('prices/eur/24');
    await page.until("document.querySelectorAll('#topic-rows > *').length === 11"); // 24, 240 ..
    assert.equal(await page.run('location.hash'), '#/topics/prices/eur/24');
    await page.run("document.getElementById('find-topics').select()");
    await page.type('eur'); // no path begins so
    await shows('topic-rows', 'prices/eur/0');
    await page.run("document.getElementById('find-topics').select()");
    await page.type('news/');
    await page.key('ArrowDown');
    await page.until("document.querySelectorAll('#topic-rows > *').length === 1");
    await hasNoImage();
    await page.run("document.querySelector('#topic-rows a').click()");
    await shows('topic-whole', '"text": "<img');
    await hasNoImage();

    await go('#/topic/zoo');
    await shows('topic-whole', 'a lion');
    await weft.set('zoo', 'two lions');
    await shows('topic-whole', 'two lions');
    await page.run("document.getElementById('topic-value').focus()");
    await page.run("document.getElementById('topic-value').select()");
    await page.type('three lions');
    await page.run("document.querySelector('#set-topic button').click()");
    await answer('Set zoo?', 'yes');
    await shows('topic-whole', 'three lions');
    await click('topic-remove');
    await answer('Remove zoo?', 'yes');
    await shows('topic-type', 'gone');

    await weft.keep('chat/**', { last: 100 });
    for (let i = 0; i < 70; i++) await weft.publish('chat/7', `${EVIL} ${i}`);
    await go('#/topics');
    await shows('topic-rows', 'chat/messages');
    await go('#/topic/chat/7');
    await shows('message-lines', `${EVIL} 69`);
    await shows('topic-rule', ': the last 100 messages.');
    assert.equal(await rows('message-lines'), 50);
    await click('earlier');
    await page.until("document.querySelectorAll('#message-lines > *').length === 70");
    await hasNoImage();
    assert.deepEqual(page.logs, []);
}));

test('shows TTLs, amendments and claims', () => withMesh(async mesh => {
    const a = await mesh.start('a', '--set', 'auth.chain=anonymous,handler:shop',
        '--set', 'permissions={"*": ["*"]}');
    const weft = await mesh.connect(a);
    await weft.set('offer', 'tea', { ttl: '5h' });
    await page.open(`${a.page}#/topics`);
    await shows('topic-rows', 'expires in 5 h');
    await go('#/topic/offer');
    await shows('topic-ttl', 'expires in 5 h');
    await page.run("document.getElementById('topic-value').value = 'coffee'");
    await page.run("document.querySelector('#set-topic button').click()");
    await answer('Set offer?', 'yes');
    await shows('topic-whole', 'coffee');
    assert.ok((await weft.fetch('offer')).topics[0].ttl > 0, 'an edit keeps the TTL');

    await weft.keep('chat', { last: 100 });
    const [secret, typo] = [await weft.publish('chat', 'secret'), await weft.publish('chat', 'x')];
    await go('#/topic/chat');
    await shows('message-lines', 'secret');
    await weft.erase('chat', secret);
    await weft.replace('chat', typo, 'hello');
    await shows('message-lines', 'hello (replaced)');
    assert.equal(await rows('message-lines'), 1);

    await weft.handleLogins('shop', login => login.allow({ claims: { team: ['a', EVIL] } }));
    await go(`#/session/${(await mesh.connect(a, { principal: 'ada', credentials: 'x' })).id}`);
    await shows('session-facts', `Claimsteam: ${EVIL}, a`);
    await hasNoImage();
    assert.deepEqual(page.logs, []);
}));

test('watches and emits messages', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')], weft = await mesh.connect(b);
    const received = [];
    await weft.subscribe('lamps/**', (value, { headers }) => received.push([value, headers]),
        { emitted: true });
    await page.open(a.page);
    await shows('verdict', 'All 2 nodes alive');
    await page.key('e');
    await page.until("!document.getElementById('view-emit').hidden");
    await page.key('/');
    await page.type('sensors/**');
    await page.key('Enter');
    await shows('watch-note', 'Watching');
    await weft.set('sensors/value', 'not emitted');
    await weft.emit(`sensors/${EVIL}`, EVIL, { headers: { unit: EVIL }, retain: true });
    await shows('emitted-lines', `sensors/${EVIL}${EVIL}retainedunit${EVIL}`);
    await hasNoImage();
    for (let i = 0; i < 300; i++) await weft.emit('sensors/1', i);
    await shows('watch-note', '301 received');
    assert.equal(await rows('emitted-lines'), 200);
    await click('watch-stop');
    await shows('watch-note', 'Stopped');
    await go('#/emit/a/**/b');
    await shows('watch-said', 'selector');

    const emit = value => page.run(`document.getElementById('emit-path').value = 'lamps/1';
        document.getElementById('emit-value').value = '${value}';
        document.getElementById('emit-headers').value = 'by=a=b';
        document.querySelector('#emit-form button').click()`);
    await emit('{on');
    await shows('emit-said', 'JSON');
    await emit('{"on": true}');
    await answer('Emit to lamps/1?', 'yes');
    await shows('emit-said', 'Emitted');
    await until(() => received.length > 0, 'the message arrives');
    assert.deepEqual(received, [[{ on: true }, [['by', 'a=b']]]]);
    assert.deepEqual(page.logs, []);
}));

test('shows an offline MQTT session with its inbox', () => withMesh(async mesh => {
    const a = await mesh.start('a', '--mqtt', '--set', 'mqtt.port=0'), weft = await mesh.connect(a);
    const [, port] = await a.says(/ mqtt=\S+:(\d+)/);
    execFileSync('mosquitto_sub', ['-h', '127.0.0.1', '-p', port, '-i', `boiler ${EVIL}`, '-c',
        '-q', '1', '-t', 'orders/#', '-E']);
    for (let i = 0; i < 3; i++) await weft.emit('orders/1', i, { delivery: 1 });
    await page.open(`${a.page}#/sessions?find=boiler+mqtt`);
    await shows('session-rows', `anonymous offline boiler ${EVIL}`);
    await shows('session-rows', 'mqtt');
    await page.until("document.querySelector('#session-rows td:nth-child(7)').textContent === '3'");
    await page.run("document.querySelector('#session-rows a').click()");
    await shows('session-state', 'offline');
    await shows('session-facts', 'Inbox3 messages');
    await shows('session-facts', 'Expiresin 30 d');
    await shows('session-topics', 'orders/**');
    await hasNoImage();
    await click('session-close');
    await answer('Close the session of anonymous?', 'yes');
    await shows('session-state', 'closed');
    assert.deepEqual(page.logs, []);
}));

test('shows a damaged topics file and evicted history', () => withMesh(async mesh => {
    const file = join(mesh.folder, 'topics');
    const first = await mesh.start('first', '--set', `topics.file=${file}`);
    const writer = await mesh.connect(first);
    await writer.set('zoo', 'a lion');
    await writer.close();
    await first.end('SIGTERM');
    writeFileSync(file, readFileSync(file, 'latin1').replace('a lion', 'a lamb'), 'latin1');
    mesh.nodes.pop(); // so that it is no seed
    const a = await mesh.start('a', '--set', `topics.file=${file}`,
        '--set', 'memory.history=1048576');
    await page.open(a.page);
    await shows('problems', 'a has set aside a topics file');
    const weft = await mesh.connect(a);
    await weft.keep('log', { last: 100 });
    for (let i = 0; i < 30; i++) await weft.publish('log', new Uint8Array(100000));
    await shows('problems', 'History was evicted');
    assert.deepEqual(page.logs, []);
}));

test('shows who is in which room', () => withMesh(async mesh => {
    const a = await mesh.start('a');
    const crowd = await Promise.all(Array.from({ length: 120 }, () => mesh.connect(a)));
    await Promise.all(crowd.map((weft, i) => weft.room('teams/large').enter({ seat: i })));
    await crowd[0].room(`teams/${EVIL}`).enter(EVIL);
    await crowd[1].room('elsewhere').enter();
    await page.open(`${a.page}#/rooms`);
    await shows('rooms-note', '3 rooms');
    await page.key('/');
    await page.type('teams');
    await shows('rooms-note', '2 rooms');
    await page.key('ArrowDown'); // the fullest room comes first
    await page.key('Enter');
    await shows('room-note', '120 users');
    await shows('user-rows', '{"seat":');
    assert.equal(await rows('user-rows'), 100);
    await go(`#/room/teams/${encodeURIComponent(EVIL)}`);
    await shows('room-note', '1 user');
    await shows('user-rows', 'onerror');
    await hasNoImage();
    assert.deepEqual(page.logs, []);
}));

test('shows the shared configuration, and how to end a conflict', () => withMesh(async mesh => {
    const start = (name, ...words) =>
        mesh.start(name, '--set', `shared.file=${join(mesh.folder, name)}`, ...words);
    const set = (node, line) => execFileSync(join(process.env.WEFT_BIN, 'weftctl'),
        ['-s', node.log.match(/ clients=(\S+)/)[1], 'config', 'set', line], { encoding: 'utf8' })
        .split(' ')[0];
    const b = await start('b'), other = set(b, 'role guest view_mesh');
    await b.end('SIGTERM');
    const a = await start('a'), one = set(a, 'role guest');
    await page.open(a.page);
    await shows('config', one);
    assert.equal(await rows('problems'), 0);
    await start('b', '--seed', a.gossip);
    await shows('problems', 'conflict');
    await shows('problems', other);
    await shows('problems', 'weftctl config pull');
}));

test("counts a handler's timeouts as failures", () => withMesh(async mesh => {
    const a = await mesh.start('a'), weft = await mesh.connect(a);
    await weft.handle('bids', () => new Promise(() => {}));
    await page.open(a.page);
    await shows('handler-rows', 'bids');
    weft.request('bids', 1, { timeout: 60000 }).catch(() => {}); // in flight, and so no success
    await assert.rejects(weft.request('bids', 2, { timeout: 200 }), { code: 'TIMEOUT' });
    await page.until('/100.*% of the requests to bids fail.*timeout/i.test('
        + "document.getElementById('problems').textContent)");
}));

test('shows busy workers, waiting requests and refusals', () => withMesh(async mesh => {
    const [a, b] = [await mesh.start('a'), await mesh.start('b')];
    const caller = await mesh.connect(a), gate = [];
    let isOpen = false;
    const job = () => isOpen || new Promise(resolve => gate.push(resolve));
    for (const worker of [await mesh.connect(b), await mesh.connect(b)])
        await worker.handle('thumbnails', job, { concurrency: 2 });
    const showsLoad = cells => page.until("[...document.querySelectorAll('#handler-rows td')]"
        + `.slice(3, 6).map(cell => cell.textContent).join(' ') === '${cells}'`);
    await page.open(a.page);
    await showsLoad('2 0/4 0');
    const calls = Array.from({ length: 7 },
        () => caller.request('thumbnails', 1, { timeout: 120000 }));
    await showsLoad('2 4/4 3');
    await assert.rejects(caller.request('thumbnails', 1, { timeout: 300 }), { code: 'OVERLOADED' });
    await shows('problems', 'The workers of thumbnails are overloaded');
    for (const width of [390, 1280]) {
        await page.size(width, 1000);
        await page.until("[...document.querySelectorAll('.scroll')]"
            + '.every(box => box.scrollWidth <= box.clientWidth)');
    }
    isOpen = true;
    for (const open of gate) open(true);
    await Promise.all(calls);
    await showsLoad('2 0/4 0');
}));

test('goes on looking when an answer took long', () => withMesh(async mesh => {
    const slow = ['--set', 'gossip.period_ms=2000']; // so long do the others wait for a lost node
    const [a, , c] = [await mesh.start('a', ...slow), await mesh.start('b', ...slow),
        await mesh.start('c', ...slow)];
    await page.open(a.page);
    await shows('verdict', 'All 3 nodes alive');
    c.signal('SIGSTOP');
    await shows('problems', 'c ');
    c.signal('SIGCONT');
    await shows('verdict', 'All 3 nodes alive');
}));

test('names a frozen node whose sessions a close misses', () => withMesh(async mesh => {
    const brief = ['--set', 'sessions.reconnect=1s'], note = 'Without the sessions of c: silent';
    const [a, , c] = [await mesh.start('a', ...brief), await mesh.start('b', ...brief),
        await mesh.start('c', ...brief)];
    await mesh.connect(a, { properties: { tier: 'trial' } });
    await page.open(a.page);
    await shows('verdict', 'All 3 nodes alive');
    c.signal('SIGSTOP');
    await shows('verdict', 'c is dead');
    await go('#/sessions?find=trial');
    await shows('wrong', note);
    await shows('matched', '1 found');
    await click('close');
    await shows('question', note);
    await answer('Close 1 session?', 'yes');
    await shows('matched', '0 found');
    await go('#/');
    await shows('event-lines', `closed from here: trial. ${note}`);
    c.signal('SIGCONT');
}));

test('long names keep their places', () => withMesh(async mesh => {
    const name = `eu-${'long-'.repeat(12)}1.example.org`;
    const node = await mesh.start('a', '--zone', 'a-zone-with-a-long-name');
    await mesh.start(name, '--zone', 'another-zone-with-a-long-name');
    const weft = await mesh.connect(node, { properties: { tier: 'pro' } });
    await weft.set('a', 1);
    await page.open(node.page);
    await shows('node-rows', name);
    for (const [width, view] of [[1280, ''], [390, ''], [390, 'sessions'], [390, 'topics'],
        [390, 'emit']]) {
        await page.size(width, 900);
        await go(`#/${view}`);
        await page.until('document.documentElement.scrollWidth <= innerWidth');
        await page.until("[...document.querySelectorAll('.scroll')]"
            + '.every(box => box.scrollWidth <= box.clientWidth)');
    }
    await page.size(1440, 1200);
    await go('#/');
    await page.until(`(() => {
        const boxes = [...document.querySelectorAll('.node text:not(.few)')]
            .map(text => text.getBoundingClientRect()).sort((a, b) => a.left - b.left);
        return boxes.length === 2 && boxes[0].right <= boxes[1].left;
    })()`);
}));

test('asks who you are if the mesh wants to know', () => withMesh(async mesh => {
    const users = join(mesh.folder, 'users'), config = join(mesh.folder, 'weftd.json');
    writeFileSync(users, execFileSync(join(process.env.WEFT_BIN, 'weftctl'),
        ['passwd', 'ada', '--role', 'admin'], { input: 'correct horse\n' }));
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['users', 'anonymous'], users_file: users, anonymous_roles: ['guest'] },
        permissions: { guest: ['send_to_handler'], admin: ['*'] },
    }));
    const node = await mesh.start('a', '--config', config);
    await page.open(node.page);
    await page.until("document.getElementById('login').open");
    for (let i = 0; i < 3; i++) await page.key('Escape');
    await page.until("document.getElementById('login').open");
    for (const [password, then] of [['wrong', "document.getElementById('login-wrong').textContent"],
        ['correct horse', "document.getElementById('who').textContent === 'ada'"]]) {
        await page.run("document.getElementById('login-name').value = 'ada'");
        await page.run("document.getElementById('login-password').focus()");
        await page.run("document.getElementById('login-password').value = ''");
        for (const typed of [password, 'again']) { // by somebody who can't wait
            await page.type(typed);
            await page.key('Enter');
        }
        await page.until(then);
    }
    await shows('verdict', 'One node, alive');
    assert.equal(await text('who'), 'ada');

    const stored = 'JSON.stringify([{ ...sessionStorage }, { ...localStorage }, document.cookie])';
    const reload = async how => {
        await page.run(`window.isOld = true; ${how}`);
        await page.until('!window.isOld');
    };
    for (let i = 0; i < 2; i++) {
        await reload('location.reload()');
        await shows('who', 'ada');
        assert.equal(await page.run(stored), '[{},{},""]', 'nothing is stored while it is open');
    }
    await reload("document.getElementById('logout').click()");
    await page.until("document.getElementById('login').open");
    await reload(`sessionStorage.setItem('weft.login', JSON.stringify({ until: Date.now() - 1,
        who: { principal: 'ada', credentials: 'correct horse' } })); location.reload()`);
    await page.until("document.getElementById('login').open");
    assert.equal(await page.run(stored), '[{},{},""]', 'an expired login is discarded');
}));

test('traces a client, finds subscribers and publishers, and reports drops', () => withMesh(
    async mesh => {
        const node = await mesh.start('a', '--set', 'sessions.inbox_messages=16');
        const fill = (id, value) => page.run(`document.getElementById('${id}').value = '${value}'`);
        await page.open(`${node.page}#/trace?topic=plant/%23`);
        await shows('trace-note', 'slow requests: 0');
        await click('trace-live');
        await shows('trace-note', 'Tracing');
        const pump = await mesh.connect(node, { name: 'pump' }), writer = await mesh.connect(node);
        await pump.subscribe('plant/+', () => new Promise(() => {}),
            { emitted: true, delivery: 1 });
        const emit = () => writer.emit('plant/a', EVIL, { delivery: 1 });
        for (let i = 0; i < 20; i++) await emit();
        await shows('trace-lines', 'onerror');
        await shows('trace-lines', 'inbox_full');
        await shows('verdict', 'Acknowledged messages are dropped');

        await go('#/traffic/plant/a');
        await shows('subscriber-lines', 'inbox full');
        await until(async () => (await writer.control.counters()).a.traces_ended > 0, 'it stops');
        await fill('top-selector', 'plant/#');
        await click('top-sample');
        await until(async () => await emit() && (await text('top-topics')).includes('plant/a'),
            'the topic is counted');

        await go('#/sessions?sort=$Dropped');
        await page.until("document.querySelector('#session-rows tr')?.innerText.includes('pump')");
        await page.run("document.querySelector('#session-rows a').click()");
        await shows('session-activity', '16 not acknowledged');
        await shows('session-topics', 'QoS 1');
        await shows('session-event-lines', 'sessions.inbox_messages');
        assert.deepEqual(page.logs, []);
    }));

test('explains a request that has timed out', () => withMesh(async mesh => {
    const node = await mesh.start('a');
    const worker = await mesh.connect(node, { name: 'painter' }), caller = await mesh.connect(node);
    const trace = '0af7651916cd43dd8448eb211c80319c';
    await worker.handle('paint', () => new Promise(() => {}));
    await assert.rejects(caller.request('paint', 1,
        { timeout: 200, headers: { traceparent: `00-${trace}-b7ad6b7169203331-01` } }));
    await assert.rejects(caller.request(`absent/${EVIL}`, 1));
    await page.open(`${node.page}#/trace?only=failed`);
    await shows('trace-note', 'slow requests: 2');
    for (const part of ['TIMEOUT', 'NO_HANDLER', 'worker painter', 'ran '])
        await shows('trace-lines', part);
    await hasNoImage();
    await page.run(`document.querySelector('#trace-lines a[href*="${trace}"]').click()`);
    await shows('trace-note', 'slow requests: 1');
    await go('#/trace?id=nonsense');
    await shows('trace-said', '32 hexadecimal digits');
    assert.deepEqual(page.logs, []);
}));

test('warns of a misspelled key, and closes nobody for it', () => withMesh(async mesh => {
    const node = await mesh.start('a'), client = await mesh.connect(node);
    const typo = encodeURIComponent("$Principle ne 'admin'");
    await page.open(`${node.page}#/sessions?find=${typo}`);
    await shows('advice', 'did you mean $Principal?');
    await shows('matched', '2 found');
    await click('close');
    await shows('wrong', 'the change is refused');
    assert.equal(client.state, 'open');
    await page.run("document.getElementById('find').select()");
    await page.type("$Tenant ne 'a'");
    await shows('advice', 'no session has the key $Tenant');
    await click('close');
    await shows('question', 'Warning: no session has the key $Tenant');
    await answer('Close 2 sessions?', 'no');
    await page.run("document.getElementById('find').select()");
    await page.type("$ClientIP is '127.0.0.1'");
    await page.until("document.getElementById('advice').textContent === ''");
    await shows('matched', '2 found');
    await go(`#/trace?client=${encodeURIComponent("$Roles is 'admin'")}`);
    await shows('trace-advice', 'without inner quotes');
}));

test('its attempt without credentials is not logged, but a wrong password is', () => withMesh(
    async mesh => {
        const users = join(mesh.folder, 'users');
        writeFileSync(users, '', { mode: 0o600 });
        const node = await mesh.start('a', '--set', 'auth.chain=users',
            '--set', `auth.users_file=${users}`, '--set', 'permissions={"admin": ["*"]}');
        await page.open(node.page);
        await page.until("document.getElementById('login').open");
        await page.run("document.getElementById('login-name').value = 'eve'");
        await click('login-send');
        await node.says(/login-denied principal=\?/);
        assert.equal(node.log.match(/login-denied/g).length, 1);
    }));
