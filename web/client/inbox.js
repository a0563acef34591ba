// inbox.js - subscriptions with `emitted`: which callback gets which delivery, and when that is
// acknowledged.
//
// The node has one subscription, here an entry, per selector and group. Each callback that shares
// an entry is a consumer. An entry without consumers is stale: a durable session still has it.
//
// (I1) A delivery is acknowledged when all of its consumers have succeeded. One that fails is
//      called again, and a stale entry holds the delivery until it has a consumer or is dropped.
//      With `manualAck`, success is update.ack(). After `maxAttempts`, it is that of `deadLetter`.
// (I2) Only stop() and dropStale() remove a subscription from a durable session.
// (I3) UNSUBSCRIBE precedes the ACKs of what was not processed, so that a group can take it back.
// (I4) A retained message that was cleared while the client was away is reported as gone. The node
//      is asked for those that no replay has brought again, one page at a time and with pauses, so
//      that the program keeps its share of a rate limit.
// (I5) In a move, the new node replays retained values while the former one still delivers. A
//      replay is dropped if the former node has delivered a message for its path since then.
import { Acks } from './acks.js';
import { EMPTY, readGroups } from './codec.js';
import { bindContext } from './context.js';
import { INBOX_WINDOW } from './credit.js';
import { Digests } from './digests.js';
import { readDelivery } from './emitter.js';
import { mistake } from './errors.js';
import { Feed } from './feed.js';
import { hint } from './hints.js';
import { Overlap } from './overlap.js';
import { PathTree } from './paths.js';
import { Places } from './places.js';
import { disposable, restore, sleep, STANDING_MS } from './standing.js';
import { emittedUpdateOf, NOT_TAKEN, trimmed, updateOf } from './updates.js';

const REPLAYS = ['always', 'if_new', 'never'], IF_NEW = 1, NEVER = 2;
const RETRY_MS = 1000, RETRY_MAX_MS = 30000;
const RETAINED_MAX = 100000; // paths that an entry remembers
const MISSED_MAX = 1024; // paths whose losses a stale entry counts; others count for its selector
const COMPARE_MS = 250, PAGE = 10000;
const NO_ACKS = { ack() {}, nack() {} }; // for updates that are not in the inbox

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {{ fields: Fields, body: Uint8Array, acks: Acks, pending: number,
 *             isFormer: boolean, isKept: boolean }} Delivery
 *     pending: consumers and stale entries that have not finished with it.
 *     isKept: its body may be read more than once, so each callback gets a copy
 * @typedef {{ delivery: Delivery, failures: number, isRepeat?: boolean }} Job
 *     a delivery for one consumer. isRepeat: another consumer has left it unfinished
 * @typedef {{ then: import('./weft.js').Watcher, delivery: number, skipOwn: boolean,
 *             replay: number, isReady: boolean, hasGap?: boolean, overtaken?: Set<string>,
 *             manualAck: boolean, maxAttempts: number, feed?: Feed, attempts: number,
 *             digests?: Digests,
 *             deadLetter: import('./weft.js').SubscribeOptions['deadLetter'],
 *             waiting: Map<Job, ReturnType<typeof setTimeout> | undefined> }} Consumer
 *     waiting: the jobs that await a retry, with its timer, or else update.ack().
 *     attempts: how many have begun, and have no outcome yet.
 *     feed: with `conflate`, for all updates that are not in the inbox
 * @typedef {{ key: string, selector: string, group: string, tags: (number | bigint)[],
 *             consumers: Consumer[], offered: number, held: Job[],
 *             mayExist: boolean, isRenewing?: boolean, retained: Set<string>,
 *             unseen: Set<string>, missed: Map<string, number> }} Entry
 *     missed: the losses by path while it is stale; the empty path has an estimate.
 *     tags: its own, and that of another program which made it. mayExist: at the node.
 *     retained: paths of its retained messages. unseen: those not confirmed since a reconnection
 */

/** Derives a subscription's tag, so that it is the same in each process: FNV-1a, in 53 bits.
 *  @param {string} key */
function tagOf(key) {
    let hash = 0xcbf29ce484222325n;
    for (const byte of new TextEncoder().encode(key))
        hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
    return Number(BigInt.asUintN(53, hash));
}

