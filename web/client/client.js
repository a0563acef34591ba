// client.js - what a program calls. Passes each message of the node to its subject.
import { readPack, WANTS_ANSWER } from './codec.js';
import { Calls } from './calls.js';
import { bindContext } from './context.js';
import { Control } from './control.js';
import { isDevelopment, probeEmitted } from './debug.js';
import { after, milliseconds } from './durations.js';
import { Emitter, reportRefusal } from './emitter.js';
import { errorName, WeftError } from './errors.js';
import { Handlers } from './handlers.js';
import { isService } from './heartbeat.js';
import { checkEvent, checkSelector } from './hints.js';
import { Inbox } from './inbox.js';
import { Jobs } from './jobs.js';
import { Logins } from './logins.js';
import { Merging } from './merging.js';
import { CALL_OPTIONS, warnOptions } from './options.js';
import { followPage } from './page.js';
import { Requests, responseOf, valueOf } from './requests.js';
import { Retries } from './retries.js';
import { Room } from './room.js';
import { Rooms } from './rooms.js';
import { Rosters } from './rosters.js';
import { reportError, Session } from './session.js';
import { Shutdown } from './shutdown.js';
import { STANDING_MS } from './standing.js';
import { lostPieces } from './stream.receiver.js';
import { Subscriptions } from './subscriptions.js';
import { Topics } from './topics.js';
import { iterate, loopOptions, trimmed } from './updates.js';

const VERSION_MISMATCH = 46, LOGIN_MS = 32000; // a node tells after 30 s
const SHUTDOWN_MS = 10000;
// Events of their own, as other libraries name them.
const STATES = /** @type {Record<string, string | undefined>} */ (
    { connect: 'open', disconnect: 'disconnected', close: 'closed' });
const SUBSCRIBE_OPTIONS = ['last', 'late', 'amendments', 'emitted', 'delivery', 'group', 'skipOwn',
    'replay', 'manualAck', 'maxAttempts', 'deadLetter', 'conflate', ...CALL_OPTIONS];
const HANDLE_OPTIONS = ['direct', 'isDirect', 'shared', 'isShared', 'sticky', 'isSticky',
    'concurrency', 'share', 'version', 'properties', 'keys', ...CALL_OPTIONS];
// Nothing was there to end, or it went with its node.
const ENDED = new Set(['NO_HANDLER', 'NO_SUCH_TOPIC', 'OUTCOME_UNKNOWN', 'SESSION_CLOSED']);

/**
 * What the subjects use of their client.
 * @typedef {import('./weft.js').CallOptions} CallOptions
 * @typedef {import('./codec.js').Body} Body
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Kind} Kind
 * @typedef {import('./calls.js').Answer} WireAnswer
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {object} Wire
 * @property {(kind: Kind, fields: Fields, body?: Body, options?: CallOptions) =>
 *     Promise<WireAnswer>} call
 * @property {(kind: Kind, fields: Fields, options?: import('./calls.js').CallOptions
 *     & { body?: Uint8Array }) => Promise<WireAnswer>} stand asks for something that stands until
 *     it is ended
 * @property {(kind: Kind, fields: Fields, done?: () => void) => Promise<void>} end
 * @property {(fields: Fields) => Promise<unknown>} unregister ends a handler; during a move at
 *     both nodes, because the old one routes to it too
 * @property {(options?: CallOptions, former?: Connection) => Promise<unknown>} roundTrip resolves
 *     when the node has processed all that was sent, and the client all that the node had queued
 * @property {(connection: Connection, message: import('./codec.js').Outgoing) => void} reply
 * @property {(kind: Kind, fields: Fields) => void} post sends a message that has no answer
 * @property {(connection: Connection) => boolean} isFormer
 * @property {(then: ((first: any, second: any) => unknown) | undefined, first: any,
 *     second?: any) => void} tell
 *     calls a program's function, and counts it until its promise is settled
 * @property {(result: unknown, settled?: () => void) => void} hold counts a promise
 * @property {() => () => void} reserve counts a waiting update until the result is called
 * @property {() => () => void} expect leaves the node some credit until the result is called, as a
 *     pending call does, because a stream waits for its next message
 * @property {(what: string, path: string, error?: unknown) => void} ended
 * @property {(name: string, event: object) => void} emit
 * @property {() => boolean} isClosed
 * @property {(signal: AbortSignal | undefined, then: () => void) => () => void} onAbort listens
 *     until the result is called or the client closes, because the signal may outlive the client
 * @property {Retries['repeat']} repeat makes a single attempt without the option `retry`
 * @property {() => string | undefined} sessionId only while the client is connected
 * @property {(name: string) => boolean} isHeard whether a program listens to such events
 * @property {boolean} [isDebug] see debug.js
 * @property {(selector: string) => (() => void) | undefined} probe calls probeEmitted() if the
 *     client debugs, except in a durable session, which would keep that subscription
 */

