// addresses.js - which address to dial next, and after which pause.
//
// A round tries each address once. The first round begins at once, so that a lost connection costs
// little. Later pauses double with each round. Each is a random time from its upper half, so that
// the clients of a lost node do not all come at once.
import { mistake } from './errors.js';

const PAUSE_FIRST_MS = 200, PAUSE_MAX_MS = 10000;
const MOVING_PAUSE_MAX_MS = 500; // a draining node waits only 5 s for the move
const DESTINATION_MS = 2500; // for the nodes that MOVE names: half of what a node waits

/** The nodes to which MOVE sends a client. In an ordinary search the nearest node wins, so this one
 *  begins with a round in which HELLO repeats the names, and all other nodes refuse.
 *  @typedef {{ nodes: string, isOptional: boolean }} Destination */

/** @template T @param {T[]} list */
function shuffle(list) {
    return list.map(item => ({ item, place: Math.random() }))
        .sort((a, b) => a.place - b.place).map(({ item }) => item);
}

/** Completes an address: without one, or with a path alone, it is that of the page's own server.
 *  @param {string} text */
function complete(text) {
    let url;
    if (/,\s*wss?:/.test(text)) throw mistake('pass several addresses as an array');
    try {
        url = new URL(text, globalThis.location?.href);
    } catch {
        throw mistake(`"${text}" is not an address, such as ws://127.0.0.1:8310/weft`);
    }
    url.protocol = url.protocol.replace(/^http/, 'ws');
    if (!/^wss?:$/.test(url.protocol))
        throw mistake(`"${text}" begins with neither ws:// nor wss://`);
    if (url.pathname === '/') url.pathname = '/weft';
    url.hash = '';
    return url.href;
}

/** Ranks a failure by how much it reveals, in the same order as the other libraries.
 *  @param {string} why as link.js words it */
function rankOf(why) {
    if (/certificate|Unexpected server response/i.test(why)) return 3; // the handshake failed
    if (/ENOTFOUND|EAI_AGAIN/.test(why)) return 1;
    return /^nothing answers|has not answered/.test(why) ? 0 : 2;
}

export class Addresses {
    /** @type {string[]} */ #all;
    /** @type {string[]} */ #round;
    #rounds = 0;
    /** @type {Set<string>} */ #refusing = new Set();
    #pauseMinMs = 0;
    #pauseMaxMs = PAUSE_MAX_MS;
    /** Of the last session. @type {{ url: string, host: string } | undefined} */ #home;
    #isHomeFirst = false;
    /** Of the name that was resolved last. @type {string[]} */ #hosts = [];
    /** @type {Destination | undefined} */ #nextDestination;
    /** Of this round. @type {Destination | undefined} */ destination;
    #destinationEnd = 0;
    #best = { why: '', rank: 0, url: '', round: 0 }; // see failed()
    current = ''; // of the attempt that has just ended

    /** @param {string | string[]} urls @param {boolean} isInOrder begins with the first one */
    constructor(urls, isInOrder) {
        this.#all = [urls].flat().map(complete);
        if (this.#all.length === 0) throw mistake('there is no address to connect to');
        this.#round = isInOrder ? [...this.#all] : shuffle(this.#all);
    }

    /** Whether another node is known. An IPv4 and an IPv6 address may be those of one node. */
    get hasOthers() {
        const v6 = this.#hosts.filter(host => host.includes(':')).length;
        return new Set(this.#all).size > 1 || v6 > 1 || this.#hosts.length - v6 > 1;
    }

    /** Whether there is more than one address to dial. */
    get hasChoice() {
        return this.hasOthers || this.#hosts.length > 1;
    }

    /** Notes that the current address has the session. @param {string} host */
    opened(host) {
        this.#home = { url: this.current, host };
        this.destination = this.#nextDestination = undefined;
    }

    /** Sets where the client goes when it next leaves its node. Returns false, and sets none, if no
     *  node is named or the only address may be a load balancer.
     *  @param {Destination} destination */
    setDestination(destination) {
        this.#nextDestination = destination.nodes && this.hasOthers ? destination : undefined;
        return this.#nextDestination !== undefined;
    }

    /** `nodes` for HELLO. */
    get wantedNodes() {
        return performance.now() < this.#destinationEnd ? this.destination?.nodes : undefined;
    }

    /** How long a destination's round still waits for slow attempts, once it has dialled all
     *  addresses; otherwise undefined. */
    get destinationWaitMs() {
        return this.destination && this.#round.length === 0
            ? this.#destinationEnd - performance.now() : undefined;
    }

    /** Continues with an ordinary search. */
    endDestination() {
        this.restart(true, this.#pauseMaxMs === MOVING_PAUSE_MAX_MS);
    }

    /** Notes a failure at the current address, and returns the most informative one, so that a node
     *  that is down does not hide another's refusal. A failure is valid until its address is tried
     *  in the next round. @param {string} why */
    failed(why) {
        const best = this.#best, url = this.current, rank = rankOf(why), round = this.#rounds;
        if (rank >= best.rank || round > best.round + (url === best.url ? 0 : 1))
            this.#best = { why, rank, url, round };
        return this.#best.why;
    }

    /** Begins anew after a session was open: with its node, unless that is stopping.
     *  @param {boolean} isStopping @param {boolean} [isMoving] it is still connected */
    restart(isStopping, isMoving = false) {
        const home = this.#home?.url ?? this.current;
        const others = shuffle(this.#all.filter(url => url !== home));
        this.#round = isStopping ? [...others, home] : [home, ...others];
        this.#rounds = this.#best.rank = 0;
        this.#isHomeFirst = !isStopping;
        this.#pauseMaxMs = isMoving ? MOVING_PAUSE_MAX_MS : PAUSE_MAX_MS;
        this.destination = isStopping ? this.#nextDestination : undefined;
        this.#nextDestination = undefined;
        this.#destinationEnd = this.destination?.isOptional
            ? Infinity : performance.now() + DESTINATION_MS;
    }

    /** Returns whether this is the first attempt to resume at the session's node, or its lookup.
     *  @param {string} url @param {string} [host] */
    isHome(url, host = this.#home?.host) {
        return this.#isHomeFirst && this.#rounds === 0 && url === this.#home?.url
            && host === this.#home.host;
    }

    /** Orders the IP addresses of a name as a round orders the URLs. @param {string[]} hosts */
    sort(hosts) {
        this.#hosts = hosts;
        if (!this.#home) return hosts;
        const home = hosts.filter(host => host === this.#home?.host);
        const others = shuffle(hosts.filter(host => host !== this.#home?.host));
        return this.#isHomeFirst ? [...home, ...others] : [...others, ...home];
    }

    /** Makes the next pause at least so long. @param {number} ms */
    delay(ms) {
        this.#pauseMinMs = ms;
    }

    /** Tries the current address next. */
    again() {
        this.#round.unshift(this.current);
    }

    /** The current address takes no session from this page. Returns whether that is so of all. */
    refuse() {
        return this.#refusing.add(this.current).size === new Set(this.#all).size;
    }

    /** Returns the next address, and the pause before it in ms. */
    next() {
        let pause = 0;
        if (this.#round.length === 0) {
            this.#round = shuffle(this.#all);
            pause = Math.min(PAUSE_FIRST_MS * 2 ** this.#rounds++, this.#pauseMaxMs);
        }
        pause = Math.max(pause * (0.5 + Math.random() / 2), this.#pauseMinMs);
        this.#pauseMinMs = 0;
        return { url: /** @type {string} */ (this.#round.shift()), pause };
    }
}
