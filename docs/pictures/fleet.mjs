// fleet.mjs - takes pictures of the dashboard with 10,000 MQTT devices, healthy and with faults, in
// light, in dark and on a phone, so that changes to its layout can be looked at:
//
//     WEFT_BIN=build/release/bin node docs/pictures/fleet.mjs FOLDER
//
// It needs Chromium, node-ws and 11,000 file descriptors.
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { openBrowser } from '../../tests/live/helpers/_browser.mjs';
import { withMesh } from '../../tests/live/helpers/_mesh.mjs';

const DEVICES = 10000, AT_ONCE = 200;
const LOOKS = { light: [1280, 720, false], dark: [1280, 720, true], phone: [390, 844, false] };

const field = text => [0, text.length, ...Buffer.from(text)];
const packet = (first, ...body) => Buffer.from([first, body.flat().length, ...body.flat()]);
const publish = (socket, topic) => socket.write(packet(0x32, field(topic), 0, 1, 50, 49));
const sockets = [];

/** Connects a persistent MQTT 3.1.1 client that acknowledges nothing. */
async function addDevice(node, name) {
    const socket = connect(node.mqtt, '127.0.0.1').on('error', () => {});
    sockets.push(socket);
    socket.write(packet(0x10, field('MQTT'), 4, 0x2C, 14, 16, field(name),
        field(`plant/${name}/state`), field('offline')));
    socket.write(packet(0x82, 0, 1, field(`plant/${name}/command`), 1, field('plant/all'), 1));
    await once(socket, 'data');
    return socket;
}

await withMesh(async mesh => {
    for (const name of ['eu-a', 'eu-b', 'eu-c']) {
        const node = await mesh.start(name, '--mqtt', '--set', 'mqtt.port=0',
            '--set', 'sessions.inbox_messages=20');
        node.mqtt = Number((await node.says(/ mqtt=\S+:(\d+)/))[1]);
    }
    const { nodes } = mesh, page = await openBrowser('/usr/bin/chromium'), timers = [];
    const shows = (id, text) => page.until(
        `document.getElementById('${id}').textContent.includes('${text}')`, 120000);
    const click = id => page.run(`document.querySelector('${id}').click()`);
    const go = address => page.run(`location.hash = '${address}'`);
    async function shoot(name, id, text) {
        await shows(id, text);
        for (const [look, [width, height, isDark]] of Object.entries(LOOKS)) {
            await page.size(width, height);
            await page.dark(isDark);
            await page.shot(join(process.argv[2], `${name}-${look}.png`));
        }
    }
    try {
        for (let from = 0; from < DEVICES; from += AT_ONCE)
            await Promise.all(Array.from({ length: AT_ONCE }, (_, i) =>
                addDevice(nodes[(from + i) % 3], `pump-${from + i}`)));
        timers.push(setInterval(() => {
            const i = 100 + Math.floor(Math.random() ** 9 * (DEVICES - 100));
            publish(sockets[i], `plant/pump-${i}/celsius`);
        }, 20));
        await page.open(nodes[0].page);
        await shoot('healthy', 'rates', 'Sessions');
        for (let i = 0; i < 6; i++) await addDevice(nodes[i % 2], 'pump-42');
        publish(sockets[3], '$SYS/reset');
        sockets[9].destroy();
        timers.push(setInterval(() => publish(sockets[0], 'plant/pump-7/command'), 80));
        await shoot('fault', 'problems', 'The inbox of');
        await go('#/sessions?sort=$Dropped');
        await shoot('sessions', 'session-rows', 'pump-7');
        await click('#session-rows a');
        await shoot('session', 'session-event-lines', 'inbox_full');
        await go('#/trace');
        await shoot('recent', 'trace-lines', 'replaced');
        await click('#trace-live');
        await shoot('live', 'trace-lines', 'dropped');
        await go('#/traffic/plant/all');
        await click('#top-sample');
        await shoot('traffic', 'top-topics', 'plant');
        if (page.logs.length > 0) throw new Error(page.logs.join('\n'));
    } finally {
        timers.forEach(clearInterval);
        sockets.forEach(socket => socket.destroy());
        await page.close();
    }
});
