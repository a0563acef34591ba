// link.mjs - one MQTT connection, with deferred acknowledgements and flow control.
//
// A link never reconnects, because an acknowledgement is valid only on the connection that
// delivered its message. Calls on a link that has ended may never settle.
import { createRequire } from 'node:module';
import mqtt from 'mqtt';
import { generate } from 'mqtt-packet';
import { Quarantine } from './quarantine.mjs';

/**
 * @typedef {import('mqtt').IPublishPacket} Packet
 * @typedef {(packet: Packet) => Promise<void> | void} Receiver
 */

const WINDOW = 1024; // messages in flight, which allows 20,000 per second over a 50 ms round trip
const WINDOW_V3 = 100; // MQTT 3.1.1 cannot announce a limit
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024, PACKET_OVERHEAD_BYTES = 256;
const KEEPALIVE_S = 15, CONNECT_MS = 10000;
const DEFERRED = new Error('the acknowledgement is deferred');
// mosquitto disconnects a client that sends these, which would interrupt all other messages.
const FORBIDDEN = /[\p{Cc}\p{Noncharacter_Code_Point}]/u, LEVELS_MAX = 200;
const TOPIC_BYTES_MAX = 65535;

// mosquitto 2.0 refuses a payload above message_size_limit with the code 0x95, which MQTT does not
// define for PUBACK. The parser of MQTT.js would end the connection, so let it accept any refusal.
const requireInMqtt = createRequire(createRequire(import.meta.url).resolve('mqtt'));
const { MQTT5_PUBACK_PUBREC_CODES: pubackCodes } = requireInMqtt('mqtt-packet/constants.js');
for (let code = 0x80; code <= 0xff; code++) pubackCodes[code] ??= 'Refused';

/** By broker, shared by the links of its persistent session. @type {Map<object, Quarantine>} */
const quarantines = new Map();

export class Link {
    /** @type {import('mqtt').IConnackPacket['properties']} */ #limits;
    /** Sends that wait for the connection or its window. @type {(() => void)[]} */ #queue = [];
    /** The message that is in flight alone. @type {Packet | undefined} */ #probe;
    #quarantine = new Quarantine();
    #backlogBytes = 0;
    #window = 0;
    #inFlight = 0;
    #client;
    #url;

    /** Connects to the broker's next URL. A message is acknowledged when `receive` completes.
     *  @param {import('./config.mjs').Broker} broker @param {import('mqtt').IClientOptions} options
     *  @param {AbortController} term ends the link, and is aborted if the link fails
     *  @param {Receiver} receive */
    constructor(broker, options, term, receive) {
        const { label, urls, options: login } = broker;
        term.signal.throwIfAborted();
        if (options.clean === false) {
            this.#quarantine = quarantines.get(broker) ?? this.#quarantine;
            quarantines.set(broker, this.#quarantine);
        }
        urls.push(this.#url = /** @type {string} */ (urls.shift()));
        const client = this.#client = mqtt.connect(this.#url, {
            ...login, ...options, properties: { ...options.properties, receiveMaximum: WINDOW },
            keepalive: KEEPALIVE_S, connectTimeout: CONNECT_MS, reconnectPeriod: 0,
            resubscribe: false,
        });
        /** @type {import('net').Socket} */ (client.stream).setNoDelay?.(true);
        const fail = (/** @type {unknown} */ why) =>
            term.abort(new Error(`${label} broker ${this.#url}: ${why}`));
        term.signal.addEventListener('abort', () => {
            this.#window = 0;
            client.end(true);
        });
        client.on('error', error => fail(error.message || Reflect.get(error, 'code')));
        client.on('disconnect', ({ reasonCode = 0 }) => {
            if (term.signal.aborted) return;
            this.#quarantine.noteDisconnect(reasonCode, this.#probe);
            fail(`DISCONNECT with the code ${reasonCode}`);
        });
        client.on('close', () => fail('the connection was closed'));
        // MQTT.js reads no further packet until `done`, which would allow one message per round
        // trip. Passing an error makes it continue without sending PUBACK.
        client.handleMessage = (packet, done) => {
            const { qos, messageId } = packet;
            Promise.resolve(receive(packet)).then(() => {
                if (qos === 1 && !term.signal.aborted)
                    client.stream.write(generate({ cmd: 'puback', messageId }));
            }, error => term.abort(error));
            done(qos === 1 ? DEFERRED : undefined);
        };
        /** Resolves with whether the broker had the session. @type {Promise<boolean>} */
        this.opened = new Promise(resolve => client.once('connect', connack => {
            this.#limits = connack.properties;
            this.#window = this.#limits?.receiveMaximum
                ?? (login.protocolVersion === 5 ? WINDOW : WINDOW_V3);
            this.#sendQueued();
            resolve(connack.sessionPresent);
        }));
    }

    get isCongested() {
        return this.#backlogBytes > BACKLOG_BYTES_MAX;
    }

    /** @param {{ filter: string }[]} rules @param {boolean} wantsRetained the current values */
    async subscribe(rules, wantsRetained) {
        await this.opened;
        for (const { filter } of rules)
            await this.#client.subscribeAsync(filter,
                { qos: 1, rap: true, rh: wantsRetained ? 0 : 2 }).catch(error => {
                throw new Error(`${this.#url} refused "${filter}": ${error.message}`);
            });
    }

    /** Publishes in the order of the calls. Rejects if the broker refuses the message, or would.
     *  @param {Packet} packet */
    async publish(packet) {
        const { topic, payload, properties } = packet;
        const bytes = PACKET_OVERHEAD_BYTES + (packet.length ?? 0);
        this.#backlogBytes += bytes;
        await new Promise(resolve => {
            this.#queue.push(() => resolve(undefined));
            this.#sendQueued();
        });
        try {
            this.#validate(packet);
            this.#quarantine.check(packet);
            if (this.#quarantine.probesLeft > 0) this.#probe = packet;
            const qos = this.#probe ? 1 : packet.qos; // only PUBACK shows that a probe has passed
            const retain = packet.retain && this.#limits?.retainAvailable !== false;
            await this.#client.publishAsync(topic, payload, { qos, retain, properties });
        } finally {
            this.#backlogBytes -= bytes;
            if (this.#probe && this.#window > 0) this.#quarantine.probesLeft--;
            this.#probe = undefined;
            this.#inFlight--;
            this.#sendQueued();
        }
    }

    #sendQueued() {
        const limit = this.#quarantine.probesLeft > 0 ? Math.min(this.#window, 1) : this.#window;
        for (; this.#inFlight < limit && this.#queue.length > 0; this.#inFlight++)
            this.#queue.shift()?.();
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
        const limit = this.#limits?.maximumPacketSize;
        if (limit && generate({ ...packet, messageId: 1 }, { protocolVersion: 5 }).length > limit)
            throw new Error(`it exceeds the broker's limit of ${limit} bytes`);
    }
}
