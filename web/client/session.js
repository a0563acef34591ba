// session.js - keeps one session open: says HELLO, resumes after a lost connection, goes to another
// node.
//
//     connecting -> open <-> disconnected          any -> closed: refused, ended by a node, close()
//
// (S1) Messages belong to the session, and arrive once. Only those of Link.say belong to the
//      connection.
// (S2) WELCOME with another epoch means that another node takes the session over. It does so only
//      if a frame comes soon. So a GRANT leaves before any callback runs.
// (S3) After MOVE the session goes to another node while its connection still works. That one, now
//      `former`, ends what it began.
// (S4) A named session has no token. Each connection logs in by name, and continues the session
//      only if that is durable. `replaced` is final, so two clients never take turns.
import { Addresses } from './addresses.js';
import { Attempts } from './attempts.js';
import { Backlog } from './backlog.js';
import { encodeMessage, writeGroups } from './codec.js';
import { Connection } from './connection.js';
import { INBOX_WINDOW, readWindow } from './credit.js';
import { milliseconds, waitWhile } from './durations.js';
import { errorName, mistake, ProgramError, WeftError } from './errors.js';
import { Flusher } from './flusher.js';
import { IdlePolicy, isService } from './heartbeat.js';
import { hint } from './hints.js';
import { namedFields } from './named.js';
import { entriesOf } from './properties.js';
import { REASONS } from './wire.js';

const CREDENTIALS_MS = 10000; // a function that gets them may hang behind a dead network
// A closing client waits so long for the node's GOODBYE, and then to reach another node, which may
// wait 3 s for the session's record.
const GOODBYE_MS = 2000, LEAVE_MS = 5000;
const RECONNECT_MS = 60000, RECONNECT_MAX_MS = 2 ** 32 - 1;
// The duration of a quorum search, and the minimum interval between two. It covers three nodes that
// each wait 3 s for the session's record.
const QUORUM_SEARCH_MS = 10000;
// Its received_seq. Any address may lead to the session's own node, which would replace the working
// connection. Nodes refuse to resume from this position.
const QUORUM_SEARCH_SEQ = 0xffffffffffffffffn;
// Another node, or this one later, may accept the client.
const TRANSIENT = new Set(['NOT_READY', 'LIMIT_REACHED', 'OVERLOADED', 'CLUSTER_ROUTING',
    'CLUSTER_REPARTITION', 'INTERNAL', 'LEAVING', 'MOVED']);
// With these reasons, the former node ends a move in order.
const ORDERLY = new Set(['moved', 'closed_by_client']);
// Pauses before a denied reconnect is retried. After a sleep, login libraries return the expired
// token until they have refreshed it. Retries are few, so that a revoked user is logged out soon
// and does not use up auth.failures_per_address.
const DENIED_PAUSES_MS = [1000, 3000, 9000];
// Only these calls fail if the outbox is full. Replies, cancellations and registrations must get
// through. Credit limits the replies, because a GRANT leaves only after those before it.
/** @type {Set<unknown>} */
const LIMITED = new Set(['REQUEST', 'COMMAND', 'SET', 'REMOVE', 'FETCH', 'KEEP', 'EMIT']);
// These do not wait in the backlog. The first three add their jobs to it.
/** @type {Set<unknown>} */
const URGENT = new Set(['REQUEST', 'REQUESTS', 'AUTHENTICATE', 'CANCEL', 'STREAM_ACK', 'RENEW']);

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./codec.js').Outgoing} Outgoing
 * @typedef {import('./link.js').Link} Link
 * @typedef {import('./outbox.js').Held} Held
 * @typedef {import('./weft.js').State} State
 * @typedef {{ isResumed: boolean, isSameNode: boolean, isRecovered: boolean,
 *             isMoved: boolean, isResumedByName?: boolean, hasGap?: boolean }} Opened
 *     isResumed: by its token. isMoved: the former connection still works. hasGap: the same node
 *     continues, but could not repeat all that it had sent
 * @typedef {object} SessionOwner
 * @property {(message: Incoming, connection: Connection) => void} received
 * @property {() => boolean} isWaiting as for Credit
 * @property {() => number} patience in ms; less than usual if a write has to be retried soon
 * @property {(connection: Connection, isOver: boolean) => Held[]} leave the session goes to another
 *     node; returns what that one is told first
 * @property {(opened: Opened) => void} opened
 * @property {(connection: Connection, isDrained: boolean) => Held[]} parted a former connection has
 *     ended
 * @property {(state: State) => void} changed
 * @property {(error: WeftError) => void} closed the session is over; before `changed`
 */

