// bridge.mjs [OPTION...] CONFIG - forwards MQTT topics between weft and another broker; see
// docs/guides/bridge.md.
//
// The bridge has a persistent session at each broker, and acknowledges a message only after the
// other broker has. It therefore needs no queue of its own: after any failure it drops all its
// connections and starts again, and the brokers resend what is unacknowledged.
//
// Copies share those sessions. The active one publishes heartbeats, and another takes over when
// they stop. If two do so at once, the brokers disconnect one, as they have one client identifier.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { Appender } from './appender.mjs';
import { overlaps, readArguments, readConfig } from './config.mjs';
import { Link } from './link.mjs';
import { Log } from './log.mjs';
import { serveMonitor } from './monitor.mjs';
import { EXPIRED } from './outbox.mjs';

/**
 * @typedef {import('./link.mjs').Packet} Packet
 * @typedef {'in' | 'out'} Direction
 */

const HEARTBEAT_MS = 500, SILENCE_MS = 2000, JITTER_MS = 1000, RESTART_MS = 500;
const SESSION_EXPIRY_S = 30 * 86400;
const FAILING_MS_MAX = 30000; // throttling lets some messages pass much sooner
const UNKNOWN_AUTHORITY = /SELF_SIGNED_CERT|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;

/** Why this copy neither forwards nor stands by, or ''. */
let problem = 'starting';
/** By direction, while this copy forwards. @type {Record<Direction, Link> | undefined} */
let targets;
const counts = { interruptions: 0, forwarded: { out: 0, in: 0 }, refused: { out: 0, in: 0 },
    dropped: { out: 0, in: 0 }, expired: { out: 0, in: 0 }, throttled: { out: 0, in: 0 } };

/** Saves a message that cannot be forwarded, so that it is not lost and blocks no others.
 *  @param {Direction} direction @param {Packet} packet @param {string} why */
async function setAside(direction, { topic, payload, qos, retain, properties }, why) {
    counts.refused[direction]++;
    log.write('warn', 'message-refused', { direction, why, file: config.refusedFile },
        `${direction}: a message was not forwarded: ${why}; those of QoS 1 are in `
        + config.refusedFile);
    if (qos === 0) return;
    await refused.append(`${JSON.stringify({ time: new Date(), direction, why, topic, retain,
        properties, payload: payload.toString('base64') })}\n`);
}

/** Resolves when a message may be acknowledged. @param {Direction} direction
 *  @param {Packet} packet @param {Link} target @param {AbortSignal} signal */
async function forward(direction, packet, target, signal) {
    const rule = (direction === 'out' ? config.outbound : config.inbound)
        .find(({ filter }) => overlaps(filter, packet.topic));
    if (!rule) return setAside(direction, packet, 'it belongs to a rule that was removed');
    if (packet.qos === 0 && target.outbox.isCongested(packet)) {
        counts.dropped[direction]++;
        return log.write('warn', 'messages-dropped', { direction, why: 'the target is too slow' },
            `${direction}: dropping QoS 0 messages, because the target is too slow`);
    }
    try {
        await target.publish({ ...packet, topic: rule.to + packet.topic.slice(rule.from.length) });
        counts.forwarded[direction]++;
    } catch (/** @type {any} */ error) {
        signal.throwIfAborted();
        if (error !== EXPIRED) return setAside(direction, packet, error.message);
        counts.expired[direction]++;
        log.write('warn', 'messages-expired', { direction },
            `${direction}: dropping messages that have expired while they waited for the target`);
    }
}

/** @param {Direction} direction @returns {import('./link.mjs').Reporter} */
const reporter = direction => (event, why) => {
    if (event === 'throttled') counts.throttled[direction]++;
    log.write('warn', event, { direction, why }, event === 'throttled'
        ? `${direction}: resending at a lower rate: ${why}`
        : `${direction}: retrying a message: ${why}`);
};

/** Logs what a broker announces that weakens the guarantees.
 *  @param {string} broker @param {Link} link */
function logLimits(broker, { limits = {} }) {
    const warn = (/** @type {string} */ what) =>
        log.write('warn', 'broker-limit', { broker, what }, `the ${broker} broker ${what}`);
    const { sessionExpiryInterval = SESSION_EXPIRY_S, maximumQoS, retainAvailable } = limits;
    if (sessionExpiryInterval < SESSION_EXPIRY_S)
        warn(`keeps the session for only ${sessionExpiryInterval} s of absence`);
    if (maximumQoS === 0) warn('supports only QoS 0, so messages to it can be lost');
    if (retainAvailable === false) warn('retains nothing, so the retain flag is removed');
}

/** Waits until no other copy is active, and then publishes heartbeats for the rest of the term.
 *  @param {AbortController} term */
