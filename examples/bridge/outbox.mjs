// outbox.mjs - the messages for one connection: their order, their window, and resending.
//
// A broker throttles by refusing a message or by silently discarding it, and can accept the next
// one. Resending only the lost message would overwrite a newer value. The outbox therefore resends
// everything from the first lost message on (go-back-N), and a message counts as forwarded only
// when all earlier ones do.
//
//     streaming --a message is lost--> draining --none is in flight--> probing --> streaming
//
// Probing sends the first message alone, after a pause. If it is lost again, the cause is not the
// rate. It then leaves the queue, so that it does not block the others, and is retried on its own.

/**
 * @typedef {import('mqtt').IPublishPacket & { expiresAt?: number }} Packet
 *     `expiresAt` is a time of performance.now().
 * @typedef {{ packet: Packet, isRetry: boolean, isAnswered: boolean, error?: Error,
 *             resolve: (value?: undefined) => void, reject: (error: Error) => void }} Entry
 * @typedef {object} Transport
 * @property {() => number} window how many messages may be in flight; 0 without a connection
 * @property {(packet: Packet, done: (error?: Error) => void) => () => void} send returns a function
 *     that abandons the message. `done` is called later, never during `send`.
 * @property {() => Promise<void>} [ping] resolves when the broker has read all that was sent.
 *     Without it, the outbox waits for an acknowledgement as long as the connection lasts.
 * @property {(event: 'throttled' | 'retrying', why: string) => void} report
 */

const TEMPORARY = [0x80, 0x91, 0x97]; // PUBACK: unspecified, identifier in use, quota exceeded
const DISCARDED = new Error('the broker did not acknowledge it');
export const EXPIRED = new Error('it has expired');
const RETRY_DELAYS_S = [1, 2, 4, 8, 15, 30, 60];
const PAUSE_MS = 1000; // brokers state their limits per second
const OVERDUE_MS = 1000, GRACE_MS = 2000, GRACE_MAX_MS = 64000;
const BACKLOG_BYTES_MAX = 16 * 1024 * 1024, PACKET_OVERHEAD_BYTES = 256;
const BACKLOG_S_MAX = 10; // at a limited rate, for how long QoS 0 messages may delay others

/** @param {any} error */
const isTemporary = error => error === DISCARDED || TEMPORARY.includes(error?.code);

/** @param {number} ms */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

export class Outbox {
    /** @type {'streaming' | 'draining' | 'probing'} */ #state = 'streaming';
    /** @type {Entry[]} */ #queue = [];
    /** How many entries of the queue have been sent, and how many of those have QoS 1. */
    #sent = { all: 0, reliable: 0 };
    /** With the functions that abandon them. @type {Map<Entry, () => void>} */
    #inFlight = new Map();
    /** For each topic, the newest message and the number of unfinished ones.
     *  @type {Map<string, { packet: Packet, unfinished: number }>} */
    #newest = new Map();
    /** Since when the broker has accepted nothing. @type {number | undefined} */ #failingSince;
    /** The first and the latest refusal for good since the broker accepted a message. One faulty
     *  message and a quiet hour are no outage.
     *  @type {{ first: number, last: number } | undefined} */
    #refusals;
    #acceptedCount = 0;
    #backlogBytes = 0;
    #graceMs = GRACE_MS;
    #expiredGraceMs = 0;
    #isWatching = false;
    #hasTimer = false;
    #undoSlowDown = () => {};
    #pacer;
    #transport;

    /** @param {Transport} transport @param {import('./pacer.mjs').Pacer} pacer */
    constructor(transport, pacer) {
        this.#transport = transport;
        this.#pacer = pacer;
    }