/** @param {import('./weft.js').Watcher} then @param {import('./weft.js').SubscribeOptions} options
 *  @returns {Consumer} */
function consumerOf(then, { delivery, skipOwn, replay = 'always', last, late, amendments,
    manualAck, maxAttempts, deadLetter }) {
    if (typeof then !== 'function') throw mistake('the second argument must be a function');
    if (last !== undefined || late || amendments)
        throw mistake('last, late and amendments are for subscriptions without `emitted`');
    if (!REPLAYS.includes(replay))
        throw mistake(`replay is "${replay}", and can be ${REPLAYS.join(', ')}`);
    if (maxAttempts !== undefined && !(Number.isInteger(maxAttempts) && maxAttempts > 0))
        throw mistake(`maxAttempts is ${JSON.stringify(maxAttempts)}, and must be 1, 2 or more`);
    if (typeof deadLetter !== (maxAttempts ? 'function' : 'undefined'))
        throw mistake('maxAttempts and the function deadLetter require each other');
    return {
        then: !manualAck ? then
        : (value, update) => then(value, update.ack ? update : Object.assign(update, NO_ACKS)),
        delivery: readDelivery(delivery), skipOwn: !!skipOwn, replay: REPLAYS.indexOf(replay),
        manualAck: !!manualAck, maxAttempts: maxAttempts ?? Infinity,
        deadLetter: bindContext(deadLetter), isReady: false, waiting: new Map(), attempts: 0,
    };
}

/** Returns the callback for updates that are not in the inbox, and so are never retried. A consumer
 *  whose options expect failures survives these too, because the publisher chooses the level.
 *  @param {Consumer} consumer @returns {import('./weft.js').Watcher} */
function watcherOf({ then, manualAck, deadLetter }) {
    if (!manualAck && !deadLetter) return then;
    return (value, update) => {
        const log = (/** @type {unknown} */ error) =>
            console.error(`weft: the callback for "${update.path}" failed:`, error);
        try {
            const result = /** @type {any} */ (then(value, update));
            return typeof result?.then === 'function' ? Promise.resolve(result).catch(log) : result;
        } catch (error) {
            return log(error);
        }
    };
}

/** @param {Entry} entry @param {Fields} fields of a retained message */
function noteRetained({ retained, unseen }, { path, clears }) {
    unseen.delete(path);
    if (clears) retained.delete(path);
    else if (retained.size < RETAINED_MAX) retained.add(path);
}

export class Inbox {
    /** By group and selector. @type {Map<string, Entry>} */ #entries = new Map();
    /** @type {Map<number | bigint, Entry>} */ #byTag = new Map();
    /** Entries without a group. @type {PathTree<Entry>} */ #index = new PathTree();
    /** @type {PathTree<Entry>} */ #groups = new PathTree();
    /** Keys whose UNSUBSCRIBE is not confirmed. @type {Set<string>} */ #dropped = new Set();
    /** @type {WeakMap<Connection, Acks>} */ #acks = new WeakMap();
    #versions = new Places(); // of the last UPDATE of each path
    #overlap = new Overlap();
    #comparisons = 0; // a later one takes over
    /** Set during a shutdown. @type {(() => void) | undefined} */ #onWorkEnded;
    #wire;
    #session;

    /** @param {import('./client.js').Wire} wire @param {import('./session.js').Session} session */
    constructor(wire, session) {
        this.#wire = wire;
        this.#session = session;
    }

    // ---- subscribing ----

