// subscriptions.js - which function is told of which topic. Subscribes again at each new node.
//
// Each subscription knows the version that it was told last of each topic. So it is told each
// change once, though a new node sends all values again, and it learns which topics are gone.
//
// A node sends a topic once, however many selectors mean it. So the last value is kept here for
// subscriptions that begin later.
//
// Messages are published to a path that has no value. Subscriptions with `last` miss none: see
// places.js. For the others a gap is a resync.
import { MERGEABLE } from './codec.js';
import { mistake } from './errors.js';
import { Feed } from './feed.js';
import { isNewer, Places } from './places.js';
import { PathMap, PathTree, selectorPattern } from './paths.js';
import { restore, sleep, stand } from './standing.js';
import { Texts, Whole } from './texts.js';
import { trimmed, updateOf } from './updates.js';
import { versionOf } from './versions.js';

const GONE = ['', 'requested', 'authorization', 'back_pressure', 'removed'];
const EMITTED_OPTIONS = /** @type {const} */ (['delivery', 'group', 'skipOwn', 'replay',
    'manualAck', 'maxAttempts', 'deadLetter', 'conflate']);
const FIRST = { term: 0, instance: 0, n: 0 };
const LAST_MAX = 10000, ALL = 2 ** 32 - 1; // as `last` on the wire: all that follow the places
// Of places: in one SUBSCRIBE, and in those of all selectors, which wait to be sent together.
const PLACES_BYTES_MAX = 256 * 1024, ALL_PLACES_BYTES_MAX = 4 * 1024 * 1024;

/**
 * @typedef {import('./weft.js').Version} Version
 * @typedef {import('./weft.js').Watcher} Watcher
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {{ selector: string, feed: Feed, isReady: boolean,
 *             told: Map<string, Told>, places: Places, last?: number, isBehind?: boolean,
 *             late?: boolean, amendments?: boolean, held: Incoming[],
 *             endProbe?: () => void }} Subscription
 *     isBehind: until SUBSCRIBE is done, the node's messages are left out: they come again.
 *     held: messages of the new node while two nodes send
 * @typedef {{ version: Version, round: number, isGone?: boolean, isRemoval?: boolean }} Told
 *     isGone: kept while two nodes send topics, so that the other one's older value is dropped.
 *     isRemoval: the version is that of a removal, which a value of the same version supersedes.
 * @typedef {{ version: Version, round: number, type: number, body: Uint8Array | Whole }} Value
 */

/** Returns whether the message is an amendment that the subscription did not ask for. The node
 *  sends amendments to the whole session.
 *  @param {Subscription} subscription @param {import('./codec.js').Fields} fields */
function isHidden({ amendments }, fields) {
    return !!fields.amends_term && !amendments;
}

/** Returns bytes that do not keep a large frame in memory. @param {Uint8Array | Whole} body */
function compact(body) {
    if (body instanceof Whole) return body;
    return body.buffer.byteLength > 2 * body.length + 512 ? body.slice() : body;
}

const MERGE_POLL_MS = 50;

export class Subscriptions {
    /** What the present node has not accepted yet. @type {WeakSet<Set<Subscription>>} */
    #unrestored = new WeakSet();
    /** By selector. @type {Map<string, Set<Subscription>>} */ #subscriptions = new Map();
    /** @type {PathTree<Subscription>} */ #index = new PathTree();
    /** Those that the node still sends for. @type {PathTree<Subscription>} */
    #leaving = new PathTree();
    /** The last ones of all topics that the node sends. @type {PathMap<Value>} */
    #values = new PathMap();
    /** Of the session's node, and of the one that it left. @type {Texts | undefined} */ #texts;
    /** @type {Texts | undefined} */ #formerTexts;
    #inbox;
    /** What operators subscribed the session to. @type {Subscription} */ #pushed;
    /** @type {import('./client.js').Wire} */ #wire;
    #round = 0; // counts how often all selectors were subscribed again
    #hasMoved = false; // away from a node that drains, and the new one has not sent all yet
    isMerging = false; // two nodes send topics

