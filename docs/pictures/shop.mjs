// shop.mjs - a small mesh with the sessions, topics, rooms and requests of an invented shop, for
// pictures: three nodes in two zones, and nothing but loopback addresses.
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { typed, WeftError } from '../../web/client/weft.js';

const NODES = [['zrh-1', 'zurich'], ['zrh-2', 'zurich'], ['fra-1', 'frankfurt']];
const NAMES = ('ada amir anna beat carla chen clara david elif emil fatima felix greta hana hugo '
    + 'ida ines ivan jana jonas kofi lara lea leo lin luca maja marco mei mila nils noah nora olga '
    + 'oskar paul pia ravi rosa sami sara selin sven tara tim uma vera yara yuki zoe').split(' ');
const CITIES = ['Basel', 'Bern', 'Zürich', 'Genf', 'Mainz', 'Lugano', 'Köln', 'Ulm'];
const TIERS = ['standard', 'standard', 'plus', 'standard', 'trial'];
const TEAS = ['assam', 'ceylon', 'darjeeling', 'earl-grey', 'genmaicha', 'jasmine', 'oolong',
    'rooibos', 'sencha'];
const CONFIG = {
    auth: {
        chain: ['handler:shop', 'anonymous'], anonymous_roles: ['operator'],
        client_properties: ['city', 'tier', 'app', 'service'],
    },
    permissions: {
        operator: ['*'],
        customer: ['read_topic', 'send_to_handler', 'enter_room', 'view_room',
            'update_topic:chat/**'],
    },
};

/** Does something so many times a second. */
function often(times, what) {
    const timer = setInterval(() => Promise.resolve(what()).catch(() => {}), 1000 / times);
    return () => clearInterval(timer);
}

const pick = (list, at) => list[at % list.length];

async function startNodes(mesh) {
    const config = join(mesh.folder, 'weftd.json'), nodes = [];
    writeFileSync(config, JSON.stringify(CONFIG));
    for (const [name, zone] of NODES)
        nodes.push(await mesh.start(name, '--config', config, '--set', `zone=${zone}`));
    return nodes;
}

/** The shop's own programs: they let customers in, and answer requests. */
async function serve(mesh, nodes) {
    let asked = 0;
    const orders = [], open = (at, service) =>
        mesh.connect(pick(nodes, at), { properties: { service } });
    const shop = await open(0, 'logins');
    await shop.handleLogins('shop', login => login.principal === '' ? login.abstain()
        : login.allow({ roles: ['customer'], claims: { store: ['basel', 'online'] } }));
    for (const at of [0, 1, 2]) {
        const service = await open(at, 'orders');
        await service.handle('orders', async ({ tea }) => {
            await new Promise(resolve => setTimeout(resolve, 3));
            return { tea, order: orders.push(tea) };
        });
        await service.handle(pick(['payments', 'search', 'couriers'], at), () => {
            if (++asked % 999 === 0) throw new WeftError('REJECTED', 'the card is declined');
            return 'ok';
        });
    }
    return shop;
}

async function fillTopics(shop) {
    const set = (path, value) => shop.set(path, value);
    await Promise.all(TEAS.flatMap((tea, at) => [
        set(`prices/eur/${tea}`, typed('double', 3.2 + at * 0.35)),
        set(`prices/chf/${tea}`, typed('double', 3.4 + at * 0.4)),
        set(`stock/${tea}`, typed('int64', 40 + at * 17 % 60)),
        set(`pages/${tea}`, { title: `Tea: ${tea}`, in_stock: true, grams: [50, 100, 250] }),
    ]));
    await set('shop/banner', 'Free delivery until Sunday');
    await set('shop/opening', { from: '08:00', to: '20:00', days: ['Mo', 'Tu', 'We', 'Th', 'Fr'] });
    await shop.keep('chat/**', { last: 1000, age: '7d', authors: true });
}

/** Customers who look, order and chat. */
async function openDoors(mesh, nodes, count) {
    const customers = await Promise.all(Array.from({ length: count }, (_, at) =>
        mesh.connect(pick(nodes, at), {
            principal: pick(NAMES, at), credentials: 'a password',
            properties: { city: pick(CITIES, at * 3), tier: pick(TIERS, at * 7),
                app: at % 3 ? 'web' : 'phone' },
        })));
    await Promise.all(customers.map((customer, at) => Promise.all([
        customer.subscribe(`prices/${at % 2 ? 'eur' : 'chf'}/**`, () => {}),
        at < 40 && customer.room(at % 4 ? 'chat/help' : 'chat/tea-talk')
            .enter({ page: pick(TEAS, at) }),
    ])));
    return customers;
}

async function chat([ada, anna, emil]) {
    for (const [who, text] of [
        [ada, 'Hello! Does the Darjeeling come in 250 g, too?'],
        [anna, 'It does, from Monday on.'],
        [ada, 'Thank you. Then I wait until Monday.'],
        [emil, 'I had some last week: it is worth it.'],
    ]) {
        await who.publish('chat/help', text);
        await new Promise(resolve => setTimeout(resolve, 300));
    }
}

/** Adds a node with an MQTT device that is offline and has jobs waiting. Returns its session. */
export async function parkTracker(mesh) {
    const node = await mesh.start('fra-2', '--config', join(mesh.folder, 'weftd.json'),
        '--set', 'zone=frankfurt', '--mqtt', '--set', 'mqtt.port=0');
    const shop = await mesh.connect(node);
    const [, port] = await node.says(/ mqtt=\S+:(\d+)/);
    await promisify(execFile)('mosquitto_sub', ['-h', '127.0.0.1', '-p', port, '-u', 'kim',
        '-P', 'a password', '-i', 'bicycle-7', '-c', '-q', '1', '-t', 'couriers/kim/jobs', '-E']);
    for (const tea of TEAS) await shop.emit('couriers/kim/jobs', { tea }, { delivery: 1 });
    return (await shop.control.sessions("$Name is 'bicycle-7'")).rows[0];
}

/** Opens the shop. @returns nodes, customers, and a function that ends the trade */
export async function openShop(mesh, count = 120) {
    const nodes = await startNodes(mesh), shop = await serve(mesh, nodes);
    await fillTopics(shop);
    const customers = await openDoors(mesh, nodes, count);
    await chat([customers[0], customers[2], customers[9]]);
    let turn = 0;
    const ends = [
        often(50, () => {
            const customer = pick(customers, turn * 7), tea = pick(TEAS, turn++);
            return Promise.all([
                customer.request('search/teas', tea), customer.request('search', tea),
                turn % 3 === 0 && customer.request('orders', { tea }),
                turn % 6 === 0 && customer.request('payments', tea),
                turn % 9 === 0 && customer.request('couriers', tea)]);
        }),
        often(30, () => shop.emit(`couriers/${pick(NAMES, turn % 7)}/position`,
            { lat: 47.55 + turn % 90 / 1000, lon: 7.58 }, { headers: { source: 'gps' } })),
        often(4, () => shop.set(`prices/${turn % 2 ? 'eur' : 'chf'}/${pick(TEAS, turn)}`,
            typed('double', Math.round(300 + 250 * Math.abs(Math.sin(turn))) / 100))),
    ];
    return { nodes, customers, close: () => ends.forEach(end => end()) };
}