/** @param {Incoming} message a CANCEL @param {Connection} connection */
function cancelJob({ correlation, fields }, connection) {
    const job = connection.requests.get(correlation);
    if (fields.is_recall) job?.recall();
    else job?.cancel();
}

/** @typedef {import('./weft.js').Client} ClientApi */
/** @implements {ClientApi} */
export class Client {
    /** By event: each listener, and the same in its context.
     *  @type {Map<string, Map<Function, (event: any) => void>>} */ #heard = new Map();
    /** @type {Session} */ #session;
    #calls = new Calls((message, connection) => this.#session.say(message, connection),
        () => this.#session.here, () => this.#session.state === 'open');
    /** @type {Merging | null} */ #merging = null;
    /** @type {Retries | undefined} */ #retries;
    /** @type {Shutdown | undefined} */ #shutdown;
    /** Each removes a listener from a program's signal. @type {Set<() => void>} */
    #signals = new Set();
    /** Resolves when the session ends, with the error unless the program has ended it.
     *  @type {PromiseWithResolvers<WeftError | undefined>} */ #ended = Promise.withResolvers();
    #waitingStreams = 0;
    #wasOpen = false;
    #isRenewing = false;
    #emitter;
    #handlers;
    #inbox;
    #jobs;
    #logins;
    #requests;
    #rooms;
    #subscriptions;
    #topics;
    #wire = this.#makeWire();

