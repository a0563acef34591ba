// react.messages.js - the list behind useMessages: pages of history, merged with live messages and
// amendments. The subscription begins before the first page is read, so nothing falls in between.
import { mistake, WeftError } from './errors.js';
import { isNewer } from './places.js';
import { errorOfGone, isDenial, watchEnd } from './react.watchers.js';

/**
 * @typedef {import('./weft.js').Client} Client
 * @typedef {import('./weft.js').Update} Update
 * @typedef {import('./weft.js').Version} Version
 * @typedef {import('./react.watchers.js').Sink} Sink
 * @typedef {Update & { id: string, version: Version }} Message
 * @typedef {{ pageSize: number, max: number }} Limits
 */

/** @param {Version | undefined} version */
const idOf = version => version?.toJSON?.() ?? '';

/** @param {Update} update @returns {Message} */
const messageOf = update => /** @type {Message} */ ({ ...update, id: idOf(update.version) });

class MessageList {
    /** Ascending by version. Replaced by each change, because React compares identities.
     *  @type {Message[]} */ #messages = [];
    /** While a page is read: the amendments and removals since, which it may predate.
     *  @type {Update[] | undefined} */ #changes;
    /** Older messages precede this version. @type {Version | undefined} */ #before;
    /** @type {WeftError | undefined} */ #olderError;
    #isLoaded = false;
    #hasOlder = false;
    #missed = 0;
    #capacity;
    #pageSize;
    #read;
    #sink;

    /** @param {(before: Version | undefined, limit: number) => Promise<Update[]>} read
     *  @param {Limits} limits @param {Sink} sink */
    constructor(read, { pageSize, max }, sink) {
        this.#read = read;
        this.#pageSize = pageSize;
        this.#capacity = Math.max(max, pageSize);
        this.#sink = sink;
    }

    async loadFirst() {
        await this.#loadPage();
        this.#isLoaded = true;
        this.#report();
    }

    loadOlder = async () => {
        if (this.#changes || !this.#hasOlder || this.#sink.signal.aborted) return;
        const loading = this.#loadPage();
        this.#olderError = undefined;
        this.#report();
        try {
            await loading;
        } catch (error) {
            this.#olderError = /** @type {WeftError} */ (error);
            if (isDenial(this.#olderError)) this.#sink.fail(error);
        }
        this.#report();
    };

    /** Reads one message more than a page, to learn whether there are older ones. */
    async #loadPage() {
        const changes = this.#changes = /** @type {Update[]} */ ([]);
        try {
            const read = await this.#read(this.#before, this.#pageSize + 1);
            if (changes.some(({ gone }) => gone)) return; // later messages have arrived live
            const page = read.slice(-this.#pageSize).map(messageOf);
            this.#hasOlder = read.length > page.length;
            this.#before = page[0]?.version ?? this.#before;
            this.#merge(page);
            if (this.#isLoaded) this.#capacity += page.length;
            for (const change of changes) this.#amend(change);
        } finally {
            this.#changes = undefined;
        }
    }

    /** @param {Update} update */
    take(update) {
        // After a restart of the cluster, versions may begin anew, so the list is read again.
        const error = update.isUnknown
            ? new WeftError('OUTCOME_UNKNOWN', 'the end of the history is lost')
            : errorOfGone(update);
        if (error) return this.#sink.fail(error);
        if (update.missed) {
            this.#missed += update.missed;
        } else if (update.amends || update.gone) {
            this.#changes?.push(update);
            if (update.amends) this.#amend(update);
            else [this.#messages, this.#hasOlder] = [[], false];
        } else if (update.number !== undefined) { // else it is a value
            this.#merge([messageOf(update)]);
        }
        this.#report();
    }

    /** Adds messages that ascend by version. They replace those with the same version.
     *  @param {Message[]} more */
    #merge(more) {
        const last = this.#messages.at(-1), all = [...this.#messages, ...more];
        const isAppended = !last || more.length === 0 || isNewer(more[0].version, last.version);
        this.#messages = isAppended ? all
            : [...new Map(all.map(message => [message.id, message])).values()]
                .sort((a, b) => isNewer(a.version, b.version) ? 1 : -1);
    }

    /** Erases or replaces a message. @param {Update} amendment */
    #amend({ amends, isErased, value, type, time }) {
        const target = idOf(amends);
        this.#messages = this.#messages.flatMap(message => {
            if (message.id !== target) return [message];
            return isErased ? [] : [{ ...message, value, type, amendedAt: time }];
        });
    }

    #report() {
        if (!this.#isLoaded) return;
        // Dropping messages while a page is read would leave a gap after that page.
        if (this.#messages.length > this.#capacity && !this.#changes) {
            this.#messages = this.#messages.slice(-this.#capacity);
            this.#before = this.#messages[0].version;
            this.#hasOlder = true;
        }
        this.#sink.set({
            status: this.#messages.length > 0 || this.#hasOlder ? 'ready' : 'empty',
            messages: this.#messages, missed: this.#missed, hasOlder: this.#hasOlder,
            isLoadingOlder: this.#changes !== undefined, olderError: this.#olderError,
            loadOlder: this.loadOlder,
        });
    }
}

/** Reports a path's messages. @param {Client} client @param {string} path @param {Limits} limits
 *  @param {Sink} sink */
export async function watchMessages(client, path, limits, sink) {
    const options = { signal: sink.signal, timeout: Infinity };
    if (!Number.isInteger(limits.pageSize) || limits.pageSize < 1 || !(limits.max >= 1))
        throw mistake('pageSize must be a positive integer, and max at least 1');
    const list = new MessageList(
        (before, limit) => client.history(path, { ...options, before, limit }), limits, sink);
    watchEnd(client, 'subscription', path, sink);
    await client.subscribe(path, (_, update) => list.take(update),
        { ...options, last: 0, late: true, amendments: true });
    await list.loadFirst();
}