    /** For how many milliseconds the broker has refused or discarded every message. */
    get failingMs() {
        const now = performance.now(), { first = 0, last = 0 } = this.#refusals ?? {};
        return Math.max(last - first, now - (this.#failingSince ?? now));
    }

    /** Returns whether a QoS 0 message is to be dropped. Retained values come in a burst after each
     *  connect, so only the memory limits them. @param {Packet} packet */
    isCongested({ retain }) {
        return this.#backlogBytes > BACKLOG_BYTES_MAX
            || !retain && this.#queue.length - this.#sent.all > this.#pacer.rate * BACKLOG_S_MAX;
    }

    /** Resolves when the broker has the message. Rejects if it refuses it for good, or with
     *  EXPIRED. @param {Packet} packet */
    async publish(packet) {
        const key = `${packet.retain} ${packet.topic}`;
        const bytes = PACKET_OVERHEAD_BYTES + (packet.length ?? 0);
        const newest = this.#newest.get(key) ?? { packet, unfinished: 0 };
        this.#newest.set(key, newest);
        newest.packet = packet;
        newest.unfinished++;
        this.#backlogBytes += bytes;
        try {
            await this.#enqueue(packet, false);
        } catch (error) {
            await this.#retry(packet, newest, error);
        } finally {
            this.#backlogBytes -= bytes;
            if (--newest.unfinished === 0) this.#newest.delete(key);
            if (this.#newest.size === 0) this.#failingSince = undefined;
        }
    }

    /** Doubles the patience, because a message that was given up for lost was only slow. */
    noteLateAcknowledgement() {
        this.#graceMs = Math.max(this.#graceMs, Math.min(2 * this.#expiredGraceMs, GRACE_MAX_MS));
    }

    /** Sends what the window and the rate allow. */
    flush() {
        while (this.#state !== 'draining' && this.#sent.all < this.#queue.length) {
            const entry = this.#queue[this.#sent.all];
            if (performance.now() >= (entry.packet.expiresAt ?? Infinity)) {
                this.#skipExpired(entry);
                continue;
            }
            const window = Math.min(this.#transport.window(),
                this.#state === 'probing' ? 1 : Infinity);
            if (Math.max(this.#inFlight.size, this.#sent.reliable) >= window || this.#hasTimer)
                return;
            const waitMs = this.#pacer.admit();
            if (waitMs > 0) {
                this.#hasTimer = true;
                setTimeout(() => {
                    this.#hasTimer = false;
                    this.flush();
                }, waitMs);
                return;
            }
            this.#send(entry);
        }
    }

    /** @param {Packet} packet @param {boolean} isRetry @returns {Promise<undefined>} */
    #enqueue(packet, isRetry) {
        return new Promise((resolve, reject) => {
            this.#queue.push({ packet, isRetry, isAnswered: false, resolve, reject });
            this.flush();
        });
    }

    /** Retries a message that others have overtaken, and then restores its topic's newest value.
     *  @param {Packet} packet @param {{ packet: Packet }} newest @param {any} error */
    async #retry(packet, newest, error) {
        const acceptedCount = this.#acceptedCount;
        for (let attempt = 0; isTemporary(error); attempt++) {
            // Silence blames the message only if the broker acknowledges others.
            if (attempt >= RETRY_DELAYS_S.length
                && (error !== DISCARDED || this.#acceptedCount > acceptedCount)) break;
            this.#transport.report('retrying', error.message);
            await sleep(1000 * RETRY_DELAYS_S[Math.min(attempt, RETRY_DELAYS_S.length - 1)]);
            try {
                await this.#enqueue(packet, true);
                if (newest.packet !== packet)
                    await this.#enqueue(newest.packet, false).catch(refusal => {
                        if (isTemporary(refusal)) throw refusal;
                    });
                return;
            } catch (refusal) {
                error = refusal;
            }
        }
        throw error;
    }

    /** @param {Entry} entry */
    #send(entry) {
        this.#sent.all++;
        this.#sent.reliable += entry.packet.qos;
        entry.isAnswered = false;
        const abandon = this.#transport.send(entry.packet, error => {
            if (this.#inFlight.get(entry) === abandon) this.#answer(entry, error);
        });
        this.#inFlight.set(entry, abandon);
        if (!this.#isWatching && this.#transport.ping) this.#watch(this.#transport.ping);
    }

    /** @param {Entry} entry */
    #skipExpired(entry) {
        this.#sent.all++;
        this.#sent.reliable += entry.packet.qos;
        if (!entry.isAnswered) entry.error = EXPIRED; // otherwise this would have been a repeat
        entry.isAnswered = true;
        this.#settle();
    }

    /** @param {Entry} entry @param {Error} [error] */
    #answer(entry, error) {
        this.#inFlight.delete(entry);
        entry.error = error;
        entry.isAnswered = !isTemporary(error) || entry.isRetry || this.#state === 'probing';
        if (isTemporary(error)) this.#failingSince ??= performance.now();
        else if (error && 'code' in error) { // the link's own checks give no code
            const last = performance.now();
            this.#refusals = { first: this.#refusals?.first ?? last, last };
        }
        if (!error) this.#pacer.noteAccepted();
        if (!error && entry.packet.qos > 0) {
            this.#acceptedCount++;
            this.#failingSince = this.#refusals = undefined;
        }
        if (this.#state === 'probing') {
            if (isTemporary(error)) this.#undoSlowDown();
            this.#state = 'streaming';
        }
        if (!entry.isAnswered) this.#state = 'draining';
        this.#advance();
    }

    /** Settles the answered messages at the front. */
    #settle() {
        while (this.#sent.all > 0 && this.#queue[0].isAnswered) {
            const { packet, error, resolve, reject } = /** @type {Entry} */ (this.#queue.shift());
            this.#sent.all--;
            this.#sent.reliable -= packet.qos;
            if (error) reject(error);
            else resolve();
        }
    }

    /** Sends further messages, or goes back once the broker is quiet. */
    #advance() {
        this.#settle();
        if (this.#state === 'draining' && this.#inFlight.size === 0) {
            this.#state = 'probing';
            this.#sent = { all: 0, reliable: 0 };
            this.#undoSlowDown = this.#pacer.slowDown();
            this.#pacer.pause(PAUSE_MS);
            this.#transport.report('throttled', `${this.#queue[0].error?.message}`);
        }
        this.flush();
    }

    /** Finds discarded messages. A timeout alone would mistake a slow upload for them, and add to
     *  it. The grace therefore starts only when a ping behind the messages has been answered.
     *  @param {() => Promise<void>} ping */
    async #watch(ping) {
        this.#isWatching = true;
        while (this.#inFlight.size > 0 && this.#transport.window() > 0) {
            const [[oldest, attempt]] = this.#inFlight;
            const isUnanswered = () => this.#inFlight.get(oldest) === attempt;
            await sleep(OVERDUE_MS);
            if (!isUnanswered()) continue;
            const suspects = [...this.#inFlight];
            await ping();
            await sleep(this.#graceMs);
            if (!isUnanswered() || this.#transport.window() === 0) continue;
            this.#expiredGraceMs = this.#graceMs;
            for (const [entry, abandon] of suspects) {
                if (this.#inFlight.get(entry) !== abandon) continue;
                abandon();
                this.#answer(entry, DISCARDED);
            }
        }
        this.#isWatching = false;
    }
}
