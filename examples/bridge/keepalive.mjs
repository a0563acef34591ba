// keepalive.mjs - tells a slow connection from a dead one.
//
// MQTT.js ends a connection that brings no acknowledgement for 1.5 keepalives. On a slow link, a
// large message delays the ping behind it for longer, and would be sent again forever. Here, any
// received byte is a sign of life, and the deadline grows with the bytes that the broker must read
// before it can answer.

export const KEEPALIVE_S = 15;
const KEEPALIVE_MAX_S = 1000; // cloud brokers allow a little more
const SILENT_INTERVALS = 1.4; // just below the 1.5 at which MQTT.js first asks
const SLOWEST_BYTES_PER_S = 4000;

export class Keepalive {
    /** Positions in the stream of published bytes: its end, and how far the broker has read. */
    #written = 0;
    #read = 0;
    /** Where the unacknowledged messages end. @type {Set<number>} */ #messages = new Set();
    /** @type {{ position: number, resolve?: () => void }[]} */ #pings = [];
    #heardAt = 0;
    #client;

    /** @param {import('mqtt').MqttClient} client */
    constructor(client) {
        this.#client = client;
        client.stream.on('data', () => this.#heardAt = performance.now());
        client.on('packetsend', ({ cmd }) => {
            if (cmd === 'pingreq') this.#pings.push({ position: this.#written });
        });
        client.on('packetreceive', ({ cmd }) => {
            const ping = cmd === 'pingresp' ? this.#pings.shift() : undefined;
            this.#read = Math.max(this.#read, ping?.position ?? 0);
            ping?.resolve?.();
        });
        // However long the broker has been asked to wait, a dead connection is to be noticed soon.
        const intervalS = () => Math.min(client.keepalive, KEEPALIVE_S);
        client.on('connect', () => client.keepaliveManager?.setKeepalive(intervalS()));
        const giveUp = client.onKeepaliveTimeout.bind(client); // is called twice per keepalive
        client.onKeepaliveTimeout = () => {
            const silenceS = (performance.now() - this.#heardAt) / 1000;
            if (silenceS > SILENT_INTERVALS * intervalS() + this.#uploadS) giveUp();
            else client.sendPing(); // during a long download, the broker needs a sign of life too
        };
    }

    /** How long the upload can take that precedes the broker's next answer. */
    get #uploadS() {
        const [message = Infinity] = this.#messages;
        const next = Math.min(message, this.#pings[0]?.position ?? this.#written);
        return Math.max(0, next - this.#read) / SLOWEST_BYTES_PER_S;
    }

    /** The keepalive for the next connection. A broker that counts only whole packets ends a
     *  connection during a long upload, so the next attempt asks it for enough time. */
    get neededS() {
        return Math.min(KEEPALIVE_S + Math.floor(this.#uploadS), KEEPALIVE_MAX_S);
    }

    /** Records a message. Returns a function to call with whether the broker has answered it.
     *  @param {number} bytes */
    noteSent(bytes) {
        const position = this.#written += bytes;
        this.#messages.add(position);
        return (/** @type {boolean} */ isAnswered) => {
            this.#messages.delete(position);
            if (isAnswered) this.#read = Math.max(this.#read, position);
        };
    }

    /** Resolves when the broker has read all that was sent. @returns {Promise<void>} */
    ping() {
        return new Promise(resolve => {
            this.#client.sendPing();
            if (this.#pings.length > 0) this.#pings[this.#pings.length - 1].resolve = resolve;
        });
    }
}