    /** @param {string | string[]} urls @param {import('./weft.js').Options} options */
    constructor(urls, options) {
        const wire = this.#wire;
        wire.isDebug = options.debug ?? isDevelopment();
        const rooms = new Rooms(wire), rosters = new Rosters(wire);
        this.#rooms = { client: this, wire, rooms, rosters };
        const page = new AbortController();
        this.#topics = new Topics(wire);
        this.control = new Control(wire);
        this.#session = new Session(urls, options, {
            received: (message, connection) => this.#receive(message, connection),
            // Extra credit for answers would only lengthen the backlog, behind which they wait.
            isWaiting: () => this.#calls.size + this.#waitingStreams > 0
                && this.#session.backlog.isEmpty,
            patience: () => this.#retries?.patience() ?? Infinity,
            leave: (connection, isOver) => this.#leave(connection, isOver),
            parted: (connection, isDrained) => {
                this.#merging?.finish();
                this.#inbox.parted(isDrained);
                return this.#leave(connection, true);
            },
            opened: opened => this.#opened(opened),
            changed: state => {
                if (state.state === 'disconnected') {
                    rosters.pause();
                    if (this.#session.isDurable) this.#inbox.acks?.suspend();
                }
                this.#shutdown?.checkSoon();
                this.#emit('state', state);
            },
            closed: error => {
                page.abort();
                this.#noteEnd(error);
                this.#shutdown?.end();
                this.#jobs.closed();
                for (const release of this.#signals) release();
                this.#inbox.closed();
                this.#subscriptions.closed(error.reason === 'closed_by_client');
                this.control.listeners.end();
                rosters.pause();
                this.#calls.endAll(error);
                this.#retries?.closed(error);
            },
        });
        this.#jobs = new Jobs(wire, this.#session.backlog);
        this.#handlers = new Handlers(wire, this.#jobs, options.aroundHandler);
        this.#handlers.exposesErrors = options.exposeErrors === true;
        this.#requests = new Requests(wire, this.#calls, this.#session, options.aroundRequest);
        this.#logins = new Logins(wire, this.#handlers, this.#jobs);
        followPage(this.#session, rooms, page.signal);
        this.#emitter = new Emitter(wire, this.#session);
        this.#inbox = new Inbox(wire, this.#session);
        this.#subscriptions = new Subscriptions(wire, this.#inbox);
        if (options.retry) this.#retries = new Retries(this.#calls, this.#session);
    }

    /** @returns {Wire} */
    #makeWire() {
        return {
            call: (kind, fields, body, options) => this.#call(kind, fields, body, options),
            stand: (kind, fields, { timeout = STANDING_MS, signal, begun, done, body } = {}) =>
                this.#calls.call(kind, fields, body,
                    { timeout, signal, begun, done, isRepeatable: true }),
            end: (kind, fields, done) => this.#end(kind, fields, { done }),
            unregister: fields => Promise.all([this.#session.here, this.#session.former].map(
                connection => connection && this.#end('UNREGISTER', fields, { connection }))),
            roundTrip: ({ timeout, signal } = {}, former = undefined) => this.#calls.call('ACK', {},
                undefined, { timeout, signal, connection: former, isRepeatable: !former }),
            reply: (connection, message) => {
                if (this.state !== 'closed') this.#session.say(message, connection);
            },
            post: (kind, fields) => {
                if (this.state !== 'closed') this.#calls.post(kind, fields);
            },
            isFormer: connection => connection !== this.#session.here,
            tell: (then, first, second) => {
                try {
                    this.#session.hold(then?.(first, second));
                } catch (error) {
                    reportError(error);
                }
            },
            hold: (result, settled) => this.#session.hold(result, settled),
            reserve: () => this.#session.reserve(),
            expect: () => {
                this.#waitingStreams++;
                this.#session.grantIfDue();
                return () => void this.#waitingStreams--;
            },
            ended: (what, path, error) => this.#emit('ended', { what, path, error }),
            emit: (name, event) => this.#emit(name, event),
            probe: selector => (this.#wire.isDebug && !this.#session.isDurable
                ? probeEmitted(this.#inbox, selector) : undefined),
            onAbort: (signal, then) => this.#onAbort(signal, then),
            repeat: (send, options, ms) =>
                this.#retries?.repeat(send, options, ms) ?? send(options),
            isClosed: () => this.state === 'closed',
            sessionId: () => (this.state === 'open' ? this.id : undefined),
            isHeard: name => (this.#heard.get(name)?.size ?? 0) > 0,
        };
    }

    get id() {
        return this.#session.id;
    }

    get node() {
        return this.#session.node;
    }

    get mesh() {
        return this.#session.mesh;
    }

    get principal() {
        return this.#session.principal;
    }

    get state() {
        return this.#session.state;
    }

    get resumed() {
        return this.#session.resumed;
    }

    get failure() {
        return this.#session.failure;
    }

    get droppedProperties() {
        return this.#session.dropped;
    }

    /** @param {string} name @param {(event: any) => void} then @returns {() => void} */
    on(name, then) {
        const state = STATES[name];
        if (state) return this.on('state', event => void (event.state === state && then(event)));
        checkEvent(name);
        const heard = this.#heard.get(name) ?? new Map();
        if (name === 'pushed' && heard.size === 0)
            queueMicrotask(() => this.#subscriptions.tellPushed());
        this.#heard.set(name, heard.set(then, bindContext(then)));
        return () => void heard.delete(then);
    }

    /** @param {string} path @param {any} [value] @param {import('./weft.js').RequestOptions}
     *  [options] @returns {Promise<any>} */
    request(path, value, options) {
        return this.#requests.request(valueOf, path, value, options);
    }

    /** @param {string} path @param {any} [value] @param {import('./weft.js').RequestOptions}
     *  [options] @returns {Promise<import('./weft.js').CallResult<any>>} */
    call(path, value, options) {
        return this.#requests.request(responseOf, path, value, options);
    }

    /** @param {string} path @param {any} [value]
     *  @param {import('./weft.js').StreamOptions} [options] */
    stream(path, value, options) {
        return this.#requests.stream(path, value, options);
    }

    /** @param {string} filter @param {string} path @param {any} [value]
     *  @param {import('./weft.js').RequestMatchingOptions} [options] */
    requestMatching(filter, path, value, options) {
        return this.#requests.matching(filter, path, value, options);
    }

    /** @param {string} path @param {import('./weft.js').Answer} answer
     *  @param {import('./weft.js').HandleOptions} [options] */
    handle(path, answer, options) {
        warnOptions('handle()', options, HANDLE_OPTIONS);
        return this.#handlers.handle(path, answer, options);
    }

    /** @param {string} name @param {(login: any) => any} decide
     *  @param {import('./weft.js').HandleLoginsOptions} [options] */
    handleLogins(name, decide, options) {
        return this.#logins.handleLogins(name, decide, options);
    }

    /** @param {string} path @param {(missing: any) => unknown} then
     *  @param {CallOptions} [options] */
    handleMissing(path, then, options) {
        return this.#logins.handleMissing(path, then, options);
    }

    /** @param {string} selector @param {any[]} more a function and options; without a function it
     *  is for a loop. One that is undefined is a mistake. @returns {any} */
    subscribe(selector, ...more) {
        const options = loopOptions(more);
        const subscriptions = (options ?? more[1])?.emitted ? this.#inbox : this.#subscriptions;
        checkSelector(selector);
        warnOptions('subscribe()', options ?? more[1], SUBSCRIBE_OPTIONS);
        if (!options) return subscriptions.subscribe(selector, bindContext(more[0]), more[1]);
        return iterate(this,
            (/** @type {(update: import('./weft.js').Update) => Promise<void>} */ then) =>
                subscriptions.subscribe(selector, (_, update) => then(update), options, true),
            ({ what, path }) => what === 'subscription' && path === trimmed(selector),
            options);
    }

    /** @param {CallOptions} [options] */
    dropStaleSubscriptions(options) {
        return this.#inbox.dropStale(options);
    }

    /** @param {string} path @param {any} [value]
     *  @param {import('./weft.js').EmitOptions} [options] */
    emit(path, value, options) {
        return this.#emitter.emit(path, value, options);
    }

    /** @param {string} path */
    room(path) {
        return new Room(path, this.#rooms);
    }

    /** @param {string} path @param {string | Uint8Array} piece
     *  @param {import('./weft.js').AppendOptions} [options] */
    append(path, piece, options) {
        return this.#topics.append(path, piece, options);
    }

    /** @param {string} path @param {any} value
     *  @param {import('./weft.js').PublishOptions} [options] */
    publish(path, value, options) {
        return this.#topics.publish(path, value, options);
    }

    /** @param {string} path @param {import('./weft.js').Version | string} version
     *  @param {import('./weft.js').AmendOptions} [options] */
    erase(path, version, options) {
        return this.#topics.erase(path, version, options);
    }

    /** @param {string} path @param {import('./weft.js').Version | string} version
     *  @param {any} value @param {import('./weft.js').AmendOptions} [options] */
    replace(path, version, value, options) {
        return this.#topics.replace(path, version, value, options);
    }

    /** @param {string} selector @param {import('./weft.js').Keeping} rule
     *  @param {CallOptions} [options] */
    keep(selector, rule, options) {
        return this.#topics.keep(checkSelector(selector), rule, options);
    }

    /** @param {string} selector @param {CallOptions} [options] */
    unkeep(selector, options) {
        return this.#topics.unkeep(selector, options);
    }

    /** @param {CallOptions} [options] */
    rules(options) {
        return this.#topics.rules(options);
    }

    /** @param {string} path @param {import('./weft.js').HistoryOptions} [options] */
    history(path, options) {
        return this.#topics.history(path, options);
    }

    /** @param {string} path @param {any} value @param {import('./weft.js').SetOptions} [options] */
    set(path, value, options) {
        return this.#topics.set(path, value, options);
    }

    /** @param {string} selector @param {import('./weft.js').FetchOptions} [options] */
    fetch(selector, options) {
        return this.#topics.fetch(checkSelector(selector), options);
    }

    /** @param {string} selector @param {CallOptions} [options] */
    remove(selector, options) {
        return this.#topics.remove(checkSelector(selector), options);
    }

    /** @param {string} principal @param {string | Uint8Array} credentials
     *  @param {CallOptions} [options] */
    async login(principal, credentials, { timeout = LOGIN_MS, signal } = {}) {
        const call = this.#calls.call('REAUTHENTICATE', { principal, credentials },
            this.#session.offered(), { timeout, signal });
        await (this.#retries?.login(call) ?? call);
        this.#session.become(principal, credentials, (await call).body);
    }

    close() {
        return this.#session.close(false, this.#inbox.acks);
    }

    /** @param {import('./weft.js').ShutdownOptions} [options] */
    async shutdown(options) {
        warnOptions('shutdown()', options, ['timeout']);
        const ms = milliseconds(options?.timeout ?? SHUTDOWN_MS, 'timeout');
        this.#shutdown ??= new Shutdown(this.#session, this.#jobs, this.#inbox,
            this.#handlers.withdrawAll(), () => this.detach());
        return this.#shutdown.wait(ms);
    }

    detach() {
        return this.#session.close(this.#session.isDurable, this.#inbox.acks);
    }

    async serveForever() {
        const error = await this.#ended.promise;
        if (error) throw error;
        await this[Symbol.asyncDispose]();
    }

    async [Symbol.asyncDispose]() {
        await (this.#shutdown?.wait(Infinity) ?? this.detach());
    }

    /** Waits until the first session is open. @param {number} ms */
    opened(ms) {
        return new Promise((resolve, reject) => {
            const timer = after(() => {
                const why = this.failure || 'no address answered';
                const text = `no session within ${ms / 1000} s: ${why}`;
                reject(new WeftError('NOT_READY', text, { cause: new WeftError('TIMEOUT', text) }));
                void this.#session.close();
            }, ms);
            const stop = this.on('state', ({ state, error }) => {
                clearTimeout(timer);
                stop();
                if (state === 'open') resolve(undefined);
                else reject(error);
            });
        });
    }

    // ---- the session's side ----

    /** Logs an end that the program has not asked for, unless connect() reports it, or a page
     *  listens for it and so can show it to its user. @param {WeftError} error */
    #noteEnd(error) {
        const isOwn = error.reason === 'closed_by_client';
        if (!isOwn && this.#wasOpen && (isService || !this.#wire.isHeard('state')))
            console.error('weft: the session is closed, and the client will not reconnect (%s): %s',
                error.reason ?? error.code, error.message);
        this.#ended.resolve(isOwn ? undefined : error);
    }

    /** The login ends soon. If it can't be renewed now, the node asks again. */
    async #renewLogin() {
        if (this.#isRenewing) return;
        this.#isRenewing = true;
        try {
            const user = await this.#session.identify();
            await this.#calls.call('REAUTHENTICATE', { ...user, is_renewal: true },
                this.#session.offered(), { timeout: LOGIN_MS });
        } catch (error) {
            if (this.state !== 'closed')
                console.warn('weft: the login is not renewed yet:', /** @type {Error} */ (error));
        } finally {
            this.#isRenewing = false;
        }
    }

    /** @param {AbortSignal | undefined} signal @param {() => void} then */
    #onAbort(signal, then) {
        const release = () => {
            this.#signals.delete(release);
            signal?.removeEventListener('abort', then);
        };
        if (!signal || this.state === 'closed') return release;
        this.#signals.add(release);
        signal.addEventListener('abort', then);
        if (signal.aborted) queueMicrotask(then); // by a callback, just after the node's answer
        return release;
    }

    /** @param {string} name @param {object} event */
    #emit(name, event) {
        for (const then of [...this.#heard.get(name)?.values() ?? []])
            try {
                then(event);
            } catch (error) {
                reportError(error);
            }
    }

    /** @param {Kind} kind @param {Fields} fields @param {Body} [body]
     *  @param {CallOptions} [options] */
    #call(kind, fields, body, { timeout, signal } = {}) {
        const isAcknowledged = kind === 'EMIT' && fields.delivery > 0;
        if (this.#retries && (kind === 'SET' || kind === 'REMOVE' || isAcknowledged))
            return this.#retries.call(kind, fields, body, { timeout, signal });
        if (this.#retries && kind === 'FETCH')
            return this.#retries.repeat(options => this.#calls.call(kind, fields, body, options),
                { timeout, signal });
        return this.#calls.call(kind, fields, body, { timeout, signal });
    }

    /** @param {Kind} kind @param {Fields} fields
     *  @param {import('./calls.js').CallOptions} options */
    async #end(kind, fields, options) {
        try {
            await this.#calls.call(kind, fields, undefined,
                { isRepeatable: kind === 'UNSUBSCRIBE', ...options });
        } catch (error) {
            // A hung node has the message, and reads it if it continues.
            const { code, mayHaveRun } = /** @type {WeftError} */ (error);
            if (!ENDED.has(code) && !(code === 'TIMEOUT' && mayHaveRun)) throw error;
        }
    }

    /** @param {Connection} connection @param {boolean} isOver */
    #leave(connection, isOver) {
        if (isOver) {
            this.#shutdown?.lose(connection);
            connection.cancelRequests();
        }
        return this.#calls.leave(connection, isOver);
    }

    /** @param {import('./session.js').Opened} opened */
    #opened(opened) {
        const { isSameNode, isRecovered, isResumed, isMoved } = opened;
        const { rooms, rosters } = this.#rooms;
        this.#jobs.opened(isSameNode);
        if (opened.hasGap) { // a stream could wait forever for what was lost
            this.#calls.endStreams(lostPieces);
            for (const { task } of this.#jobs.held.values()) task.endStream?.(lostPieces);
        }
        if (!isSameNode) {
            rooms.renew();
            this.#handlers.renew();
            rosters.renew();
        } else if (isRecovered) {
            rosters.resume();
        }
        if (!isSameNode || !isRecovered) this.control.listeners.renew();
        if (isMoved || !isRecovered)
            this.#subscriptions.restartTexts(this.#session.takesDeltas, isMoved);
        if (isMoved) {
            this.#subscriptions.isMerging = true;
            this.#merging = new Merging(this.#subscriptions, this.#inbox.afterFormer, () => {
                this.#merging = null;
            });
        }
        if ((isMoved || !isRecovered) && this.#wasOpen)
            this.#subscriptions.renew(!isResumed, isSameNode);
        this.#inbox.opened(opened);
        this.#retries?.opened(isResumed);
        this.#wasOpen = true;
    }

    /** Takes a message about topics. After a move only one of two nodes is heard in the end.
     *  @param {Incoming} message @param {boolean} isFormer */
    #takeTopic(message, isFormer) {
        if (message.kind === 'MISSED' && this.#inbox.missed(message)) return;
        if (message.fields.is_late) {
            this.#subscriptions.takeLate(message);
            return;
        }
        if (message.kind === 'MISSED' || message.fields.number)
            this.#subscriptions.follow(message, isFormer);
        if (this.#merging) this.#merging.take(message, isFormer);
        else if (!isFormer) this.#subscriptions.take(message);
    }

    /** @param {Incoming} message @param {Connection} connection */
    #receive(message, connection) {
        const isFormer = connection !== this.#session.here;
        switch (message.kind) {
        case 'REQUEST':
        case 'REQUESTS':
            return this.#handlers.request(message, connection);
        case 'RENEW':
            return void this.#renewLogin();
        case 'PERMISSIONS_CHANGED':
            return this.#emit('permissions', {});
        case 'AUTHENTICATE':
            return this.#logins.decide(message, connection);
        case 'MISSING_TOPIC':
            return this.#logins.missing(message);
        case 'CANCEL':
            return cancelJob(message, connection);
        case 'STREAM_DATA':
            return this.#calls.piece(message, connection);
        case 'STREAM_ACK':
            return connection.requests.get(message.correlation)?.task
                .acknowledge?.(Number(message.fields.consumed ?? 0));
        case 'UNREGISTER':
            if (!isFormer && !this.#rooms.rooms.unregistered(message))
                this.#handlers.unregistered(message);
            return undefined;
        case 'UPDATE':
        case 'MISSED':
        case 'UNSUBSCRIBED':
        case 'SNAPSHOTS_SENT':
            return this.#takeTopic(message, isFormer);
        case 'DELIVER':
            return this.#inbox.deliver(message, connection);
        case 'SUBSCRIPTIONS':
            return this.#inbox.resumed(message);
        case 'EVENT':
            if (!message.fields.room) return this.control.listeners.event(message);
            return isFormer ? undefined : this.#rooms.rosters.event(message);
        case 'SPREAD':
        case 'PART':
            return this.#calls.part(message);
        case 'RESPONSES': {
            const { correlation, fields } = message, /** @type {number[]} */ numbers = [];
            return readPack(message, numbers).forEach((body, at) =>
                this.#calls.answer(numbers[at] ?? Number(correlation) + at, { fields, body }));
        }
        default:
            return this.#answer(message, connection);
        }
    }

    /** @param {Incoming} message @param {Connection} connection */
    #answer(message, connection) {
        const { kind, flags, correlation } = message, number = Number(correlation);
        if (typeof kind === 'number') {
            const text = `this client does not know messages of kind ${kind}`;
            if (flags & WANTS_ANSWER)
                this.#session.say(
                    { kind: 'ERROR', correlation, fields: { code: VERSION_MISMATCH, text } });
        } else if (kind === 'ERROR' && number === 0) {
            reportRefusal(new WeftError(errorName(message.fields.code), message.fields.text));
        } else if (!this.#calls.answer(number, message, connection) && kind === 'ERROR') {
            this.control.listeners.ended(message);
            this.#rooms.rosters.ended(message);
        }
    }
}
