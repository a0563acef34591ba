// bridge.mjs CONFIG - forwards MQTT topics between weft and another broker; see
// docs/guides/bridge.md.
//
// The bridge has a persistent session at each broker, and acknowledges a message only after the
// other broker has. It therefore needs no queue of its own: after any failure it drops all its
// connections and starts again, and the brokers resend what is unacknowledged.
//
// Copies share those sessions. The active one publishes heartbeats, and another takes over when
// they stop. If two do so at once, the brokers disconnect one, as they have one client identifier.
import { randomUUID } from 'node:crypto';
import { once, setMaxListeners } from 'node:events';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { overlaps, readConfig } from './config.mjs';
import { Link } from './link.mjs';

/** @typedef {import('./link.mjs').Packet} Packet */

const HEARTBEAT_MS = 500, SILENCE_MS = 2000, JITTER_MS = 1000, RESTART_MS = 500;
const SESSION_EXPIRY_S = 30 * 86400, LOG_REPEAT_MS = 60000;
const TEMPORARY = [0x80, 0x91, 0x97]; // PUBACK: unspecified, identifier in use, quota exceeded
const RETRY_DELAYS_S = [1, 2, 4, 8, 15, 30, 60];

/** When each line was last logged. @type {Map<string, number>} */
const logged = new Map();

/** Logs a line, but the same one only once per minute. @param {string} text */
function log(text) {
    if (Date.now() - (logged.get(text) ?? 0) < LOG_REPEAT_MS) return;
    logged.set(text, Date.now());
    console.error(new Date().toISOString(), text);
}

/** Saves a message that cannot be forwarded, so that it is not lost and blocks no others.
 *  @param {string} direction @param {Packet} packet @param {string} why */
async function setAside(direction, { topic, payload, qos, retain, properties }, why) {
    log(`${direction}: a message was not forwarded: ${why}; those of QoS 1 are in `
        + config.refusedFile);
    if (qos === 0) return;
    const line = Buffer.from(`${JSON.stringify({ time: new Date(), direction, why, topic, retain,
        properties, payload: payload.toString('base64') })}\n`);
    const { bytesWritten } = await refused.write(line); // one call, so that lines do not mix
    if (bytesWritten < line.length) throw new Error(`no space for ${config.refusedFile}`);
    await refused.datasync();
}

/** Resolves when a message may be acknowledged. @param {'in' | 'out'} direction
 *  @param {Packet} packet @param {Link} target @param {AbortSignal} signal */
async function forward(direction, packet, target, signal) {
    const rule = (direction === 'out' ? config.outbound : config.inbound)
        .find(({ filter }) => overlaps(filter, packet.topic));
    if (!rule) return setAside(direction, packet, 'it belongs to a rule that was removed');
    if (packet.qos === 0 && target.isCongested)
        return log(`${direction}: dropping QoS 0 messages, because the target is too slow`);
    const topic = rule.to + packet.topic.slice(rule.from.length);
    for (let attempt = 0; ; attempt++)
        try {
            return await target.publish({ ...packet, topic });
        } catch (/** @type {any} */ error) {
            signal.throwIfAborted();
            if (!TEMPORARY.includes(error.code) || attempt === RETRY_DELAYS_S.length)
                return setAside(direction, packet, error.message);
            log(`${direction}: retrying a message: ${error.message}`);
            await sleep(RETRY_DELAYS_S[attempt] * 1000, undefined, { signal });
        }
}

/** Waits until no other copy is active, and then publishes heartbeats for the rest of the term.
 *  @param {AbortController} term */
async function becomeActive(term) {
    const { signal } = term, topic = `$bridge/${config.name}`;
    let heardAt = 0, isActive = false;
    const clientId = `${config.name}-${randomUUID()}`;
    const link = new Link(config.local, { clientId }, term, () => {
        if (!heardAt && !isActive) log('standing by, because another copy is active');
        heardAt = performance.now();
    });
    await link.subscribe([{ filter: topic }], false);
    const silenceMs = SILENCE_MS + Math.random() * JITTER_MS;
    for (let ms = silenceMs; ms > 0; ms = heardAt + silenceMs - performance.now())
        await sleep(ms, undefined, { signal });
    isActive = true;
    const beat = async () => {
        for (; ; await sleep(HEARTBEAT_MS, undefined, { signal }))
            await link.publish(
                { cmd: 'publish', topic, payload: '', qos: 1, retain: false, dup: false });
    };
    beat().catch(error => term.abort(new Error(`cannot publish to "${topic}": ${error.message}`)));
    config.local.urls.unshift(...config.local.urls.splice(-1)); // stay with the node that works
}

/** Starts forwarding, which lasts until the term is aborted. @param {AbortController} term */
async function start(term) {
    await becomeActive(term);
    const session = { clientId: config.name, clean: false,
        properties: { sessionExpiryInterval: SESSION_EXPIRY_S } };
    /** @type {Link} */
    const local = new Link(config.local, session, term,
        async packet => forward('out', packet, await dialed, term.signal));
    // weft comes first, so that it queues messages even if the other broker has never been up.
    const dialed = local.subscribe(config.outbound, false).then(() => new Link(config.remote,
        session, term, packet => forward('in', packet, local, term.signal)));
    const remote = await dialed;
    await remote.subscribe(config.inbound, true);
    await local.subscribe(config.outbound, true);
    logged.clear();
    log(`forwarding; the local session is ${await local.opened ? 'resumed' : 'new'}, `
        + `and the remote one is ${await remote.opened ? 'resumed' : 'new'}`);
}

/** @param {string[]} words the command's arguments */
async function setUp([file = '-', ...rest]) {
    const isUsage = file.startsWith('-') || rest.length > 0;
    try {
        if (isUsage) throw new Error('node bridge.mjs CONFIG; see docs/guides/bridge.md');
        const config = readConfig(file);
        return { config, refused: await open(config.refusedFile, 'a', 0o600) };
    } catch (/** @type {any} */ error) {
        console.error(`${isUsage ? 'usage' : file}: ${error.message}`);
        return process.exit(2);
    }
}

const { config, refused } = await setUp(process.argv.slice(2));
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => process.exit(0));
for (; ; await sleep(RESTART_MS)) {
    const term = new AbortController(), ended = once(term.signal, 'abort');
    setMaxListeners(0, term.signal); // each message that awaits a retry listens
    start(term).catch(error => term.abort(error));
    await ended;
    log(`not forwarding: ${term.signal.reason.message}; retrying`);
}
