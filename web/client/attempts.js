// attempts.js - the search for a node: overlapping connection attempts, as in Happy Eyeballs
// (RFC 8305).
//
// The next address is dialled when the last one has failed or is slow, so a silent address does not
// delay a live one. HELLO is sent on one connection at a time, because each would open or move a
// session. The other attempts continue meanwhile, in case that node refuses.
import { Link } from './link.js';
import { openSocket, resolve } from './resolver.js';

const DELAY_MS = 250; // until the next address is dialled too; RFC 8305 recommends it
// Only the session's node resumes it without loss, so it gets time to repeat a lost SYN.
const HOME_DELAY_MS = 1250;

/**
 * @typedef {{ Socket: typeof WebSocket, hello: () => import('./codec.js').Outgoing }} Prepared
 * @typedef {{ url: string, prepared?: Prepared, host?: string, link?: Link, isUp?: boolean }}
 *     Attempt without a host, it prepares and resolves the URL
 * @typedef {object} AttemptsOwner
 * @property {() => Promise<Prepared>} prepare gets the credentials before a URL is dialled, because
 *     a node waits only 5 s for HELLO. If it rejects with NOT_READY, the next URL follows.
 * @property {import('./heartbeat.js').IdlePolicy} idlePolicy
 * @property {(link: Link, answer: import('./codec.js').Incoming) => void} answered the search
 *     continues unless this calls end()
 * @property {(why: string, how?: 'refused' | 'silent', cause?: unknown) => void} failed
 * @property {(error: any) => void} broke no attempt can succeed, because an option is wrong
 * @property {() => void} declined an optional move has reached none of its nodes
 */

export class Attempts {
    /** @type {Set<Attempt>} */ #pending = new Set();
    /** Resolved addresses that have not been dialled. @type {Attempt[]} */ #queue = [];
    /** @type {Attempt | undefined} */ #newest; // it delays the next one
    /** @type {Attempt | undefined} */ #greeting;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #delay;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #backoff;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #destinationTimer;
    #isOver = false;
    #addresses;
    #owner;
    #node;

    /** @param {import('./addresses.js').Addresses} addresses @param {AttemptsOwner} owner
     *  @param {string} [node] that the first attempt asks for; proxies may route by it */
    constructor(addresses, owner, node = '') {
        this.#addresses = addresses;
        this.#owner = owner;
        this.#node = node;
        this.#advance();
    }

    /** Ends the search and closes its connections. @param {Link} [kept] has the session */
    end(kept) {
        this.#isOver = true;
        clearTimeout(this.#delay);
        clearTimeout(this.#backoff);
        clearTimeout(this.#destinationTimer);
        for (const { link, host = '' } of this.#pending) {
            if (kept && link === kept) this.#addresses.opened(host);
            else link?.close();
        }
        this.#pending.clear();
    }

    /** Ends the pause before the next attempt, and lets the later ones begin short again. */
    skipBackoff() {
        clearTimeout(this.#backoff);
        this.#backoff = undefined;
        this.#addresses.restart(true);
        this.#advance();
    }

    /** Sends HELLO on a connection that is up, or else starts the next attempt if it is due. */
    #advance() {
        if (this.#isOver || this.#greeting) return;
        this.#greeting = [...this.#pending].find(({ isUp }) => isUp);
        if (this.#greeting?.prepared) {
            this.#greeting.link?.say(this.#greeting.prepared.hello());
            return;
        }
        if (this.#newest) return;
        const attempt = this.#queue.shift();
        if (attempt) {
            this.#start(attempt);
        } else if (this.#backoff === undefined && this.#mayTakeNext()) {
            const { url, pause } = this.#addresses.next();
            this.#backoff = setTimeout(() => {
                this.#backoff = undefined;
                this.#queue.push({ url });
                this.#advance();
            }, pause);
        }
    }

    /** Returns whether the next address is due. After the last one of a destination's round, this
     *  first waits for slow attempts, and then ends that round. */
    #mayTakeNext() {
        const waitMs = this.#addresses.destinationWaitMs;
        if (waitMs === undefined) return true;
        clearTimeout(this.#destinationTimer);
        if (this.#pending.size > 0 && waitMs > 0) {
            if (waitMs < Infinity)
                this.#destinationTimer = setTimeout(() => this.#advance(), waitMs);
            return false;
        }
        if (this.#addresses.destination?.isOptional) this.#owner.declined();
        else this.#addresses.endDestination();
        return !this.#isOver;
    }

    /** @param {Attempt} attempt */
    #start(attempt) {
        for (const { url, host } of this.#pending)
            if (url === attempt.url && host === attempt.host) return this.#advance();
        this.#pending.add(this.#newest = attempt);
        const { prepared } = attempt;
        return void (prepared ? this.#dial(attempt, prepared) : this.#resolve(attempt))
            .catch(error => {
                if (this.#isOver) return;
                if (error?.code === 'NOT_READY')
                    this.#fail(attempt, error.message, undefined, error.cause);
                else this.#owner.broke(error);
            });
    }

    /** Lets the next attempt begin if this one is slow. @param {Attempt} attempt */
    #overlap({ url, host }) {
        if (!this.#addresses.hasChoice) return;
        this.#delay = setTimeout(() => {
            this.#newest = undefined;
            this.#advance();
        }, this.#addresses.isHome(url, host) ? HOME_DELAY_MS : DELAY_MS);
    }

    /** @param {Attempt} attempt */
    async #resolve(attempt) {
        const { url } = attempt, prepared = await this.#owner.prepare();
        if (this.#isOver) return;
        this.#overlap(attempt);
        const hosts = this.#addresses.sort(await resolve(prepared.Socket, url));
        this.#queue.unshift(...hosts.map(host => ({ url, host, prepared })));
        this.#remove(attempt);
    }

    /** @param {Attempt} attempt @param {Prepared} prepared */
    async #dial(attempt, { Socket }) {
        const url = new URL(attempt.url);
        if (this.#node) url.searchParams.set('node', this.#node);
        this.#node = '';
        const link = new Link(openSocket(Socket, url.href, attempt.host ?? ''), url.href, {
            opened: () => {
                attempt.isUp = true;
                this.#advance();
            },
            received: answer => {
                if (attempt !== this.#greeting) return;
                this.#addresses.current = attempt.url;
                this.#owner.answered(link, answer);
                this.#remove(attempt);
            },
            lost: (why, how) => this.#fail(attempt, why, how),
        }, this.#owner.idlePolicy);
        attempt.link = link;
        this.#overlap(attempt);
    }

    /** @param {Attempt} attempt @param {string} why @param {'refused' | 'silent'} [how]
     *  @param {unknown} [cause] */
    #fail(attempt, why, how, cause) {
        this.#addresses.current = attempt.url;
        this.#owner.failed(why, how, cause);
        this.#remove(attempt);
    }

    /** @param {Attempt} attempt */
    #remove(attempt) {
        if (!this.#pending.delete(attempt)) return;
        attempt.link?.close();
        if (attempt === this.#greeting) this.#greeting = undefined;
        if (attempt === this.#newest) {
            this.#newest = undefined;
            clearTimeout(this.#delay);
        }
        this.#advance();
    }
}
