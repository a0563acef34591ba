// link.js - one WebSocket to a node, from dialling to its end. Tells its end once.
import { decodeFrame, encodeMessage, ENVELOPE, join, Reader, sizeOf } from './codec.js';
import { Heartbeat } from './heartbeat.js';
import { streamOf } from './resolver.js';

const TICK_MS = 1000;
// After close() the node gets what waits, and answers. Without any progress for so long it hangs.
const CLOSE_MS = 2000;
const UPLOAD_MS = 90000; // a node gives one frame no longer either
const PAGE_REFUSED = 4403; // the close code; the reason names the node's setting
const ABNORMAL = 1006; // the close code if no close frame has arrived
const DIAL_MS = 10000, WELCOME_MS = 35000; // an authentication may take 30 s

/**
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./codec.js').Outgoing} Outgoing
 * @typedef {import('./socket.js').NodeSocket} NodeSocket
 * @typedef {{ opened?: () => void, received: (message: Incoming) => void,
 *             lost: (why: string, how?: 'refused' | 'silent') => void }} LinkOwner refused: the
 *     node takes no session from this page; silent: it hangs
 */

export class Link {
    /** @type {WebSocket & Partial<Pick<NodeSocket, 'sendParts' | 'freeChunks'>>} */ #socket;
    /** Who hears of it; may change. @type {LinkOwner} */ owner;
    /** @type {ReturnType<typeof setInterval>} */ #timer;
    /** The connection is over, on the node's side, too. Resolves with whether the node has sent a
     *  close frame. @type {Promise<boolean>} */ ended;
    /** @type {(isClean: boolean) => void} */ #end = () => {};
    readAt = 0; // when the current frame was read, by performance.now()
    #url;
    #isOver = false;
    #isWelcome = false;
    #heartbeat;

    /** @param {WebSocket} socket still connecting @param {string} url @param {LinkOwner} owner
     *  @param {import('./heartbeat.js').IdlePolicy} policy */
    constructor(socket, url, owner, policy) {
        this.#url = url;
        this.#heartbeat = new Heartbeat(policy,
            correlation => this.say({ kind: 'PING', correlation }));
        this.owner = owner;
        this.ended = new Promise(resolve => {
            this.#end = resolve;
        });
        this.#socket = socket;
        this.#socket.binaryType = 'arraybuffer';
        this.#socket.onopen = () => {
            this.#heartbeat.receivedAt = Date.now();
            if (!this.#isOver) owner.opened?.();
        };
        this.#socket.onmessage = event => this.#receive(event.data);
        this.#socket.onerror = event => {
            const { message } = /** @type {ErrorEvent} */ (event); // of `ws`; browsers tell nothing
            this.#lose(`nothing answers at ${url}, or it refuses this program or page`
                + (message ? `: ${message}` : ''));
        };
        this.#socket.onclose = event => {
            this.#end(event.code !== ABNORMAL);
            this.#lose(`${url} closed the connection${event.reason ? `: ${event.reason}` : ''}`,
                event.code === PAGE_REFUSED ? 'refused' : undefined);
        };
        this.#timer = setInterval(() => this.#tick(), TICK_MS);
    }

    /** Returns a function that reports whether an upload has advanced since its last call. The
     *  kernel takes many bytes at once, so only the node's progress reports show the rest. */
    watchUpload() {
        const until = Date.now() + UPLOAD_MS;
        const read = () => ({
            unsent: this.#socket.bufferedAmount ?? 0, // React Native has none
            input: streamOf(this.#socket)?.bytesRead ?? this.#heartbeat.receivedAt,
        });
        let last = read();
        return () => {
            const before = last;
            last = read();
            return last.unsent < before.unsent || (last.input > before.input && Date.now() < until);
        };
    }

    /** Sends messages that belong to the connection, not to the session.
     *  @param {...Outgoing} messages */
    say(...messages) {
        this.write([ENVELOPE, ...messages.map(encodeMessage)]);
    }

    /** @param {Uint8Array[]} parts of a frame */
    write(parts) {
        const socket = this.#socket;
        this.#heartbeat.noteSent(sizeOf(parts));
        if (socket.readyState !== 1) return;
        if (socket.sendParts) socket.sendParts(parts);
        else socket.send(join(parts));
    }

    /** Ends the connection without a word to its owner. */
    close() {
        if (this.#isOver) return;
        this.#isOver = true;
        clearInterval(this.#timer);
        this.#socket.close();
        this.#cutLater();
    }

    /** Cuts the connection off unless the node takes what waits. Without that, `ws` would keep a
     *  program alive for 30 s, and Node's own WebSocket forever. */
    #cutLater(hasAdvanced = this.watchUpload()) {
        const timer = setTimeout(() => {
            if (hasAdvanced()) return this.#cutLater(hasAdvanced);
            /** @type {any} */ (this.#socket).terminate?.();
            streamOf(this.#socket)?.destroy?.();
            this.#end(false);
        }, CLOSE_MS);
        this.ended.then(() => clearTimeout(timer));
    }

    /** @param {string} why @param {'refused' | 'silent'} [how] */
    #lose(why, how) {
        if (this.#isOver) return;
        this.close();
        this.owner.lost(why, how);
    }

    /** @param {ArrayBuffer | Reader} data socket.js passes a Reader */
    #receive(data) {
        this.#isWelcome = true;
        this.readAt = performance.now();
        let messages;
        try {
            messages = decodeFrame(data instanceof Reader ? data : new Uint8Array(data));
        } catch (error) {
            return this.#lose(`${this.#url} sent a malformed frame: `
                + /** @type {Error} */ (error).message);
        }
        this.#heartbeat.noteReceived(messages);
        this.#socket.freeChunks?.(messages);
        for (const message of messages) {
            if (this.#isOver) return;
            const { kind, correlation } = message;
            try {
                if (kind === 'PING') this.say({ kind: 'PONG', correlation });
                else if (kind !== 'PONG') this.owner.received(message);
            } catch (error) { // no program could catch it, and the rest of the frame would be lost
                console.error(`weft: a ${kind} of ${this.#url} could not be processed:`, error);
            }
        }
    }

    #tick() {
        const quiet = Date.now() - this.#heartbeat.receivedAt;
        if (!this.#isWelcome) {
            const limit = this.#socket.readyState === 0 ? DIAL_MS : WELCOME_MS;
            if (quiet > limit) this.#lose(`${this.#url} has not answered for ${limit / 1000} s`);
        } else if (!this.#heartbeat.tick(streamOf(this.#socket)?.bytesRead)) {
            this.#lose(`${this.#url} has been silent for ${Math.round(quiet / 1000)} s`, 'silent');
        }
    }
}