    /** @param {string} selector @param {import('./weft.js').Watcher} then
     *  @param {import('./weft.js').SubscribeOptions} options
     *  @param {boolean} [isLoop] the returned function is called implicitly */
    async subscribe(selector, then, options, isLoop = false) {
        const { group = '', timeout, signal } = options;
        const { delivery = this.#session.isDurable || group ? 1 : 0 } = options;
        const consumer = consumerOf(then, { ...options, delivery });
        if (typeof group !== 'string') throw mistake('group must be a string');
        if (options.conflate) consumer.feed = new Feed(this.#wire, watcherOf(consumer), isLoop);
        if (this.#session.isDurable && consumer.replay !== NEVER && !group)
            consumer.digests = new Digests();
        const entry = this.#entry(trimmed(selector), group);
        this.#dropped.delete(entry.key);
        entry.consumers.push(consumer);
        const subscribed = this.#wire.repeat(attempt =>
            this.#request(entry, consumer.replay, attempt), { timeout, signal }, STANDING_MS);
        let release = () => {};
        const end = async (/** @type {boolean} */ keeps) => {
            release();
            await this.#remove(entry, consumer, keeps);
        };
        const abort = () => void end(this.#session.isDurable).catch(() => {});
        if (!signal?.aborted) this.#release(entry);
        try {
            await subscribed;
        } catch (error) {
            entry.mayExist ||= /** @type {any} */ (error).mayHaveRun;
            if (entry.mayExist) abort();
            else if (entry.consumers.length > 1) void end(true);
            else this.#delete(entry);
            throw error;
        }
        consumer.isReady = entry.mayExist = true;
        release = this.#wire.onAbort(signal, abort);
        return disposable(() => end(isLoop && this.#session.isDurable));
    }

    /** Passes on what an entry has kept while it was stale. @param {Entry} entry */
    #release(entry) {
        const missed = [...entry.missed];
        entry.missed.clear();
        for (const job of entry.held.splice(0)) this.#offer(entry, job);
        for (const [path, count] of missed)
            this.#reportMissed(entry, path || entry.selector, count, !path);
    }

    /** Ends the subscriptions that have no consumer, and returns them.
     *  @param {import('./weft.js').CallOptions} [options] */
    async dropStale(options) {
        if (!this.#session.isDurable) return [];
        await this.#wire.roundTrip(options); // SUBSCRIPTIONS precedes the answer
        const stale = [...this.#entries.values()].filter(entry => entry.consumers.length === 0);
        await Promise.all(stale.map(entry => this.#unsubscribe(entry)));
        return stale.map(({ selector, group }) => ({ selector, group }));
    }

    /** Finds or adds an entry. @param {string} selector @param {string} group */
    #entry(selector, group) {
        const key = `${group}\0${selector}`;
        let entry = this.#entries.get(key);
        if (!entry) {
            entry = {
                key, selector, group, tags: [tagOf(key)], consumers: [], offered: 0, held: [],
                mayExist: false, retained: new Set(), unseen: new Set(), missed: new Map(),
            };
            this.#entries.set(key, entry);
            (group ? this.#groups : this.#index).add(selector, entry);
        }
        this.#byTag.set(entry.tags[0], entry);
        return entry;
    }

    /** Forgets an entry, and acknowledges what it holds. @param {Entry} entry */
    #delete(entry) {
        if (this.#entries.get(entry.key) !== entry) return;
        this.#entries.delete(entry.key);
        (entry.group ? this.#groups : this.#index).delete(entry.selector, entry);
        for (const tag of entry.tags) this.#byTag.delete(tag);
        for (const consumer of [...entry.consumers]) this.#detach(entry, consumer);
        for (const { delivery } of entry.held.splice(0)) this.#finish(delivery);
    }

    /** Sends SUBSCRIBE with options that serve all consumers. @param {Entry} entry
     *  @param {number} replay @param {import('./weft.js').CallOptions} [options] */
    #request({ selector, group, tags, consumers }, replay, options, restores = false) {
        return this.#wire.stand('SUBSCRIBE', {
            selector, emitted: true, group, tag: tags[0], replay, restores,
            delivery: Math.max(...consumers.map(({ delivery }) => delivery)),
            skip_own: consumers.every(({ skipOwn }) => skipOwn),
        }, options);
    }

    /** @param {Entry} entry @param {Consumer} consumer @param {boolean} keeps the entry */
    async #remove(entry, consumer, keeps) {
        if (!entry.consumers.includes(consumer)) return;
        this.#detach(entry, consumer);
        if (!keeps && entry.consumers.length === 0) await this.#unsubscribe(entry);
    }

    /** @param {Entry} entry @param {Consumer} consumer */
    #detach(entry, consumer) {
        entry.consumers = entry.consumers.filter(other => other !== consumer);
        consumer.feed?.end(true, false);
        for (const [job, timer] of consumer.waiting) {
            clearTimeout(timer);
            job.isRepeat = true;
            this.#giveBack(entry, job);
        }
        consumer.waiting.clear();
        this.#onWorkEnded?.();
    }

    /** @param {Entry} entry */
    async #unsubscribe(entry) {
        const { key, selector, group } = entry;
        this.acks?.flush();
        this.#dropped.add(key);
        const ended = this.#wire.end('UNSUBSCRIBE', { selector, emitted: true, group });
        this.#delete(entry);
        await ended;
        this.#dropped.delete(key);
    }

    // ---- the session's side ----

    /** Subscribes again if the node may lack something.
     *  @param {import('./session.js').Opened} opened */
    opened({ isSameNode, isRecovered, isMoved, isResumedByName }) {
        this.#overlap.prolong();
        if (isSameNode && isRecovered) return;
        if (isMoved) {
            this.#overlap.begin(this.afterFormer);
        } else {
            this.#versions = new Places();
            this.#noteGap(isSameNode || !!isResumedByName);
        }
        if (!isSameNode && !isResumedByName) {
            if (this.acks) this.acks.isMuted = true;
            this.#acks.delete(this.#session.here);
        }
        for (const entry of [...this.#entries.values()]) {
            const ready = entry.consumers.filter(({ isReady }) => isReady);
            for (const { overtaken, digests } of entry.consumers) {
                overtaken?.clear();
                if (!isResumedByName) digests?.clear();
            }
            if (entry.consumers.length === 0 && !isResumedByName) this.#delete(entry);
            if (ready.length === 0) continue;
            const replay = Math.min(...ready.map(consumer => consumer.replay));
            entry.isRenewing = true;
            if (!isMoved) entry.unseen = new Set(entry.retained);
            const send = () => this.#request(entry,
                isMoved ? Math.max(replay, IF_NEW) : replay, { timeout: Infinity }, true)
                .then(() => this.#reportGap(entry));
            restore(entry, () => entry.consumers.length > 0, send).catch(error => {
                if (this.#session.state === 'closed') return;
                for (const consumer of ready)
                    this.#remove(entry, consumer, this.#session.isDurable).catch(() => {});
                this.#wire.ended('subscription', entry.selector, error);
            });
        }
        void this.#compare();
    }

    /** Finds the retained messages that were cleared while the client was away (I4). */
    async #compare() {
        const mine = ++this.#comparisons;
        for (const entry of [...this.#entries.values()]) {
            const isDue = () => mine === this.#comparisons && entry.unseen.size > 0
                && entry.consumers.length > 0;
            for (let after = ''; isDue();) {
                await sleep(COMPARE_MS);
                if (!isDue() || entry.isRenewing) continue;
                try {
                    const { fields, body } = await this.#wire.call('FETCH',
                        { selector: entry.selector, after, limit: PAGE, without_values: true });
                    if (!isDue()) break;
                    const rows = readGroups(body, 'topic_row');
                    for (const { path } of rows) entry.unseen.delete(after = path);
                    if (rows.length >= (fields.total ?? 0)) this.#reportCleared(entry);
                } catch (error) {
                    if (/** @type {any} */ (error).code === 'ACCESS_DENIED') break;
                }
            }
        }
    }

    /** @param {Entry} entry */
    #reportCleared(entry) {
        for (const path of entry.unseen) {
            const fields = { path, is_retained: true, clears: true };
            noteRetained(entry, fields);
            for (const consumer of entry.consumers) {
                consumer.digests?.note(fields);
                this.#notify(consumer, emittedUpdateOf(fields, EMPTY, false));
            }
        }
    }

    /** No clock can tell that the former connection has caught up, because a link can lag by any
     *  amount. A call can: its answer follows all that the node had queued, except the messages
     *  behind a full window. @type {import('./overlap.js').AfterFormer} */
    afterFormer = (ms, then) => {
        const former = /** @type {Connection} */ (this.#session.former);
        let isCancelled = false, timer = setTimeout(() => ask().catch(() => {}), ms);
        const ask = async () => {
            const finished = this.#acks.get(former)?.finished ?? 0;
            await this.#wire.roundTrip({ timeout: Infinity }, former); // fails if that is lost
            if (isCancelled) return;
            if ((this.#acks.get(former)?.admitted ?? 0) - finished < INBOX_WINDOW / 2) then();
            else timer = setTimeout(() => ask().catch(() => {}), ms);
        };
        return () => {
            isCancelled = true;
            clearTimeout(timer);
        };
    };

    /** The former connection has ended. @param {boolean} isDrained its inbox was delivered */
    parted(isDrained) {
        this.#overlap.finish();
        if (isDrained) return;
        this.#noteGap(false);
        for (const entry of [...this.#entries.values()])
            if (!entry.isRenewing) this.#reportGap(entry);
    }

    /** Notes that messages may be lost: those of level 0, and the others with their inbox.
     *  @param {boolean} isInboxKept */
    #noteGap(isInboxKept) {
        for (const { consumers } of this.#entries.values())
            for (const each of consumers)
                each.hasGap ||= each.isReady && !(isInboxKept && each.delivery > 0);
    }

    /** Reports that once the subscription is in effect, so that a program that reloads its state
     *  then misses nothing in between. @param {Entry} entry */
    #reportGap(entry) {
        entry.isRenewing = false;
        for (const consumer of entry.consumers.filter(({ hasGap }) => hasGap)) {
            consumer.hasGap = false;
            this.#notify(consumer,
                { path: entry.selector, missed: 1, isUnknown: true, isEmitted: true });
        }
    }

    /** Those of the current connection, once it has delivered something. */
    get acks() {
        return this.#acks.get(this.#session.here);
    }

    /** Leaves further messages of a durable session or a group unacknowledged, for the next program
     *  or another member. @param {() => void} onWorkEnded called when `hasWork` may change */
    beginShutdown(onWorkEnded) {
        this.#onWorkEnded = onWorkEnded;
    }

    /** Whether a shutdown has to wait for a message. One that awaits a retry does not count. */
    get hasWork() {
        return [...this.#entries.values()].some(({ group, consumers }) =>
            (this.#session.isDurable || group) && consumers.some(({ attempts }) => attempts > 0));
    }

    /** The client is closed. Nothing more is acknowledged. */
    closed() {
        for (const entry of [...this.#entries.values()]) this.#delete(entry);
        this.#overlap.finish();
    }

    /** Takes SUBSCRIPTIONS of a resumed session. @param {Incoming} message */
    resumed({ body }) {
        for (const { selector, group = '', tag = 0 } of readGroups(body, 'subscription')) {
            const entry = this.#entry(selector, group);
            if (!entry.tags.includes(tag)) entry.tags.push(tag);
            this.#byTag.set(tag, entry);
            entry.mayExist = true;
            if (this.#dropped.has(entry.key)) this.#unsubscribe(entry).catch(() => {});
        }
    }

    // ---- receiving ----

    /** @param {string} path */
    #matching(path, index = this.#index) {
        const found = index.matching(path); // a leading wildcard skips the paths of the system
        return path[0] === '$' ? found.filter(({ selector }) => selector[0] === '$') : found;
    }

    /** Returns whether the node sends a path's UPDATEs for one of these subscriptions.
     *  @param {string} path */
    matches(path) {
        return this.#entries.size > 0 && this.#matching(path).length > 0;
    }

    /** Delivers a value that was set, or a published message.
     *  @param {Fields} fields @param {Uint8Array | import('./texts.js').Whole} body
     *  @param {boolean} [isMergeable] */
    update(fields, body, isMergeable) {
        if (this.#entries.size === 0) return;
        if (fields.is_emitted || fields.is_snapshot || fields.amends_term) return;
        const consumers = this.#matching(fields.path).flatMap(entry => entry.consumers);
        if (consumers.length === 0 || !this.#versions.take(fields)) return;
        for (const consumer of consumers) {
            if (!fields.number) consumer.digests?.note(fields, body);
            this.#notify(consumer, updateOf(fields, body), isMergeable);
        }
    }

    /** A topic is gone, so its versions may start again. @param {string} path */
    forget(path) {
        if (!this.#session.isMoving) this.#versions.forget(path);
    }

    /** Reports lost emitted messages. Returns false for a MISSED about published messages.
     *  @param {Incoming} message */
    missed({ fields: { path, count, term, is_unknown: isUnknown, is_selector: isSelector } }) {
        if (term || isUnknown || !count) return false;
        for (const entry of [...this.#matching(path), ...this.#matching(path, this.#groups)])
            if (!isSelector || entry.selector === path)
                this.#reportMissed(entry, path, count, !!isSelector);
        return true;
    }

    /** Reports lost messages, or keeps the report for the next consumer. @param {Entry} entry
     *  @param {string} path @param {number} count @param {boolean} isUnknown */
    #reportMissed({ consumers, missed }, path, count, isUnknown) {
        if (consumers.length === 0) {
            const key = !isUnknown && (missed.has(path) || missed.size < MISSED_MAX) ? path : '';
            missed.set(key, (missed.get(key) ?? 0) + count);
        }
        const flags = { isEmitted: true, ...isUnknown && { isUnknown } };
        for (const each of consumers) this.#notify(each, { path, missed: count, ...flags });
    }

    /** Takes DELIVER. @param {Incoming} message @param {Connection} connection */
    deliver({ fields, body }, connection) {
        let acks = this.#acks.get(connection);
        if (!acks) {
            acks = new Acks(ack => this.#wire.reply(connection, { kind: 'ACK', fields: ack }));
            this.#acks.set(connection, acks);
        }
        if (!acks.admit(fields)) return;
        if (this.#onWorkEnded && fields.position && (this.#session.isDurable || fields.is_group))
            return;
        const isFormer = connection !== this.#session.here;
        const delivery = { fields, body, acks, pending: 1, isFormer, isKept: true };
        if (this.#overlap.isHolding && !isFormer)
            this.#overlap.hold(() => this.#dispatch(delivery));
        else this.#dispatch(delivery);
    }

    /** @param {Delivery} delivery */
    #dispatch(delivery) {
        const { fields } = delivery, { path = '', tag = 0 } = fields;
        if (this.#overlap.isDuplicate(fields, this.#session.isMoving)) {
            delivery.acks.start(fields, {}); // through the other node
        } else {
            const isTagged = fields.is_group || fields.is_replay;
            const entries = isTagged ? [this.#byTag.get(tag)] : this.#matching(path);
            delivery.isKept = entries.length > 1;
            for (const entry of entries) {
                if (!entry) continue;
                if (fields.is_retained && !entry.group) noteRetained(entry, fields);
                delivery.pending++;
                this.#offer(entry, { delivery, failures: 0, isRepeat: false });
            }
        }
        this.#finish(delivery);
    }

    /** Passes a job to the entry's consumers, or holds it. @param {Entry} entry @param {Job} job */
    #offer(entry, job) {
        const { consumers, held } = entry, { delivery } = job, { fields } = delivery;
        if (consumers.length === 0 && fields.position && this.#entries.get(entry.key) === entry) {
            if (held.push(job) === INBOX_WINDOW)
                hint(`the session receives nothing more until the program subscribes to `
                    + `"${entry.selector}" again, or calls dropStaleSubscriptions()`);
            return;
        }
        const chosen = entry.group && consumers.length > 0
            ? [consumers[entry.offered++ % consumers.length]] : consumers;
        delivery.isKept ||= chosen.length > 1 || !!fields.position;
        for (const consumer of chosen) {
            if (fields.is_replay) {
                if (consumer.replay === NEVER || consumer.overtaken?.has(fields.path)
                    || consumer.digests?.has(fields, delivery.body)) continue;
            } else if (delivery.isFormer && fields.is_retained) {
                (consumer.overtaken ??= new Set()).add(fields.path);
            }
            if (fields.is_replay || fields.is_retained)
                consumer.digests?.note(fields, delivery.body);
            delivery.pending++;
            this.#run(entry, consumer, { ...job });
        }
        this.#finish(delivery);
    }

    /** Handles a job whose consumer has stopped. @param {Entry} entry @param {Job} job */
    #giveBack(entry, job) {
        if (entry.group || entry.consumers.length === 0) this.#offer(entry, job);
        else this.#finish(job.delivery);
    }

    /** @param {Entry} entry @param {Consumer} consumer @param {Job} job */
    #run(entry, consumer, job) {
        const { delivery } = job, { fields, body } = delivery;
        if (fields.position) consumer.feed?.flush(fields.path);
        if (!entry.consumers.includes(consumer)) return this.#giveBack(entry, job);
        const update = emittedUpdateOf(fields, body, job.failures > 0 || !!job.isRepeat,
            delivery.isKept);
        if (!fields.position) return this.#notify(consumer, update);
        delivery.acks.start(fields, update);
        const { ack, nack, leave } = this.#attempt(entry, consumer, job);
        if (consumer.manualAck) Object.assign(update, { ack, nack });
        return this.#call(() => consumer.then(update.value, update), result => {
            if (result === NOT_TAKEN) leave();
            else if (!consumer.manualAck) ack();
        }, error => {
            console.error(`weft: the callback for "${fields.path}" failed`
                + `${consumer.manualAck ? '' : ', so its message is not acknowledged'}:`, error);
            nack(error);
        });
    }

    /** Passes on an update that is not in the inbox.
     *  @param {Consumer} consumer @param {any} update @param {boolean} [isMergeable] */
    #notify(consumer, update, isMergeable) {
        if (consumer.feed) consumer.feed.put(update, isMergeable);
        else this.#wire.tell(watcherOf(consumer), update.value, update);
    }

    /** Returns the functions that end an attempt. Only the first outcome counts.
     *  @param {Entry} entry @param {Consumer} consumer @param {Job} job */
    #attempt(entry, consumer, job) {
        let isOpen = true;
        if (consumer.manualAck) consumer.waiting.set(job, undefined);
        consumer.attempts++;
        const take = () => {
            if (!isOpen || (consumer.manualAck && !consumer.waiting.delete(job))) return false;
            consumer.attempts--;
            this.#onWorkEnded?.();
            return true;
        };
        // A program may leave its loop and then acknowledge the batch, which the entry now holds.
        const reclaim = () => isOpen && entry.held.includes(job)
            && entry.held.splice(entry.held.indexOf(job), 1);
        return {
            ack: () => {
                if (take() || reclaim()) this.#finish(job.delivery);
                isOpen = false;
            },
            nack: (/** @type {unknown} */ error) => {
                const isTaken = take();
                isOpen = false;
                if (isTaken) this.#fail(entry, consumer, job, error);
            },
            leave: () => {
                job.isRepeat = true;
                if (take()) this.#giveBack(entry, job);
            },
        };
    }

    /** Calls the program, whose function may be asynchronous. @param {() => any} callback
     *  @param {(result: unknown) => void} succeeded @param {(error: unknown) => void} failed */
    #call(callback, succeeded, failed) {
        try {
            const result = callback();
            if (typeof result?.then !== 'function') succeeded(result);
            else this.#wire.hold(Promise.resolve(result).then(succeeded, failed));
        } catch (error) {
            failed(error);
        }
    }

    /** Retries a job, or after its last attempt calls `deadLetter` until that succeeds.
     *  @param {Entry} entry @param {Consumer} consumer @param {Job} job @param {unknown} error */
    #fail(entry, consumer, job, error) {
        const { delivery } = job, { fields, body } = delivery, { deadLetter } = consumer;
        if (!deadLetter && delivery.acks.fail(fields) === INBOX_WINDOW)
            hint(`the session receives nothing more, because ${INBOX_WINDOW} messages keep `
                + `failing. Subscribe to "${entry.selector}" with maxAttempts and deadLetter`);
        if (++job.failures < consumer.maxAttempts || !entry.consumers.includes(consumer))
            return this.#retry(entry, consumer, job, () => this.#run(entry, consumer, job));
        return this.#call(() => deadLetter?.(emittedUpdateOf(fields, body, true), error),
            () => this.#finish(delivery), failure => {
                console.error(`weft: deadLetter failed for "${fields.path}", so its message is not `
                    + 'acknowledged:', failure);
                this.#retry(entry, consumer, job, () => this.#fail(entry, consumer, job, error));
            });
    }

    /** Takes the step after a pause. The pauses of `deadLetter` start again at the shortest.
     *  @param {Entry} entry @param {Consumer} consumer @param {Job} job @param {() => void} step */
    #retry(entry, consumer, job, step) {
        if (!entry.consumers.includes(consumer)) return this.#giveBack(entry, job);
        const { failures } = job, { maxAttempts } = consumer;
        const doublings = failures - (failures < maxAttempts ? 1 : maxAttempts);
        consumer.waiting.set(job, setTimeout(() => {
            consumer.waiting.delete(job);
            step();
        }, Math.min(RETRY_MS * 2 ** doublings, RETRY_MAX_MS)));
        return undefined;
    }

    /** @param {Delivery} delivery */
    #finish(delivery) {
        if (--delivery.pending === 0) delivery.acks.settle(delivery.fields);
    }
}
