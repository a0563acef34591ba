// shop.mjs - the example examples/shop/, as its README invites users to try it.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { skip, until } from '../helpers/_mesh.mjs';
import { withShop } from '../helpers/_shop.mjs';

if (!existsSync('/usr/bin/chromium')) skip('chromium is not installed');

const isDenied = ({ code }) => code === 'ACCESS_DENIED' || code === 'DENIED';

async function buy({ ada }, product, name) {
    await ada.click(`#${product}`);
    await ada.shows('#orders', name);
}

/** Returns whether an element is displayed above the catalog. */
const isAboveCatalog = ({ page }, id) => page.run(`(() => {
    const [own, catalog] = ['${id}', 'catalog'].map(name =>
        document.getElementById(name).getBoundingClientRect());
    return own.height > 0 && own.bottom <= catalog.top
        && document.documentElement.scrollWidth <= innerWidth;
})()`);

async function aCustomerBuysOnAPhone(scene) {
    const { shop, ada, olga } = scene;
    await ada.page.size(390, 780);
    await ada.page.open(shop.site);
    await ada.shows('#sencha', '€');
    await ada.page.until("!document.getElementById('login').hidden");
    assert.ok(await isAboveCatalog(ada, 'login'));
    await ada.logIn('ada');
    await olga.shows('#couriers', 'kim online');
    await buy(scene, 'sencha', 'Sencha');
    assert.ok(await isAboveCatalog(ada, 'orders'));

    const kim = await shop.connect('kim'), bob = await shop.connect('bob');
    const { path } = await until(async () => (await kim.fetch('tea/orders/**')).topics[0], 'order');
    await kim.request('tea/deliver',
        { order: path.replace('tea/orders/', ''), state: 'on the way' }, { wait: '30s' });
    await ada.shows('#orders', 'with kim');
    assert.deepEqual((await bob.fetch('tea/orders/**')).topics, [], "nobody sees another's orders");
}

async function theStaffErasesAMessage({ shop, ada, olga }) {
    await ada.shows('#club h2', 'Tasting club'); // so the retention rules are there
    await ada.write('#support', 'Hello');
    await ada.write('#support', 'My card is 4111');
    await olga.click('#customers li', '4111');
    await ada.shows('#support', '4111');
    await olga.click('#support li', '4111');
    await ada.lacks('#support', '4111');
    await olga.lacks('body', '4111');
    const weft = await shop.connect('ada');
    const [hello] = await until(async () => {
        const kept = await weft.history('tea/support/ada');
        return kept.map(({ value }) => value).join() === 'Hello' && kept;
    }, 'history has only the other message');
    await assert.rejects(weft.erase('tea/support/ada', hello.version), isDenied);
}

async function aMemberIsRemovedWhileConnected({ shop, ada, olga }) {
    const path = 'tea/channels/club/chat', weft = await shop.connect('ada'), got = [];
    await weft.subscribe(path, (value, { gone }) => got.push(value ?? gone));
    await olga.write('#club', 'First flush on Friday');
    await ada.shows('#club', 'First flush on Friday');
    await olga.shows('#club .here', 'ada');
    await until(() => got.length > 0, 'the message arrives');
    await olga.click('#members button', 'Remove ada');
    await olga.shows('#members', 'Invite ada');
    await ada.page.until("document.getElementById('club').hidden");
    await olga.write('#club', 'Members only');
    await olga.shows('#club .said', 'Members only');
    await assert.rejects(weft.history(path), isDenied);
    await assert.rejects(weft.publish(path, 'Let me in'), isDenied);
    await until(() => got.length > 1, 'the revocation arrives');
    assert.deepEqual(got, ['First flush on Friday', 'authorization']);
    await ada.lacks('body', 'First flush');
    await olga.click('#members button', 'Invite ada');
    await ada.shows('#club', 'Members only');
}

