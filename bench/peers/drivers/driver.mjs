// driver.mjs - sends or receives with weft's or NATS's JavaScript library; see README.md.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

/**
 * @typedef {object} Calls
 * @property {(number: number) => Promise<unknown>} request
 * @property {(number: number) => Promise<unknown> | void} emit
 * @property {() => Promise<number>} count  returns how many messages the receiver has
 */

const [system, url, role, operation, payload, file, ...numbers] = process.argv.slice(2);
const [inFlight, subscriptions] = numbers.map(Number);
const isJson = payload === 'json', isRequest = operation === 'request' || operation === 'paths';
const value = isJson ? JSON.parse(readFileSync(file, 'utf8')) : new Uint8Array(readFileSync(file));
let sent = 0, received = 0;

/** @returns {Promise<Calls>} */
async function openWeft() {
    const { connect } = await import('../../../web/client/weft.js');
    const client = await connect(url);
    if (role === 'receiver') {
        await client.handle('echo', given => given);
        await client.handle('count', () => received);
        for (let device = 0; device < Math.max(subscriptions, 1); device++)
            await client.subscribe(`feed/${device}/+`, () => void received++, { emitted: true });
    }
    return {
        request: number => client.request(operation === 'paths' ? `echo/${number}` : 'echo', value),
        emit: number => client.emit(
            subscriptions ? `feed/${number % subscriptions}/${number}` : 'feed/0/0', value),
        count: () => client.request('count'),
    };
}

/** @returns {Promise<Calls>} */
async function openNats() {
    const { connect } = createRequire(`${process.env.NATS_JS}/`)('@nats-io/transport-node');
    const client = await connect({ servers: url }), patient = { timeout: 10_000 };
    /** @type {(given: unknown) => unknown} */
    const write = isJson ? JSON.stringify : given => given;
    /** @type {(message: any) => unknown} */
    const read = isJson ? message => message.json() : message => message.data;
    /** @type {(subject: string, callback: (error: unknown, message: any) => void) => void} */
    const subscribe = (subject, callback) => client.subscribe(subject, { callback });
    if (role === 'receiver') {
        subscribe(operation === 'paths' ? 'echo.*' : 'echo',
            (_, message) => message.respond(write(read(message))));
        subscribe('count', (_, message) => message.respond(String(received)));
        for (let device = 0; device < Math.max(subscriptions, 1); device++)
            subscribe(`feed.${device}.*`, (_, message) => void (read(message), received++));
        await client.flush();
    }
    return {
        request: async number => read(await client.request(
            operation === 'paths' ? `echo.${number}` : 'echo', write(value), patient)),
        emit: number => client.publish(
            subscriptions ? `feed.${number % subscriptions}.${number}` : 'feed.0.0', write(value)),
        count: async () => (await client.request('count', '', patient)).json(),
    };
}

/** @param {Calls} calls @param {number} end */
async function requestUntil(calls, end) {
    do await calls.request(sent++);
    while (performance.now() < end);
}

/** @param {Calls} calls @param {number} end */
async function emitUntil(calls, end) {
    do {
        for (let at = 0; at < inFlight; at++) {
            const pending = calls.emit(sent++);
            if (pending) await pending;
        }
        await calls.count();
    } while (performance.now() < end);
}

const calls = await (system === 'weft' ? openWeft() : openNats());
console.log('ready');
for await (const seconds of createInterface({ input: process.stdin })) {
    const end = performance.now() + 1000 * Number(seconds), before = sent;
    if (isRequest)
        await Promise.all(Array.from({ length: inFlight }, () => requestUntil(calls, end)));
    else
        await emitUntil(calls, end);
    console.log(`${sent - before} ${isRequest ? sent : await calls.count()} ${sent}`);
}
process.exit();
