// presence.js - shares one session's place in a room among several components.
//
// A session is in a room once, with one value. It stays while any component holds a claim, and
// others see the data of the newest claim. One update is in flight at a time and later ones are
// coalesced, so the data may change faster than the node's rate limit allows.
import { pause } from './durations.js';

// A node allows one change a second after a burst. The jitter lets several rooms take turns.
const RETRY_MS = 500, RETRY_JITTER_MS = 500;

/**
 * @typedef {import('./weft.js').Client} Client
 * @typedef {import('./weft.js').WeftError} WeftError
 * @typedef {{ data: any, json: string, fail: (error: unknown) => void,
 *             entered?: () => void }} Claim
 */

/** By client, then by room. @type {WeakMap<Client, Map<string, Presence>>} */
const presences = new WeakMap();

/** Returns whether the same update can succeed later. LIMIT_REACHED is also the code for oversized
 *  data and too many rooms; only the text identifies the limit on changes.
 *  @param {WeftError} error */
function isTransient({ code, message, retryAfter }) {
    if (code !== 'LIMIT_REACHED') return code === 'TIMEOUT';
    return retryAfter !== undefined || /once a second/.test(message);
}

class Presence {
    /** The newest last. @type {Set<Claim>} */ #claims = new Set();
    /** The data that the node has, as JSON. @type {string | undefined} */ #accepted;
    #isSending = false;
    #room;
    #close;

    /** @param {Client} client @param {import('./weft.js').Room} room @param {() => void} closed */
    constructor(client, room, closed) {
        // After an eviction, entering again either succeeds or yields the node's reason.
        const off = client.on('ended', ({ what, path }) => {
            if (what !== 'room' || path !== room.path) return;
            this.#accepted = undefined;
            void this.#send();
        });
        this.#room = room;
        this.#close = () => {
            this.#close = () => {};
            off();
            closed();
            void room.leave();
        };
    }

    /** @param {Claim} claim */
    add(claim) {
        this.#claims.add(claim);
        this.#changed();
    }

    /** @param {Claim} claim */
    remove(claim) {
        if (this.#claims.delete(claim)) this.#changed();
    }

    /** Defers the work, so that replacing a claim in one React commit does not leave the room. */
    #changed() {
        queueMicrotask(() => this.#claims.size > 0 ? void this.#send() : this.#close());
    }

    /** Sends the newest claim's data until the node has it. */
    async #send() {
        if (this.#isSending) return;
        this.#isSending = true;
        for (let claim; (claim = [...this.#claims].at(-1)) && claim.json !== this.#accepted;) {
            this.#accepted = claim.json;
            try {
                await this.#room.enter(claim.data);
            } catch (error) {
                this.#accepted = undefined;
                await this.#failed(claim, /** @type {WeftError} */ (error));
            }
        }
        this.#isSending = false;
        for (const claim of this.#claims) claim.entered?.();
    }

    /** Waits until a retry is due, or ends the claim. @param {Claim} claim
     *  @param {WeftError} error */
    async #failed(claim, error) {
        if (isTransient(error)) {
            await pause(error.retryAfter ?? RETRY_MS + Math.random() * RETRY_JITTER_MS);
        } else {
            this.remove(claim);
            claim.fail(error);
        }
    }
}

/** Keeps the session in a room until the signal is aborted. Calls `fail` if the node refuses.
 *  @param {Client} client @param {string} path @param {any} data
 *  @param {Claim['fail']} fail @param {AbortSignal} signal
 *  @param {Claim['entered']} [entered] called whenever the node has accepted the latest data */
export function claimPresence(client, path, data, fail, signal, entered) {
    const room = client.room(path), rooms = presences.get(client) ?? new Map();
    const claim = { data, json: JSON.stringify(data), fail, entered };
    const presence = rooms.get(room.path)
        ?? new Presence(client, room, () => rooms.delete(room.path));
    presences.set(client, rooms.set(room.path, presence));
    presence.add(claim);
    signal.addEventListener('abort', () => presence.remove(claim));
}
