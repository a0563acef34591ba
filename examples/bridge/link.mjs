// link.mjs - one MQTT connection, with deferred acknowledgements and flow control.
//
// A link never reconnects, because an acknowledgement is valid only on the connection that
// delivered its message. Calls on a link that has ended may never settle.
import { createRequire } from 'node:module';
import mqtt from 'mqtt';
import { generate } from 'mqtt-packet';
import { KEEPALIVE_S, Keepalive } from './keepalive.mjs';
import { Outbox } from './outbox.mjs';
import { Pacer } from './pacer.mjs';
import { Quarantine } from './quarantine.mjs';

/**
 * @typedef {import('./outbox.mjs').Packet} Packet
 * @typedef {(packet: Packet) => Promise<void> | void} Receiver
 * @typedef {import('./outbox.mjs').Transport['report']} Reporter
 */

const WINDOW = 1024; // messages in flight, which allows 20,000 per second over a 50 ms round trip
const WINDOW_V3 = 100; // MQTT 3.1.1 cannot announce a limit
const RECEIVE_MAXIMUM_DEFAULT = 65535;
const CONNECT_MS = 10000;
const STALLED_MS = 60000; // about the longest that the outbox waits for an acknowledgement
const THROTTLED = [0x96, 0x97]; // DISCONNECT: message rate too high, quota exceeded
const DEFERRED = new Error('the acknowledgement is deferred');
// mosquitto disconnects a client that sends these, which would interrupt all other messages.
const FORBIDDEN = /[\p{Cc}\p{Noncharacter_Code_Point}]/u, LEVELS_MAX = 200;
const TOPIC_BYTES_MAX = 65535;

// mosquitto 2.0 refuses a payload above message_size_limit with the code 0x95, which MQTT does not
// define for PUBACK. The parser of MQTT.js would end the connection, so let it accept any refusal.
const requireInMqtt = createRequire(createRequire(import.meta.url).resolve('mqtt'));
const { MQTT5_PUBACK_PUBREC_CODES: pubackCodes } = requireInMqtt('mqtt-packet/constants.js');
for (let code = 0x80; code <= 0xff; code++) pubackCodes[code] ??= 'Refused';

/** Returns a message's properties, with the time that it has waited deducted from its expiry.
 *  @param {Packet} packet */
function propertiesNow({ properties, expiresAt }) {
    if (expiresAt === undefined) return properties;
    const leftS = Math.ceil((expiresAt - performance.now()) / 1000);
    return { ...properties, messageExpiryInterval: Math.max(1, leftS) };
}

/** What the links of a persistent session have learned about its broker. */
class History {
    quarantine = new Quarantine();
    keepaliveS = KEEPALIVE_S;

    /** @param {import('./config.mjs').Broker} broker */
    constructor({ rate }) {
        this.pacer = new Pacer(rate);
    }
}

/** By broker. @type {Map<object, History>} */
const histories = new Map();

export class Link {
    /** What CONNACK announces. @type {import('mqtt').IConnackPacket['properties']} */ limits;
    /** The message that is in flight alone. @type {Packet | undefined} */ #probe;
    /** The identifiers of the messages that the outbox has given up. The broker may only be slow,
     *  so they count toward its Receive Maximum until it acknowledges them. @type {Set<number>} */
    #abandoned = new Set();
    /** Ends the link while they fill the Receive Maximum. @type {NodeJS.Timeout | undefined} */
    #stallTimer;
    /** @type {(why: unknown, code?: unknown) => void} */ #fail;
    #receiveMaximum = Infinity;
    #window = 0;
    #client;
    #history;
    #keepalive;
    #url;