async function becomeActive(term) {
    const { signal } = term, topic = `$bridge/${config.name}`;
    let heardAt = 0, isActive = false;
    const clientId = `${config.name}-${randomUUID()}`;
    const fail = (/** @type {string} */ why) =>
        term.abort(new Error(`cannot publish to "${topic}": ${why}`));
    const link = new Link(config.local, { clientId }, term, ({ payload }) => {
        if (isActive || signal.aborted) return;
        if (!heardAt)
            log.write('info', 'standing-by', {}, 'standing by, because another copy is active');
        // During an outage the copies take turns, so this one's failure stands until one forwards.
        if (payload.length === 0) problem = '';
        else problem ||= 'the active copy is not forwarding';
        heardAt = performance.now();
    }, (_, why) => fail(why)); // a copy that retried its heartbeat would look dead meanwhile
    await link.subscribe([{ filter: topic }], false);
    const silenceMs = SILENCE_MS + Math.random() * JITTER_MS;
    for (let ms = silenceMs; ms > 0; ms = heardAt + silenceMs - performance.now())
        await sleep(ms, undefined, { signal });
    isActive = true;
    problem ||= 'taking over';
    const beat = async () => {
        for (; ; await sleep(HEARTBEAT_MS, undefined, { signal }))
            await link.publish({ cmd: 'publish', topic, payload: targets ? '' : 'connecting',
                qos: 1, retain: false, dup: false });
    };
    beat().catch(error => fail(error.message));
    config.local.urls.unshift(...config.local.urls.splice(-1)); // stay with the node that works
}

/** Starts forwarding, which lasts until the term is aborted. @param {AbortController} term */
async function start(term) {
    await becomeActive(term);
    const session = { clientId: config.name, clean: false,
        properties: { sessionExpiryInterval: SESSION_EXPIRY_S } };
    /** @type {Link} */
    const local = new Link(config.local, session, term,
        async packet => forward('out', packet, await dialed, term.signal), reporter('in'));
    // weft comes first, so that it queues messages even if the other broker has never been up.
    const dialed = local.subscribe(config.outbound, false).then(() => new Link(config.remote,
        session, term, packet => forward('in', packet, local, term.signal), reporter('out')));
    const remote = await dialed;
    await remote.subscribe(config.inbound, true);
    await local.subscribe(config.outbound, true);
    const [here, there] = (await Promise.all([local.opened, remote.opened]))
        .map(isPresent => (isPresent ? 'resumed' : 'new'));
    term.signal.throwIfAborted();
    problem = '';
    targets = { out: remote, in: local };
    log.forget();
    logLimits('remote', remote);
    log.write('info', 'forwarding', { local_session: here, remote_session: there },
        `forwarding; the local session is ${here}, and the remote one is ${there}`);
}

/** @param {Error & { cause?: { label?: string, code?: unknown } }} reason */
function noteInterruption({ message: why, cause: { label = '', code } = {} }) {
    if (targets) counts.interruptions++;
    problem = why;
    targets = undefined;
    log.write('warn', 'not-forwarding', { why }, `not forwarding: ${why}; retrying`);
    if (!UNKNOWN_AUTHORITY.test(`${code}`)) return;
    const hint = `set "ca_file" of ${label} to the authority of that broker's certificate`;
    log.write('warn', 'certificate-untrusted', { broker: label, hint }, hint);
}

/** Returns why the bridge cannot do its job, or ''. */
function findProblem() {
    const [direction] = Object.entries(targets ?? {})
        .find(([, link]) => link.outbox.failingMs > FAILING_MS_MAX) ?? [];
    return direction ? `${direction}: the target accepts no messages` : problem;
}

/** @returns {import('./monitor.mjs').Metric[]} */
const listMetrics = () => [
    ['forwarding', 'Whether this copy is active and connected to both brokers.', targets ? 1 : 0],
    ['interruptions_total', 'Times that forwarding has stopped.', counts.interruptions],
    ['forwarded_total', 'Messages forwarded, without resends.', counts.forwarded],
    ['refused_total', 'Messages that could not be forwarded.', counts.refused],
    ['dropped_total', 'QoS 0 messages dropped because the target was too slow.', counts.dropped],
    ['expired_total', 'Messages dropped because they expired in the bridge.', counts.expired],
    ['throttled_total', 'Times that the rate was lowered.', counts.throttled],
    ['rate_limit', 'Messages per second that may now be sent.',
        targets ? { out: targets.out.rate, in: targets.in.rate } : {}],
];

/** @param {string[]} words the command's arguments */
async function setUp(words) {
    /** @type {ReturnType<typeof readArguments> | undefined} */
    let given;
    try {
        given = readArguments(words);
        const config = readConfig(given.file);
        await (await open(config.refusedFile, 'a', 0o600)).close();
        return { config, monitor: given.monitor, log: new Log(given.logFormat),
            refused: new Appender(config.refusedFile) };
    } catch (/** @type {any} */ { message: why }) {
        const { file = 'usage', logFormat } = given ?? {};
        if (logFormat) new Log(logFormat).write('error', 'config-invalid', { file, why }, '');
        else console.error(`${file}: ${why}`);
        return process.exit(2);
    }
}

const { config, monitor, log, refused } = await setUp(process.argv.slice(2));
for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => process.exit(0));
if (monitor)
    await serveMonitor(monitor, findProblem, listMetrics).catch(({ message: why }) => {
        log.write('error', 'monitor-failed', { why }, `cannot listen at --monitor: ${why}`);
        process.exit(1);
    });
for (; ; await sleep(RESTART_MS)) {
    const term = new AbortController(), ended = once(term.signal, 'abort');
    start(term).catch(error => term.abort(error));
    await ended;
    noteInterruption(term.signal.reason);
}