    /** @param {import('./client.js').Wire} wire
     *  @param {import('./inbox.js').Inbox} inbox its subscriptions get values and messages, too */
    constructor(wire, inbox) {
        this.#wire = wire;
        this.#inbox = inbox;
        this.#pushed = {
            selector: '', isReady: true, told: new Map(), places: new Places(), held: [],
            feed: new Feed(wire, (_, update) => wire.emit('pushed', update)),
        };
    }

    /** @param {string} selector @param {Watcher} then
     *  @param {import('./weft.js').SubscribeOptions} [options] @param {boolean} [isLoop] */
    async subscribe(selector, then, options = {}, isLoop = false) {
        if (typeof then !== 'function') throw mistake('the second argument must be a function');
        const { last } = options, late = !!options.late, amendments = !!options.amendments;
        const path = trimmed(selector);
        for (const name of EMITTED_OPTIONS)
            if (options[name] !== undefined) throw mistake(`${name} requires \`emitted: true\``);
        if (last !== undefined && !(Number.isInteger(last) && last >= 0 && last <= LAST_MAX))
            throw mistake(`last is ${last}, and can be 0 to ${LAST_MAX}`);
        /** @type {Subscription} */
        const subscription = {
            selector: path, isReady: false, feed: new Feed(this.#wire, then, isLoop),
            told: new Map(), places: new Places(), last, late, amendments, held: [],
        };
        const sharing = this.#subscriptions.get(path) ?? new Set();
        this.#subscriptions.set(path, sharing.add(subscription));
        this.#index.add(path, subscription);
        subscription.endProbe = this.#wire.probe(path);
        return stand(this.#wire, {
            begin: async attempt => {
                await this.#say(path, last === undefined ? [] : [subscription],
                    { last: last === undefined ? undefined : last + 1, late, amendments }, attempt);
                subscription.isReady = true;
                this.#tellPresent(subscription);
            },
            forget: () => this.#drop(subscription, true) && !this.#subscriptions.has(path),
            end: async () => {
                // The values of a controller's subscription can follow DONE in the same frame.
                const done = () => this.#leaving.delete(path, subscription);
                this.#leaving.add(path, subscription);
                await this.#wire.end('UNSUBSCRIBE', { selector: path, keeps_pushed: true }, done)
                    .finally(done);
            },
        }, options);
    }

    /** Subscribes at the node.
     *  @param {string} selector @param {Subscription[]} behind what gets past messages
     *  @param {import('./codec.js').Fields} fields
     *  @param {import('./calls.js').CallOptions & { body?: Uint8Array }} [options] */
    #say(selector, behind, fields, options) {
        for (const subscription of behind) subscription.isBehind = true;
        const done = (/** @type {import('./calls.js').Answer} */ answer) => {
            for (const subscription of behind) subscription.isBehind = false;
            options?.done?.(answer);
        };
        return this.#wire.stand('SUBSCRIBE', { selector, ...fields },
            behind.length > 0 ? { ...options, done } : options);
    }

    /** Tells a new subscription what the others know. The node does not send that again.
     *  @param {Subscription} subscription */
    #tellPresent(subscription) {
        for (const path of this.#values.select(subscription.selector)) {
            const value = this.#values.get(path);
            if (!value || subscription.told.has(path)) continue;
            const { version, round, type, body } = value;
            subscription.told.set(path, { version, round });
            this.#tell(subscription, { path, type, ...version, is_snapshot: true }, body);
        }
    }

    /** Delivers the values that controllers have pushed while the program had no listener. */
    tellPushed() {
        for (const path of this.#pushed.told.keys()) {
            const value = this.#values.get(path);
            if (!value || !this.#matching(path).includes(this.#pushed)) continue;
            const { version, type, body } = value;
            this.#tell(this.#pushed, { path, type, ...version, is_snapshot: true }, body);
        }
    }

    /** @returns {Iterable<Subscription>} */
    * #all() {
        for (const sharing of this.#subscriptions.values()) yield* sharing;
        yield this.#pushed;
    }

    /** The session is over. @param {boolean} isOwnWish */
    closed(isOwnWish) {
        for (const { feed } of this.#all()) feed.end(isOwnWish);
    }

    /** @param {Subscription} subscription @param {boolean} isOwnWish */
    #drop(subscription, isOwnWish) {
        subscription.feed.end(isOwnWish);
        const sharing = this.#subscriptions.get(subscription.selector);
        this.#index.delete(subscription.selector, subscription);
        subscription.endProbe?.();
        const isThere = sharing?.delete(subscription) ?? false;
        if (sharing?.size === 0) this.#subscriptions.delete(subscription.selector);
        for (const path of subscription.told.keys()) { // of others the node sends no more changes
            const isUser = (/** @type {Subscription} */ each) =>
                each !== this.#pushed || each.told.has(path) || this.#wire.isHeard('pushed');
            if (this.#matching(path).some(isUser)) continue;
            this.#values.delete(path);
            if (!this.#inbox.matches(path)) this.#texts?.forget(path);
        }
        return isThere;
    }

    /** Begins without bases: the node is another one, or differences may be lost.
     *  @param {boolean} takesDeltas @param {boolean} isMoved the former node still sends */
    restartTexts(takesDeltas, isMoved) {
        this.#texts?.retire();
        if (isMoved) this.#formerTexts = this.#texts;
        this.#texts = new Texts(this.#wire, {
            isWanted: path => this.#matching(path).length > 0 || this.#inbox.matches(path),
            fetched: (fields, body) => this.#update(fields, body, this.#texts),
        }, takesDeltas);
    }

    /** Subscribes to everything again: the node is another one, or some of its messages were lost.
     *  @param {boolean} isNewSession versions may then begin anew, as the whole mesh may have
     *  @param {boolean} [isSameNode] it does not send the topics of controllers again */
    renew(isNewSession, isSameNode = false) {
        this.#round++;
        if (isSameNode) for (const topic of this.#pushed.told.values()) topic.round = this.#round;
        this.#hasMoved = this.isMerging;
        if (isNewSession) {
            this.#values.clear();
            for (const { told } of this.#all())
                for (const topic of told.values()) topic.version = FIRST;
        }
        if (!this.isMerging)
            for (const { last, places } of this.#all()) if (last === undefined) places.restart();
        const ready = [...this.#subscriptions].filter(([, sharing]) =>
            [...sharing].some(subscription => subscription.isReady));
        if (ready.length === 0 && this.#pushed.told.size > 0 && !isSameNode)
            this.#say('**', [], { wants_end: true, only_end: true }).catch(() => {});
        const room = Math.min(PLACES_BYTES_MAX, ALL_PLACES_BYTES_MAX / ready.length);
        for (const [selector, sharing] of ready) {
            const wantsEnd = selector === ready.at(-1)?.[0];
            const behind = [...sharing].filter(each => each.isReady && each.last !== undefined);
            const last = behind.length > 0 ? ALL : undefined;
            const fields = {
                last, late: [...sharing].some(one => one.late),
                amendments: [...sharing].some(one => one.amendments),
                restores: [...sharing].every(one => one.isReady),
            };
            const done = () => this.#unrestored.delete(sharing);
            const isWanted = () => this.#subscriptions.get(selector) === sharing;
            this.#unrestored.add(sharing);
            restore(sharing, isWanted, async isRetry => {
                // A merge holds an earlier SNAPSHOTS_SENT, which would seem to cover this selector.
                while (isRetry && this.isMerging) await sleep(MERGE_POLL_MS);
                if (!isWanted()) return;
                const body = Places.write(behind.map(({ places }) => places), room);
                await this.#say(selector, behind, { ...fields, wants_end: wantsEnd || isRetry },
                    { body, done });
            }).catch(error => {
                sharing.forEach(subscription => this.#drop(subscription, false));
                this.#wire.ended('subscription', selector, error);
            });
        }
    }

    /** @param {string} path */
    #matching(path) {
        const matching = this.#index.matching(path);
        return matching.length > 0 || !this.#isPushed(path) ? matching : [this.#pushed];
    }

    /** @param {string} path of a topic that no subscription means */
    #isPushed(path) {
        return !this.#inbox.matches(path) && this.#leaving.matching(path).length === 0;
    }

    /** @param {Incoming} message @param {boolean} [isFormer] */
    take(message, isFormer = false) {
        const { kind, fields, body } = message, texts = isFormer ? this.#formerTexts : this.#texts;
        const isMergeable = !!(message.flags & MERGEABLE);
        if (kind === 'UPDATE' && fields.number) this.#message(message);
        else if (kind === 'UPDATE') this.#update(fields, body, texts, isMergeable);
        else if (kind === 'UNSUBSCRIBED') this.#unsubscribed(message, texts);
        else if (kind === 'SNAPSHOTS_SENT') this.#snapshotsSent();
    }

    /** Whether all that want the topic were told this version or a newer one.
     *  @param {string} path @param {Version & { number?: number }} wanted */
    isTold(path, wanted) {
        return this.#matching(path).every(({ told, places }) => {
            const known = wanted.number ? places.get(path) : told.get(path)?.version;
            return known !== undefined && !isNewer(wanted, known);
        });
    }

    /** @param {Subscription} subscription @param {import('./codec.js').Fields} fields
     *  @param {Uint8Array | Whole} body @param {boolean} [isMergeable] */
    #tell({ feed, endProbe }, fields, body, isMergeable) {
        endProbe?.();
        feed.put(updateOf(fields, body), isMergeable);
    }

    /** Tells a message, or that some are missing, to subscriptions with `last`. The present node
     *  sends them all that follows their places. While the former one sends, too, that waits.
     *  @param {Incoming} message @param {boolean} isFormer */
    follow(message, isFormer) {
        if (isFormer && (!this.isMerging || message.kind === 'MISSED')) return;
        for (const subscription of this.#matching(message.fields.path)) {
            if (subscription.last === undefined || (subscription.isBehind && !isFormer)) continue;
            if (this.isMerging && !isFormer) subscription.held.push(message);
            else this.#follow(subscription, message, this.#hasMoved);
        }
    }

    /** @param {Subscription} subscription @param {Incoming} message
     *  @param {boolean} hasMoved the former node may have told some since */
    #follow(subscription, { kind, fields, body }, hasMoved) {
        const { places, feed } = subscription, { path } = fields;
        const isMissed = kind === 'MISSED';
        const missed = isMissed ? places.miss(fields, hasMoved) : places.lostBefore(fields);
        const isNew = !isMissed && places.take(fields);
        const flags = fields.is_unknown && { isUnknown: true };
        if (missed > 0) feed.put({ path, missed, ...flags });
        if (isNew && !isHidden(subscription, fields)) this.#tell(subscription, fields, body);
    }

    /** Delivers a message from the other side of a healed partition to subscriptions with `late`.
     *  The others count it as missed if they have `last`. @param {Incoming} message */
    takeLate({ fields, body }) {
        const { path } = fields;
        for (const subscription of this.#matching(path)) {
            if (isHidden(subscription, fields)) continue;
            const { places, late, last, isBehind, feed } = subscription, place = places.get(path);
            const isReplayed = isBehind && (!place || isNewer(versionOf(fields), place));
            if (isReplayed || (!late && last === undefined) || !places.takeLate(fields)) continue;
            if (late) this.#tell(subscription, fields, body);
            else feed.put({ path, missed: 1 });
        }
    }

    /** Tells a message to the other subscriptions.
     *  @param {Incoming} message */
    #message({ fields, body }) {
        const { path, number } = fields, matching = this.#matching(path);
        const others = matching.filter(({ last }) => last === undefined);
        this.#inbox.update(fields, body);
        if (fields.is_snapshot && others.length < matching.length) return; // for one with `last`
        for (const subscription of others) {
            const { places } = subscription, known = places.get(path);
            if (!places.take(fields)) continue;
            const isGap = known !== undefined && number !== known.number + 1;
            const isResync = fields.is_resync || isGap;
            if (!isHidden(subscription, fields))
                this.#tell(subscription, { ...fields, is_resync: isResync }, body);
            else if (isResync) places.set({ ...fields, number: 0 }); // the next one reports the gap
        }
    }

    /** @param {import('./codec.js').Fields} fields @param {Uint8Array} sent
     *  @param {Texts} [texts] of the node that sent it @param {boolean} [isMergeable] */
    #update(fields, sent, texts, isMergeable) {
        const body = texts?.take(fields, sent);
        if (!body) return;
        this.#inbox.update(fields, body, isMergeable);
        const { path, type, term, instance, n } = fields, version = { term, instance, n };
        const last = this.#values.get(path), round = this.#round;
        if (last) last.round = round;
        for (const subscription of this.#matching(path)) {
            const known = subscription.told.get(path);
            if (known && (known.isRemoval ? isNewer(known.version, version)
                : !isNewer(version, known.version))) {
                known.round = round;
                continue;
            }
            if (known && !known.isGone) {
                known.version = version;
                known.round = round;
            } else {
                subscription.told.set(path, { version, round });
            }
            subscription.places.forget(path);
            if (this.#values.get(path)?.version !== version)
                this.#values.set(path, { version, round, type, body: compact(body) });
            this.#tell(subscription, fields, body, isMergeable);
        }
    }

    /** A topic is gone, or another session has ended a subscription.
     *  @param {Incoming} message @param {Texts} [texts] */
    #unsubscribed({ fields }, texts) {
        const { path, selector, reason } = fields, gone = GONE[reason] ?? String(reason);
        if (selector) {
            this.#subscriptions.get(selector)?.forEach(each => this.#drop(each, false));
            const pattern = selectorPattern(selector), { told, feed } = this.#pushed;
            feed.end(false);
            for (const known of told.keys()) {
                if (!(pattern?.test(known) ?? selector === known)) continue;
                told.delete(known);
                if (this.#matching(known).includes(this.#pushed)) this.#values.delete(known);
            }
            this.#wire.ended('subscription', selector);
        } else {
            const version = fields.term ? /** @type {Version} */ (fields) : undefined;
            texts?.forget(path);
            this.#inbox.forget(path);
            for (const subscription of this.#matching(path))
                this.#forget(subscription, path, gone, version);
        }
    }

    /** @param {Subscription} subscription @param {string} path @param {string} gone
     *  @param {Version} [version] of the removal */
    #forget(subscription, path, gone, version) {
        const known = subscription.told.get(path), place = subscription.places.get(path);
        if (place && !(version && isNewer(place, version))) {
            if (gone === 'authorization') subscription.places.revoke(path);
            else subscription.places.forget(path);
            subscription.feed.put({ path, gone });
        }
        if (!known || known.isGone || (version && isNewer(known.version, version))) return;
        if (this.isMerging)
            Object.assign(known, { isGone: true }, version && { version, isRemoval: true });
        else subscription.told.delete(path);
        this.#values.delete(path);
        subscription.feed.put({ path, gone });
    }

    /** Only one node sends topics from here on. */
    endMerging() {
        this.isMerging = false;
        this.#formerTexts = undefined;
        for (const subscription of this.#all()) {
            const { told, held } = subscription;
            for (const [path, { isGone }] of told) if (isGone) told.delete(path);
            for (const message of held.splice(0)) this.#follow(subscription, message, true);
        }
    }

    /** The node has sent all values again. What did not come is gone. */
    #snapshotsSent() {
        this.#hasMoved = false;
        for (const subscription of this.#all()) {
            const sharing = this.#subscriptions.get(subscription.selector);
            if (sharing && this.#unrestored.has(sharing)) continue; // its retry asks for another
            for (const [path, { round }] of subscription.told)
                if (round < this.#round) this.#forget(subscription, path, 'removed');
        }
    }
}