    /** Connects to the broker's next URL. A message is acknowledged when `receive` completes.
     *  @param {import('./config.mjs').Broker} broker @param {import('mqtt').IClientOptions} options
     *  @param {AbortController} term ends the link, and is aborted if the link fails
     *  @param {Receiver} receive @param {Reporter} report */
    constructor(broker, options, term, receive, report = () => {}) {
        const { label, urls, options: login } = broker;
        term.signal.throwIfAborted();
        const kept = options.clean === false ? histories : new Map();
        /** @type {History} */
        const history = this.#history = kept.get(broker) ?? new History(broker);
        kept.set(broker, history);
        urls.push(this.#url = /** @type {string} */ (urls.shift()));
        const client = this.#client = mqtt.connect(this.#url, {
            ...login, ...options, properties: { ...options.properties, receiveMaximum: WINDOW },
            keepalive: history.keepaliveS, connectTimeout: CONNECT_MS, reconnectPeriod: 0,
            resubscribe: false,
        });
        this.#keepalive = new Keepalive(client);
        this.outbox = new Outbox({
            window: () => Math.min(this.#window, this.#receiveMaximum - this.#abandoned.size,
                history.quarantine.probesLeft > 0 ? 1 : Infinity),
            send: (packet, done) => this.#send(packet, done),
            // weft never discards a message silently, but can answer late while a node fails.
            ping: label === 'remote' ? () => this.#keepalive.ping() : undefined,
            report,
        }, history.pacer);
        this.#fail = (why, code) => term.abort(
            new Error(`${label} broker ${this.#url}: ${why}`, { cause: { label, code } }));
        this.#handleFailures(label, term, report);
        /** @type {import('net').Socket} */ (client.stream).setNoDelay?.(true);
        client.on('packetreceive', ({ cmd, messageId = 0 }) => {
            if (cmd !== 'puback' || !this.#abandoned.delete(messageId)) return;
            clearTimeout(this.#stallTimer);
            this.outbox.noteLateAcknowledgement();
            this.outbox.flush();
        });
        // MQTT.js reads no further packet until `done`, which would allow one message per round
        // trip. Passing an error makes it continue without sending PUBACK.
        client.handleMessage = (packet, done) => {
            const { qos, messageId } = packet, expiryS = packet.properties?.messageExpiryInterval;
            const expiresAt = expiryS ? performance.now() + 1000 * expiryS : undefined;
            Promise.resolve(receive({ ...packet, expiresAt })).then(() => {
                if (qos === 1 && !term.signal.aborted) this.#acknowledge(messageId);
            }, error => term.abort(error));
            done(qos === 1 ? DEFERRED : undefined);
        };
        /** Resolves with whether the broker had the session. @type {Promise<boolean>} */
        this.opened = new Promise(resolve => client.once('connect', connack => {
            this.limits = connack.properties;
            this.#window = this.limits?.receiveMaximum
                ?? (login.protocolVersion === 5 ? WINDOW : WINDOW_V3);
            if (login.protocolVersion === 5)
                this.#receiveMaximum = this.limits?.receiveMaximum ?? RECEIVE_MAXIMUM_DEFAULT;
            this.outbox.flush();
            resolve(connack.sessionPresent);
        }));
    }

    /** Messages per second, or Infinity. */
    get rate() {
        return this.#history.pacer.rate;
    }

    /** @param {{ filter: string }[]} rules @param {boolean} wantsRetained the current values */
    async subscribe(rules, wantsRetained) {
        await this.opened;
        for (const { filter } of rules) {
            if (this.limits?.wildcardSubscriptionAvailable === false && /[+#]/.test(filter))
                throw new Error(`${this.#url} supports no wildcards, as in "${filter}"`);
            await this.#client.subscribeAsync(filter,
                { qos: 1, rap: true, rh: wantsRetained ? 0 : 2 }).catch(error => {
                throw new Error(`${this.#url} refused "${filter}": ${error.message}`);
            });
        }
    }

    /** Publishes in the order of the calls. Rejects if the broker refuses the message, or would.
     *  @param {Packet} packet */
    publish(packet) {
        return this.outbox.publish(packet);
    }

    /** Sends PUBACK. Those of one turn of the event loop share a system call.
     *  @param {number} [messageId] */
    #acknowledge(messageId) {
        const { stream } = this.#client;
        stream.cork();
        stream.write(generate({ cmd: 'puback', messageId }));
        setImmediate(() => stream.uncork());
    }

    /** @param {string} label @param {AbortController} term @param {Reporter} report */
    #handleFailures(label, term, report) {
        const client = this.#client, history = this.#history, fail = this.#fail;
        term.signal.addEventListener('abort', () => {
            if (this.#window > 0 && label === 'remote')
                history.keepaliveS = this.#keepalive.neededS;
            this.#window = 0;
            clearTimeout(this.#stallTimer);
            client.end(true);
        });
        client.on('error', error => {
            const code = Reflect.get(error, 'code');
            fail(error.message || code, code);
        });
        client.on('disconnect', ({ reasonCode = 0 }) => {
            if (term.signal.aborted) return;
            const why = `DISCONNECT with the code ${reasonCode}`;
            history.quarantine.noteDisconnect(reasonCode, this.#probe);
            if (THROTTLED.includes(reasonCode)) {
                history.pacer.slowDown();
                report('throttled', why);
            }
            fail(why);
        });
        client.on('close', () => fail('the connection was closed'));
    }

    /** @type {import('./outbox.mjs').Transport['send']} */
    #send(packet, done) {
        const { topic, payload } = packet, { quarantine } = this.#history;
        try {
            this.#validate(packet);
            quarantine.check(packet);
        } catch (/** @type {any} */ error) {
            if (quarantine.probesLeft > 0) quarantine.probesLeft--;
            queueMicrotask(() => done(error));
            return () => {};
        }
        if (quarantine.probesLeft > 0) this.#probe = packet;
        const wanted = this.#probe ? 1 : packet.qos; // only PUBACK shows that a probe has passed
        const qos = this.limits?.maximumQoS === 0 ? 0 : wanted;
        const retain = packet.retain && this.limits?.retainAvailable !== false;
        const noteEnd = this.#keepalive.noteSent(packet.length ?? topic.length + payload.length);
        let isOver = false;
        const end = (/** @type {boolean} */ isAnswered) => {
            if (isOver || this.#window === 0) return false;
            noteEnd(isAnswered);
            if (this.#probe) quarantine.probesLeft--;
            this.#probe = undefined;
            return isOver = true;
        };
        this.#client.publish(topic, payload, { qos, retain, properties: propertiesNow(packet) },
            error => queueMicrotask(() => end(qos > 0) && done(error ?? undefined)));
        const messageId = this.#client.getLastMessageId();
        return () => {
            if (end(false) && qos > 0) this.#abandon(messageId);
        };
    }

    /** Only a new connection frees the places of messages that the broker has really discarded.
     *  @param {number} messageId */
    #abandon(messageId) {
        this.#client.removeOutgoingMessage(messageId);
        if (this.#abandoned.add(messageId).size < this.#receiveMaximum) return;
        const why = `it has not acknowledged ${this.#receiveMaximum} messages, its Receive Maximum`;
        this.#stallTimer = setTimeout(() => this.#fail(why), STALLED_MS);
    }

    /** @param {Packet} packet */
    #validate(packet) {
        const { topic, properties: { contentType, responseTopic, userProperties } = {} } = packet;
        const texts = [topic, contentType, responseTopic, Object.entries(userProperties ?? {})];
        if (FORBIDDEN.test(texts.join()))
            throw new Error('its topic or a property has a control character or a noncharacter');
        if (!topic || topic.split('/').length > LEVELS_MAX)
            throw new Error(`its topic is empty, or has more than ${LEVELS_MAX} levels`);
        if (Buffer.byteLength(topic) > TOPIC_BYTES_MAX)
            throw new Error(`its topic exceeds ${TOPIC_BYTES_MAX} bytes with the prefix`);
        if (responseTopic !== undefined && !/^[^+#]+$/.test(responseTopic))
            throw new Error('its response topic is empty, or has a wildcard');
        const limit = this.limits?.maximumPacketSize;
        if (limit && generate({ ...packet, messageId: 1 }, { protocolVersion: 5 }).length > limit)
            throw new Error(`it exceeds the broker's limit of ${limit} bytes`);
    }
}
