// heartbeat.js - decides when to ping a node, and when to give up on it.
//
// A connection that is silent for its idle time gets a PING, and is lost if nothing arrives for
// half as long again. Only an unanswered PING counts, because browsers throttle the timers of
// hidden pages. A WebSocket shows no bytes of an unfinished message, so a slow transfer is silent
// too. Nodes therefore announce large frames and report upload progress.

// The short idle time leaves a hung node in time to keep the session. The long one costs phones no
// battery, because the node pings first, after 25 s.
const SHORT_IDLE_MS = 5000, LONG_IDLE_MS = 30000;
// After such a pause between two ticks this program stood still, and may not have read the answer.
const ASLEEP_MS = 4000;
const LARGE_BYTES = 16 * 1024; // as in the node
const BYTES_PER_IDLE_MS = 12; // with the PING's time, an announced frame may arrive at 64 kbit/s
const RECENT_MS = 300000;
const ANNOUNCED_S_MAX = 65535; // as HELLO's ping_interval_s

export const isService = !!(/** @type {any} */ (globalThis).process?.versions?.node);

/** Chooses the idle time for the connections of one session. */
export class IdlePolicy {
    fixedMs = 0; // the option `silence`; 0: this class chooses
    /** When the last four timeouts occurred. @type {number[]} */ #times = [];
    #hasOthers;
    #limitMs;

    /** @param {() => boolean} hasOthers whether another node is known
     *  @param {() => number} limitMs finite if a write has to be retried soon */
    constructor(hasOthers, limitMs) {
        this.#hasOthers = hasOthers;
        this.#limitMs = limitMs;
    }

    /** Lengthens the idle time, because the cause may have been a slow link. With progress reports
     *  that is unlikely, so only repeated timeouts count, and only for a while. */
    noteTimeout() {
        this.#times = [Date.now(), ...this.#times].slice(0, 4);
    }

    /** The idle time that the client announces for its will, in seconds. A page can be hidden. */
    get announcedS() {
        if (this.fixedMs) return Math.min(Math.ceil(this.fixedMs / 1000), ANNOUNCED_S_MAX);
        return (isService && this.#hasOthers() ? SHORT_IDLE_MS : LONG_IDLE_MS) / 1000;
    }

    /** @param {boolean} isUploading a proxy that buffers whole messages would hide its progress */
    idleMs(isUploading) {
        if (this.fixedMs) return this.fixedMs;
        const isVisible = globalThis.document?.visibilityState === 'visible';
        const isShort = isService || (isVisible && !isUploading);
        const recent = this.#times.filter(at => Date.now() - at < RECENT_MS).length;
        const doublings = Math.max(recent - 1, 0);
        const ms = isShort && this.#hasOthers() ? SHORT_IDLE_MS * 2 ** doublings : Infinity;
        return Math.min(ms, LONG_IDLE_MS, Math.max(SHORT_IDLE_MS, this.#limitMs()));
    }
}

/** The state of one connection. */
export class Heartbeat {
    receivedAt = Date.now();
    #sentAt = Date.now();
    #tickedAt = Date.now();
    #pingedAt = 0; // 0: something has arrived since
    #announcedBytes = 0; // of the frame that is arriving
    #bytesRead = 0;
    // Large frames, counted from 1. A PING carries the count, so its PONG confirms them.
    #uploads = { sent: 1, pinged: 1, confirmed: 1 };
    #policy;
    #sendPing;

    /** @param {IdlePolicy} policy @param {(correlation: number) => void} sendPing */
    constructor(policy, sendPing) {
        this.#policy = policy;
        this.#sendPing = sendPing;
    }

    /** @param {number} bytes of a frame */
    noteSent(bytes) {
        this.#sentAt = this.#tickedAt;
        if (bytes >= LARGE_BYTES && !isService) this.#uploads.sent++;
    }

    /** @param {import('./codec.js').Incoming[]} messages of a frame */
    noteReceived(messages) {
        this.receivedAt = Date.now();
        this.#pingedAt = this.#announcedBytes = 0;
        for (const { kind, correlation, fields } of messages)
            if (kind === 'PONG' && correlation) this.#uploads.confirmed = Number(correlation);
            else if (kind === 'PONG') this.#announcedBytes = fields.next_bytes ?? 0;
    }

    /** Sends a PING if one is due. Returns false if the node has timed out. Call it every second.
     *  @param {number} [bytesRead] from the TCP connection, where the platform shows that */
    tick(bytesRead) {
        const now = Date.now(), tickedAt = this.#tickedAt;
        const { sent, pinged, confirmed } = this.#uploads;
        const isDownloading = this.#announcedBytes > 0;
        let idleMs = this.#policy.idleMs(confirmed < sent);
        this.#tickedAt = now;
        if (isDownloading && !bytesRead) {
            idleMs = Math.max(idleMs, LONG_IDLE_MS, this.#announcedBytes / BYTES_PER_IDLE_MS);
        } else if (isDownloading && bytesRead !== this.#bytesRead) {
            this.receivedAt = now;
            this.#pingedAt = 0;
        }
        this.#bytesRead = bytesRead ?? 0;
        if (now - this.receivedAt <= idleMs) {
            this.#pingedAt = 0; // the idle time may have grown
        } else if (this.#pingedAt === 0 || now - tickedAt > ASLEEP_MS) {
            this.#pingedAt = now;
            this.#ping();
            return true;
        }
        // The node's own PING waits behind a download, and it disconnects a silent client.
        if (pinged < sent || (isDownloading && now - this.#sentAt > LONG_IDLE_MS)) this.#ping();
        // After a long task, the next tick can run before the event of a PONG that has arrived.
        return this.#pingedAt === 0 || this.#pingedAt === tickedAt
            || now - this.#pingedAt <= idleMs / 2;
    }

    #ping() {
        this.#sendPing(this.#uploads.pinged = this.#uploads.sent);
    }
}