export class Session {
    /** @type {State['state']} */ #state = 'connecting';
    id = '';
    node = '';
    mesh = '';
    principal = '';
    takesDeltas = false;
    isDurable = false;
    resumed = false;
    keyEpoch = 0; // changes when the node lacks the keys of earlier level 2 messages
    failure = '';
    backlog = new Backlog(() => this.#flush());
    /** @type {string[]} */ dropped = [];
    /** @type {import('./weft.js').Options} */ #options;
    /** @type {SessionOwner} */ #owner;
    /** @type {Connection} */ here;
    /** @type {Connection | null} */ #former = null;
    /** While the session is open, it searches a node to move to.
     *  @type {Attempts | null} */ #search = null;
    /** @type {Uint8Array | null} */ #token = null;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #asking; // for credentials
    /** While it is set, no other quorum search begins.
     *  @type {ReturnType<typeof setTimeout> | undefined} */ #quorumTimer;
    /** After close(), until a node has confirmed it. @type {Promise<void> | undefined} */ #leaving;
    /** The result of close(). @type {Promise<boolean> | undefined} */ #closing;
    /** With which a node has closed the session. @type {string | undefined} */ #endReason;
    #hasLostEmits = false; // a failover has dropped unconfirmed messages of level 0
    #isDraining = false; // the current node has sent MOVE
    #addresses;
    #denials = 0; // since the session was last open
    #epoch = 0;
    #flusher = new Flusher(() => this.#flush());
    #reconnectMs;
    #named;
    #window;
    /** Whose session it is: as connect() said, or login() since.
     *  @type {Pick<import('./weft.js').Options, 'principal' | 'credentials'>} */ #user;
    #idlePolicy = new IdlePolicy(() => this.#addresses.hasOthers, () => this.#owner.patience());
    #isSuspended = false; // the user has left the page, so no node is dialled

    /** @param {string | string[]} urls @param {import('./weft.js').Options} options
     *  @param {SessionOwner} owner */
    constructor(urls, options, owner) {
        this.#addresses = new Addresses(urls, options.inOrder ?? false);
        this.#options = this.#user = options;
        this.#reconnectMs = Math.min(RECONNECT_MAX_MS,
            Math.ceil(milliseconds(options.reconnect ?? RECONNECT_MS, 'reconnect')));
        this.#named = namedFields(options);
        this.#idlePolicy.fixedMs = milliseconds(options.silence ?? 0, 'silence');
        this.#owner = owner;
        this.#window = readWindow(options.window);
        this.here = new Connection(owner.isWaiting, this.#window);
        this.#dial();
    }

    get state() {
        return this.#leaving ? 'closed' : this.#state;
    }

    /** Whether two nodes may send messages, now or soon. */
    get isMoving() {
        return this.#isDraining || this.#former !== null;
    }

    /** The connection to the node that the session has just left, while that still works. */
    get former() {
        return this.#former;
    }

    /** Sends a message in this turn of the event loop, or once the session is open again.
     *  @param {Outgoing} message
     *  @param {Connection} [connection] without effect if that one has ended */
    say(message, connection = this.here) {
        if (this.state === 'closed')
            throw new WeftError('SESSION_CLOSED', 'the session is closed', { mayHaveRun: false });
        const isCall = LIMITED.has(message.kind), held = connection.outbox.add(message, isCall);
        if (this.#state === 'open' || connection === this.#former) this.#flusher.schedule(isCall);
        return held;
    }

    /** Gives credit with this turn's last frame, if it is due. @param {Connection} [connection] */
    grantIfDue(connection = this.here) {
        if (connection.credit.isDue()) this.#flusher.scheduleLate();
    }

    /** Counts a message against the window until the returned function is called.
     *  @param {() => void} [released] */
    reserve(released) {
        const { here } = this;
        here.credit.begin();
        return () => {
            here.credit.end();
            this.grantIfDue(here);
            released?.();
        };
    }

    /** Counts a callback against the window until its promise is settled.
     *  @param {unknown} result @param {() => void} [settled] */
    hold(result, settled) {
        if (typeof /** @type {any} */ (result)?.then !== 'function') return;
        const end = this.reserve(settled);
        /** @type {Promise<unknown>} */ (result).then(end, error => {
            end();
            const isOver = this.state === 'closed' && error?.code === 'SESSION_CLOSED';
            if (!isOver) reportError(error); // else it is no news
        });
    }

    /** Ends the session. Resolves with true when the node has all that was said, and with false if
     *  that is unknown. Only the first call counts.
     *  @param {boolean} [detach] ends only the connection of a durable session
     *  @param {import('./acks.js').Acks} [acks] */
    close(detach = false, acks = undefined) {
        const closing = this.#closing ?? this.#close(detach, acks);
        this.#closing = closing; // replaces the result of a call from a listener of `closed`
        return closing;
    }

    /** @param {boolean} detach @param {import('./acks.js').Acks} [acks] */
    async #close(detach, acks) {
        const owner = this.#owner, error = new WeftError('SESSION_CLOSED',
            'this client closed the session', { reason: 'closed_by_client' });
        const hasSession = this.state !== 'closed' && !!this.id, wasOpen = this.#state === 'open';
        if (this.state !== 'closed') {
            this.#flush();
            acks?.stop(fields => this.here.link?.say({ kind: 'ACK', fields }));
            if (this.isDurable || (this.#named?.will && this.id)) {
                this.#leaving = this.#leave(detach, acks);
                owner.closed(error);
                owner.changed({ state: 'closed' });
            } else {
                this.#sayGoodbye(detach, acks);
            }
        }
        if (this.#leaving) await this.#leaving;
        this.#finish(error, true);
        const [isClean, isFormerClean = true] =
            await Promise.all([this.here.link?.ended, this.#former?.link?.ended]);
        if (!hasSession) return !this.id;
        // A closing WebSocket drops the node's GOODBYE, but its closing handshake follows ours.
        if (this.#leaving ? this.#endReason : wasOpen && isClean)
            return isFormerClean && !this.#hasLostEmits
                && (this.#endReason ?? error.reason) === error.reason;
        console.warn('weft: no node has confirmed the close: '
            + (wasOpen && !this.#leaving ? `${this.node} has not answered GOODBYE` : this.failure));
        return false;
    }

    /** @param {boolean} detach @param {import('./acks.js').Acks} [acks] */
    #sayGoodbye(detach, acks) {
        if (this.#state !== 'open') return;
        acks?.leave(detach);
        this.here.link?.say({ kind: 'GOODBYE', fields: { reason: 1, detach } });
    }

    /** Reconnects until a node confirms GOODBYE, because a durable session or a will would treat
     *  its loss as a crash. The program already sees the client as closed.
     *  @param {boolean} detach @param {import('./acks.js').Acks} [acks] */
    async #leave(detach, acks) {
        this.#owner = {
            ...this.#owner, leave: () => [], changed() {}, closed() {},
            received: ({ kind, fields }) => void (kind === 'DELIVER' && acks?.admit(fields)),
            opened: () => {
                if (acks && this.resumed) acks.isMuted = false;
                else acks = undefined;
            },
        };
        this.#search?.skipBackoff();
        for (let deadline = Infinity; this.#state !== 'closed' && Date.now() < deadline;) {
            const { link } = this.here;
            const isUp = () => this.#state === 'open' && this.here.link === link;
            // The node of a resumed session repeats the deliveries whose ACKs it has missed.
            if (this.resumed && acks?.awaitsStubs)
                await waitWhile(() => isUp() && !!acks?.awaitsStubs, GOODBYE_MS);
            this.#sayGoodbye(detach, acks);
            const hasAdvanced = link?.watchUpload();
            do await waitWhile(isUp, GOODBYE_MS);
            while (isUp() && hasAdvanced?.());
            if (isUp()) this.#lost(`${this.node} has not answered GOODBYE`, true);
            deadline = Math.min(deadline, Date.now() + LEAVE_MS);
            await waitWhile(() => this.#state === 'disconnected', deadline - Date.now());
        }
    }

    /** Ends the session here. @param {WeftError} error @param {boolean} [isOwnWish] */
    #finish(error, isOwnWish = false) {
        if (this.#state === 'closed') return;
        clearTimeout(this.#asking);
        clearTimeout(this.#quorumTimer);
        this.#search?.end();
        this.here.link?.close();
        this.#former?.link?.close();
        this.backlog.clear();
        this.#state = 'closed';
        this.#owner.closed(error);
        this.#change(isOwnWish ? { state: 'closed' } : { state: 'closed', error });
    }

    /** @param {State} state */
    #change(state) {
        this.#state = state.state;
        this.#owner.changed(state);
    }

    #flush() {
        if (this.#state === 'open') this.here.flush();
        this.#former?.flush();
    }

    // ---- connecting ----

    /** Disconnects without GOODBYE until resume(). A named session stays connected, because it has
     *  no token to resume with, and the loss of its connection would trigger its will. */
    suspend() {
        this.#flush();
        if (this.#named || this.#isSuspended || this.#state === 'closed') return;
        this.#isSuspended = true;
        this.#catchUp();
        this.#flush();
        this.#lost('the user has left the page', false);
        this.#part();
    }

    resume() {
        if (!this.#isSuspended) return;
        this.#isSuspended = false;
        if (this.#state !== 'closed') this.#dial(this.node);
    }

    /** Begins the search for a node. @param {string} [node] that has the session */
    #dial(node) {
        this.#search = new Attempts(this.#addresses, {
            prepare: () => this.#prepare(),
            idlePolicy: this.#idlePolicy,
            answered: (link, answer) => this.#answered(link, answer),
            failed: (why, how, cause) => this.#failed(why, how, cause),
            broke: error => (this.#state === 'open' ? this.#search?.end() : this.#finish(error)),
            declined: () => this.#endOptionalMove(),
        }, node);
    }

    async #prepare() {
        const Socket = this.#options.WebSocket ?? globalThis.WebSocket;
        if (!Socket) throw mistake('this platform has no WebSocket; set the option WebSocket');
        const user = await this.identify();
        encodeMessage(this.#hello(user)); // throws here, and not in an event, if an option is wrong
        return { Socket, hello: () => this.#hello(user) };
    }

    /** Handles the answer to HELLO. @param {Link} link @param {Incoming} answer */
    #answered(link, { kind, fields }) {
        if (!this.#catchUp()) return;
        if (this.#state === 'open') {
            // After a refusal, the session stays where it is, unless a majority has no replica of
            // it. The client can then write only in a new session.
            if (kind === 'WELCOME') this.#arrive(link, fields);
            else if (this.#isQuorumSearch() && errorName(fields.code) === 'NO_SUCH_SESSION'
                && fields.text?.includes('writes.min_members'))
                this.#lost(`${this.node} is cut off from the majority`, true);
        } else if (kind === 'WELCOME') {
            this.#attach(link, this.here);
            this.#welcome(fields);
        } else if (kind === 'REFUSED') {
            this.#refused(fields);
        } else if (kind === 'GOODBYE') {
            this.#goodbye(fields);
        }
    }

    /** Ends the search with this link. @param {Link} link @param {Connection} connection */
    #attach(link, connection) {
        this.#search?.end(link);
        this.#search = null;
        this.#isDraining = false;
        connection.link = link;
        link.owner = {
            received: message => this.#receive(message, connection),
            lost: (why, how) => {
                if (!this.#catchUp()) return undefined;
                if (connection !== this.here) return this.#part();
                if (how === 'silent') this.#idlePolicy.noteTimeout();
                return this.#lost(why, how === 'silent');
            },
        };
    }

    /** The program has logged in as another user. @param {string} principal
     *  @param {string | Uint8Array} credentials @param {Uint8Array} confirmed body of DONE */
    become(principal, credentials, confirmed) {
        this.principal = new TextDecoder().decode(confirmed);
        const { credentials: given } = this.#options;
        this.#user = { principal, credentials: typeof given === 'function' ? given : credentials };
    }

    /** Returns the user's name and credentials that are fresh. Throws NOT_READY if there are none
     *  now, as without a network: later they may come. */
    async identify() {
        const { principal, credentials } = this.#user;
        return { principal, credentials: await this.#secret(credentials) };
    }

    /** @param {import('./weft.js').Options['credentials']} credentials */
    async #secret(credentials) {
        if (typeof credentials !== 'function') return credentials;
        const tooLate = new Promise((_, reject) => {
            this.#asking = setTimeout(() => reject(new Error(
                `it took more than ${CREDENTIALS_MS / 1000} s`)), CREDENTIALS_MS);
        });
        const timer = this.#asking;
        try {
            return /** @type {import('./weft.js').Secret} */ (
                await Promise.race([credentials(), tooLate]));
        } catch (error) {
            const why = /** @type {any} */ (error)?.message ?? error;
            throw new WeftError('NOT_READY', `the credentials function failed: ${why}`,
                { cause: error });
        } finally {
            clearTimeout(timer);
        }
    }

    /** @param {{ principal?: string, credentials?: string | Uint8Array }} user
     *  @returns {Outgoing} */
    #hello(user) {
        const { deltas = true } = this.#options;
        const resumed = this.#token && {
            session: this.id, token: this.#token, epoch: this.#epoch,
            received_seq: this.#isQuorumSearch() ? QUORUM_SEARCH_SEQ : this.here.credit.received,
        };
        return {
            kind: 'HELLO', flags: 1, correlation: 1,
            fields: {
                version_min: 1, version_max: 1, client_type: 'javascript',
                environment: (globalThis.navigator?.userAgent ?? 'Node').slice(0, 300),
                ...user, takes_packs: true, takes_pieces: true, takes_deltas: deltas,
                reconnect_ms: this.#reconnectMs, takes_rechecks: true, takes_mergeable: true,
                takes_large: true, resends_calls: true, window: INBOX_WINDOW, takes_progress: true,
                can_move: true, returns_at_once: true, ...resumed, ...this.#named,
                takes_paths: true,
                takes_any_node: this.#addresses.hasOthers, nodes: this.#addresses.wantedNodes,
                previous: (this.#named && this.id) || undefined,
                ping_interval_s: this.#named?.will && this.#idlePolicy.announcedS,
            },
            body: this.offered(),
        };
    }

    /** Encodes the properties that each login offers. */
    offered() {
        const { properties = {} } = this.#options;
        return writeGroups(entriesOf(properties).map(([key, value]) =>
            ({ key, value: String(value) })), 'property');
    }

    /** Passes a failed attempt to the program, outside the state change that is in progress.
     *  @param {string} code @param {string} why @param {unknown} [cause] */
    #reportFailure(code, why, cause) {
        this.failure = this.#addresses.failed(why);
        if (this.#leaving) return;
        queueMicrotask(() => this.#options.onFailure?.(new WeftError(code, why, { cause })));
    }

    /** Notes a failed attempt. @param {string} why @param {'refused' | 'silent'} [how]
     *  @param {unknown} [cause] */
    #failed(why, how, cause) {
        if (this.#state !== 'open') this.#reportFailure('NOT_READY', why, cause);
        if (this.#state !== 'connecting' || how !== 'refused' || !this.#addresses.refuse()) return;
        const page = globalThis.location ? ` Its origin is ${globalThis.location.origin}.` : '';
        this.#finish(new WeftError('ACCESS_DENIED', `This page may not connect: ${why}.${page}`));
    }

    /** Drops the connection or the attempts in progress, and searches a node.
     *  @param {string} why @param {boolean} isStopping the node is of no use any more */
    #lost(why, isStopping) {
        const node = this.#state === 'open' && !isStopping ? this.node : '';
        this.failure = why;
        this.#isDraining = false;
        this.here.link?.close();
        this.#search?.end();
        this.#search = null;
        if (this.#state === 'open') {
            this.#addresses.restart(isStopping);
            this.#change({ state: 'disconnected', why });
        }
        // A new session begins as the first one did. A name belongs to the present principal.
        if (!this.#token && !this.#named) this.#user = this.#options;
        if (this.#state !== 'closed' && !this.#isSuspended) this.#dial(node);
    }

    // ---- messages of the node ----

    /** @param {Incoming} message @param {Connection} connection */
    #receive(message, connection) {
        const { kind, fields } = message, isHere = connection === this.here;
        this.backlog.hasInput = true;
        this.#flusher.noteInput();
        if (kind === 'WELCOME') return;
        if (kind === 'GRANT') return connection.outbox.acknowledge(fields.received_seq ?? 0);
        if (kind === 'REFUSED' || kind === 'GOODBYE') {
            if (!this.#catchUp()) return;
            if (!isHere) return this.#part(kind === 'GOODBYE' ? fields : undefined);
            return kind === 'REFUSED' ? this.#refused(fields) : this.#goodbye(fields);
        }
        connection.credit.note(message.bytes);
        if (kind !== 'MOVE') this.#deliver(message, connection);
        else if (isHere) this.#askedToMove(fields);
        if (this.#state !== 'open' && isHere) return;
        if (connection.credit.isUrgent()) connection.flush();
        else this.grantIfDue(connection);
    }

    /** Passes a message to the owner, after the requests that arrived before it.
     *  @param {Incoming} message @param {Connection} connection */
    #deliver(message, connection) {
        if (this.backlog.isEmpty || URGENT.has(message.kind))
            return this.#owner.received(message, connection);
        const release = this.reserve();
        return this.backlog.add({ isJob: false, start: () => {
            try {
                if (this.#state !== 'closed') this.#owner.received(message, connection);
            } catch (error) {
                console.error(`weft: a ${message.kind} could not be processed:`, error);
            }
            release();
        } });
    }

    /** Delivers the waiting messages before a connection ends or is replaced. Returns false if the
     *  session is over, which one of their callbacks may have caused. */
    #catchUp() {
        this.backlog.overtake();
        return this.#state !== 'closed';
    }

    /** @param {Fields} fields */
    #welcome(fields) {
        const { here } = this;
        const isResumed = this.#token !== null && fields.session === this.id;
        const isSameNode = isResumed && (fields.epoch ?? 0) === this.#epoch;
        const hasGap = isSameNode && (fields.resumed_seq ?? 0) > here.credit.received;
        if (isSameNode) {
            here.credit.received = fields.resumed_seq ?? 0;
            here.outbox.acknowledge(fields.received_seq ?? 0);
            here.outbox.rewind();
        } else {
            this.#noteLoss(here);
            here.credit.restart();
            here.outbox.restart(this.#owner.leave(here, true));
        }
        if (!isResumed) this.dropped = this.#readDropped(fields.dropped);
        this.#adopt(fields);
        const isRecovered = isSameNode && !!fields.recovered;
        const isResumedByName = !!fields.is_resumed;
        this.#begin(
            { isResumed, isSameNode, isRecovered, isMoved: false, isResumedByName, hasGap });
    }

    /** Records it if a node is left with messages of level 0 that it has not confirmed. They are
     *  not repeated, and have no call that could fail. @param {Connection} connection */
    #noteLoss({ outbox }) {
        if (this.#hasLostEmits || !outbox.hasUnconfirmed()) return;
        this.#hasLostEmits = true;
        if (!isService) return; // a page's signals, such as typing, are meant to be dropped
        console.warn('weft: emitted messages of level 0 may be lost: the connection ended before '
            + 'the node confirmed them');
    }

    /** Notes what WELCOME says. @param {Fields} fields */
    #adopt(fields) {
        const { outbox } = this.here;
        this.takesDeltas = !!fields.takes_deltas;
        this.isDurable = fields.expiry_s > 0;
        if (this.#named) this.#named.is_fresh = false;
        this.principal = fields.principal ?? '';
        this.id = fields.session;
        this.node = fields.node;
        this.mesh = fields.mesh ?? '';
        this.#epoch = fields.epoch ?? 0;
        if (fields.token) this.#token = fields.token.slice();
        outbox.isResumable = (fields.reconnect_ms ?? 0) > 0 && !this.#named;
        outbox.isAcknowledged = !!fields.acknowledges;
        if (!outbox.isResumable) this.#token = null;
        outbox.messageBytesMax = fields.message_bytes_max || outbox.messageBytesMax;
    }

    /** Uses the connection. @param {Opened} opened */
    #begin(opened) {
        this.#state = 'open';
        this.#denials = 0;
        this.resumed = opened.isResumed || !!opened.isResumedByName;
        if (!opened.isSameNode && !opened.isResumedByName) this.keyEpoch++;
        // Callers follow a move as soon as a frame commits it, so that one registers the handlers.
        if (!opened.isMoved) this.here.grant();
        this.#owner.opened(opened);
        this.#flush();
        if (opened.isMoved) this.here.grant();
        this.#change({ state: 'open', resumed: this.resumed, recovered: opened.isRecovered });
    }

    /** Names the offered properties that the node did not take. @param {Uint8Array} [bits] */
    #readDropped(bits) {
        const dropped = entriesOf(this.#options.properties ?? {}).map(([key]) => key)
            .filter((_, at) => (bits?.[at >> 3] ?? 0) >> (at & 7) & 1);
        if (dropped.length > 0)
            hint(`the node did not accept these properties: ${dropped.join(', ')}. Its setting `
                + 'auth.client_properties does not list them');
        return dropped;
    }

    /** @param {Fields} fields */
    #refused({ code, text, reason, retry_after_ms: retryAfter }) {
        const name = errorName(code);
        if (reason) { // the session was closed while the client was away
            this.#goodbye({ reason, text });
        } else if (name === 'NO_SUCH_SESSION' && this.#token) { // open a new one at this node
            this.#token = null;
            this.#addresses.again();
            this.#lost(text, false);
        } else if (TRANSIENT.has(name)) {
            const why = `${name}: ${text ?? ''}`;
            if (this.#state === 'open') this.#lost(why, false);
            else this.#failed(why);
        } else if (name === 'ACCESS_DENIED' && this.#state === 'disconnected'
            && (retryAfter || this.#mayRetryLogin())) {
            // A retry delay means that no authentication handler could decide.
            this.#addresses.delay(retryAfter ? retryAfter * (1 + Math.random())
                : DENIED_PAUSES_MS[this.#denials++]);
            this.#reportFailure(name, text);
            this.#lost(`${name}: ${text ?? ''}`, false);
        } else {
            if (this.#leaving) this.failure = `${name}: ${text ?? ''}`;
            this.#finish(new WeftError(name, text, { retry_after_ms: retryAfter }));
        }
    }

    /** Returns whether the next reconnect may bring other credentials: from the program's function,
     *  or in a page's cookie. */
    #mayRetryLogin() {
        const { credentials } = this.#user;
        const mayChange = typeof credentials === 'function' || (!credentials && !isService);
        return mayChange && this.#denials < DENIED_PAUSES_MS.length;
    }

    /** @param {Fields} fields */
    #goodbye({ reason: number, text, cause, received_seq: received }) {
        const reason = /** @type {Record<number, string>} */ (REASONS)[number] ?? String(number);
        if (reason === 'node_stopping') {
            const { outbox } = this.here;
            if (received !== undefined || (outbox.isAcknowledged && this.#state === 'open')) {
                outbox.acknowledge(received ?? 0);
                outbox.markUnwritten(); // the next node gets the rest
            }
            // A node that keeps running sends its clients away with the same reason.
            const what = cause || text ? 'closed the connection' : 'is stopping';
            this.#lost(`${this.node} ${what}${text ? `: ${text}` : ''}`, true);
        } else if (reason === 'moved') { // another client goes on with it: open a new one
            this.#token = null;
            this.#lost('the session was resumed elsewhere', false);
        } else if ((reason === 'connection_lost' && this.#named) // it logs in again by name
            || (reason === 'queue_limit_reached' && this.isDurable)) {
            this.#lost(text || reason, false);
        } else {
            this.#endReason = reason;
            this.#finish(new WeftError('SESSION_CLOSED',
                text || `the session was closed: ${reason}`, { reason }));
        }
    }

    // ---- to another node, while this one drains or lacks members ----

    /** Searches for another node, because this one refuses calls for lack of members. */
    beginQuorumSearch() {
        if (this.#quorumTimer || this.#state !== 'open' || !this.#token || this.isMoving) return;
        this.#quorumTimer = setTimeout(() => {
            this.#quorumTimer = undefined;
            this.endQuorumSearch();
        }, QUORUM_SEARCH_MS);
        this.#addresses.restart(true);
        this.#dial();
    }

    /** Ends that search, but not a move from a draining node. */
    endQuorumSearch() {
        if (!this.#isQuorumSearch()) return;
        this.#search?.end();
        this.#search = null;
    }

    #isQuorumSearch() {
        return this.#search !== null && this.#state === 'open' && !this.#isDraining;
    }

    /** @param {Fields} fields of MOVE */
    #askedToMove({ nodes = '', is_optional: isOptional = false }) {
        if (isOptional && (!this.#token || this.#search || this.isMoving)) return;
        this.#endOptionalMove();
        if (this.#addresses.setDestination({ nodes, isOptional }) || !isOptional) this.#move();
    }

    #endOptionalMove() {
        if (!this.#addresses.destination?.isOptional) return;
        this.#addresses.destination = undefined;
        this.#search?.end();
        this.#search = null;
        this.#isDraining = false;
    }

    /** Searches another node, once an earlier move has ended. */
    #move() {
        if (!this.#token) return;
        this.endQuorumSearch();
        this.#isDraining = true;
        if (this.#search || this.#former) return;
        this.#addresses.restart(true, true);
        const nodes = this.#addresses.wantedNodes ?? '';
        this.#dial(nodes.includes(',') ? '' : nodes);
    }

    /** @param {Link} link @param {Fields} welcome */
    #arrive(link, welcome) {
        if (welcome.session !== this.id || (welcome.epoch ?? 0) <= this.#epoch) return;
        if (this.#isQuorumSearch()) { // a node that is cut off never learns of a move: fail over
            this.here.link?.close();
            this.#attach(link, this.here);
            this.#welcome(welcome);
            return;
        }
        const former = this.here, here = new Connection(this.#owner.isWaiting, this.#window);
        this.#attach(link, here);
        this.here = here;
        this.#former = former;
        here.outbox.restart(this.#owner.leave(former, false));
        this.#adopt(welcome);
        this.#begin({ isResumed: true, isSameNode: false, isRecovered: true, isMoved: true });
    }

    /** The former connection is over. @param {Fields} [goodbye] its node's */
    #part({ reason, received_seq: received = 0, is_drained: isDrained = false } = {}) {
        const former = this.#former;
        if (!former) return;
        this.#former = null;
        former.link?.close();
        former.outbox.acknowledge(received);
        if (!ORDERLY.has(/** @type {Record<number, string>} */ (REASONS)[reason]))
            this.#noteLoss(former);
        for (const held of this.#owner.parted(former, isDrained)) this.here.outbox.addHeld(held);
        this.#flush();
        if (this.#isDraining && this.#state === 'open') this.#move();
    }
}

/** Shows an error of a callback as the platform does, without ending what called it. A failed call
 *  is only logged, because overload or a lost node must not end a Node.js process.
 *  @param {unknown} error */
export function reportError(error) {
    if (error instanceof ProgramError) {
        console.error('weft: a callback failed:', error);
        return;
    }
    queueMicrotask(() => {
        throw error;
    });
}
