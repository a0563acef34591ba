// javascript.mjs - MQTT.js with its default settings, in Node and in Chromium, beside weft's
// own JavaScript client. mqttjs/ pins its version.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium', FOLDER = join(process.env.WEFT_BIN, '..', 'mqttjs');
const MQTT = ['--mqtt', '--set', 'mqtt.port=0'];
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url));
execFileSync('python3', ['-B', '-c',
    'import npm, pathlib, sys; sys.exit(npm.install(*map(pathlib.Path, sys.argv[1:])))',
    pathOf('../helpers/mqttjs'), FOLDER], { cwd: pathOf('../../lint'), stdio: 'inherit' });
const mqtt = createRequire(join(FOLDER, 'package.json'))('mqtt');

/** Publishes at each QoS, and returns what the client's own subscription receives. It also runs in
 *  the page. */
async function exchange(mqtt, url, options) {
    const client = await mqtt.connectAsync(url, options), received = [];
    await client.subscribeAsync('js/#', { qos: 2 });
    for (const qos of [0, 1, 2]) {
        const next = new Promise(resolve => client.once('message',
            (topic, payload, packet) => resolve(`${topic} ${payload} ${packet.qos}`)));
        await client.publishAsync('js/t', JSON.stringify({ qos }), { qos });
        received.push(await next);
    }
    await client.endAsync();
    return received;
}

const EXPECTED = [0, 1, 2].map(qos => `js/t {"qos":${qos}} ${qos}`);
const VERSIONS = [{}, { protocolVersion: 5 }];

test('in Node, over TCP and WebSocket', { timeout: 120000 }, () => withMesh(async mesh => {
    const node = await mesh.start('a', ...MQTT), [, address] = await node.says(/ mqtt=(\S+)/);
    for (const url of [`mqtt://${address}`, node.page.replace('http', 'ws')]) {
        for (const options of VERSIONS)
            assert.deepEqual(await exchange(mqtt, url, options), EXPECTED, url);
    }
}));

test('bursts and large messages', { timeout: 120000 }, () => withMesh(async mesh => {
    const node = await mesh.start('a', ...MQTT, '--set', 'messages.max_bytes=8MiB');
    const [, address] = await node.says(/ mqtt=(\S+)/), text = 'x'.repeat(5 << 20), seen = [];
    const client = await mqtt.connectAsync(`mqtt://${address}`, VERSIONS[1]);
    const weft = await mesh.connect(node);
    client.on('disconnect', packet => seen.push(packet.reasonCode));
    client.on('message', (topic, payload) => seen.push(payload.length));
    await Promise.all(Array.from({ length: 3000 }, () => client.publishAsync('t', '', { qos: 1 })));
    await client.subscribeAsync('down');
    await weft.subscribe('up', value => seen.push(value.length));
    await client.publishAsync('up', text, { qos: 1, retain: true });
    await weft.set('down', new Uint8Array(text.length));
    await until(() => seen.length >= 2, 'each client receives the message of the other');
    await client.endAsync();
    assert.deepEqual(seen, [text.length, text.length]);
}));

test('in Chromium, with a native subscriber', { timeout: 120000 }, () => withMesh(async mesh => {
    const site = await openSite({ answers: {
        '/mqtt.js': () => readFileSync(join(FOLDER, 'node_modules/mqtt/dist/mqtt.min.js')) } });
    const a = await mesh.start('a', ...MQTT, '--set', `web.origins=${site.origin}`);
    const weft = await mesh.connect(await mesh.start('b')), values = [];
    await weft.subscribe('js/**', value => values.push(value), { emitted: true });
    const page = await openBrowser(CHROMIUM), url = `${a.page.replace('http', 'ws')}mqtt`;
    try {
        await page.open(`${site.origin}/`);
        await page.until("document.title === 'site'");
        await page.run(`document.head.append(
            Object.assign(document.createElement('script'), { src: '/mqtt.js' }))`);
        await page.until("typeof mqtt === 'object'");
        for (const options of VERSIONS) {
            assert.deepEqual(
                await page.run(`(${exchange})(mqtt, '${url}', ${JSON.stringify(options)})`),
                EXPECTED);
        }
        await until(() => values.length >= 6, 'the native client receives the messages');
        assert.deepEqual(values, [0, 1, 2, 0, 1, 2].map(qos => ({ qos })));
    } finally {
        await page.close();
        site.close();
    }
}));

test('requests and calls across nodes', { timeout: 120000 }, () => withMesh(async mesh => {
    const words = [...MQTT, '--set', 'mqtt.requests=rpc/**', '--set', 'mqtt.calls=services/**'];
    const a = await mesh.start('a', ...words), [, address] = await a.says(/ mqtt=(\S+)/);
    const weft = await mesh.connect(await mesh.start('b', ...words)), replies = [];
    const options = { protocolVersion: 5, clientId: 'pump' };
    const pump = await mqtt.connectAsync(`mqtt://${address}`, options);
    pump.on('message', (topic, payload, packet) => {
        const { responseTopic: to, correlationData } = packet.properties ?? {};
        if (to) pump.publish(to, payload, { properties: { correlationData } });
        else replies.push(`${payload}`);
    });
    try {
        await pump.subscribeAsync(['rpc/#', 'replies']);
        await weft.handle('services/sum', ([x, y]) => x + y);
        const properties = { responseTopic: 'replies' };
        await pump.publishAsync('services/sum', '[2,3]', { qos: 2, properties });
        await until(() => replies.length > 0, 'the response');
        assert.deepEqual(replies, ['5']);
        const { parts: [part] } = await weft.requestMatching('has $Name', 'rpc/echo', { on: true });
        assert.deepEqual([part.name, part.value], ['pump', { on: true }]);
        assert.equal(await weft.request('rpc/echo', 'hi', { to: part.session }), 'hi');
    } finally {
        await pump.endAsync();
    }
}));