async function theOtherTenantSeesNothing(scene) {
    const { shop, olga } = scene, paths = new Set();
    const nina = await shop.connect('nina'), carl = await shop.connect('carl');
    for (const weft of [nina, carl])
        await weft.subscribe('**', (_, { path }) => paths.add(path), { emitted: true });
    await buy(scene, 'oolong', 'Oolong');
    const wish = { number: 1, product: 'decaf', price: 10000 };
    await carl.request('coffee/buy', wish, { wait: '30s' });
    await until(() => paths.has('coffee/sales/decaf'), "the staff sees its own shop's sale");
    for (const weft of [nina, carl]) {
        for (const { path } of (await weft.fetch('**')).topics) paths.add(path);
        await assert.rejects(weft.history('tea/channels/club/chat'), isDenied);
        await assert.rejects(weft.room('tea/support/ada').users(), isDenied);
        await assert.rejects(weft.request('tea/buy', wish), isDenied);
        await assert.rejects(weft.control.sessions(), isDenied);
    }
    assert.deepEqual([...paths].filter(path => !path.startsWith('coffee/')), []);
    await assert.rejects(nina.request('coffee/club', { name: 'ada', isMember: false }),
        { code: 'REJECTED' });
    await olga.shows('#sum', '2, together');
    await olga.lacks('body', 'carl');
}

async function theTrackerHasAWillAndAnInbox(scene) {
    const { shop, olga } = scene, otto = await shop.connect('otto');
    await olga.shows('#couriers', 'km today');
    await until(() => shop.log('tracker').includes('ring! tea/sales/oolong'), 'it rings');
    const [tracker] = (await otto.control.sessions("$Name is 'bicycle-7'")).rows;
    assert.equal(tracker.properties.$Transport, 'mqtt');
    const statuses = []; // recorded, because the tracker is restarted after 10 s
    await olga.page.run(`window.seen = ''; new MutationObserver(([{ target }]) => {
        seen += target.textContent;
    }).observe(document.getElementById('couriers'), { childList: true })`);
    await otto.subscribe('tea/couriers/kim/status', status => statuses.push(status));
    await shop.run('kill.py', 'tracker');
    await olga.page.until("seen.includes('kim offline')");
    await buy(scene, 'jasmine', 'Jasmine');
    await until(() => shop.log('tracker').includes('ring! tea/sales/jasmine'), 'it catches up');
    await until(() => statuses.join() === 'online,offline,online', 'its status is retained');
    await olga.shows('#couriers', 'kim online');
}

async function aNodeIsKilled(scene) {
    const { shop, ada } = scene, node = (await ada.text('#connection')).split(' ').at(-1);
    await shop.run('kill.py', node);
    await buy(scene, 'assam', 'Assam');
    await shop.run('notice.py', 'tea', 'Free delivery until six');
    await ada.shows('#notice', 'Free delivery until six');
    await ada.shows('#connection', 'live from node');
    await ada.lacks('#connection', `node ${node}`);
    await buy(scene, 'rooibos', 'Rooibos');
    await until(() => shop.log('tracker').includes('ring! tea/sales/rooibos'), 'it goes on');
}

await withShop(async shop => {
    const [ada, olga] = await Promise.all([shop.visit(), shop.visit()]);
    await olga.logIn('olga');
    for (const step of [aCustomerBuysOnAPhone, theStaffErasesAMessage,
        aMemberIsRemovedWhileConnected, theOtherTenantSeesNothing, theTrackerHasAWillAndAnInbox,
        aNodeIsKilled]) {
        await step({ shop, ada, olga });
        console.log(`${step.name}: ok`);
    }
    const isExpected = line => /^WebSocket connection to|there is still no session/.test(line);
    assert.deepEqual([...ada.page.logs, ...olga.page.logs].filter(line => !isExpected(line)), []);
    await ada.logIn('carl');
    await ada.shows('#orders', 'Decaf');
    await ada.shows('#club h2', "Roasters' circle");
    assert.doesNotMatch(await ada.text('body'), /Sencha|Falling Leaves|Free delivery|Members only/);
});
