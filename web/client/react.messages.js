// react.messages.js - the list behind useMessages: pages of history, merged with live messages and
// amendments. The subscription begins before the first page is read, so nothing falls in between.
// Where the history ends, pages come from the application's backend. Those messages have no
// `version`; they precede all others, in the backend's order.
import { mistake, ProgramError, WeftError } from './errors.js';
import { isNewer } from './places.js';
import { errorOfGone, isDenial, watchAccess, watchEnd } from './react.watchers.js';

/**
 * @typedef {import('./weft.js').Client} Client
 * @typedef {import('./weft.js').Update} Update
 * @typedef {import('./weft.js').Version} Version
 * @typedef {import('./react.watchers.js').Sink} Sink
 * @typedef {import('./react.js').Message & { version?: Version }} Message
 * @typedef {import('./react.js').MessagesOptions & { pageSize: number, max: number }} Options
 */

/** @param {Version | undefined} version */
const idOf = version => version?.toJSON?.() ?? '';

/** @param {Update} update @returns {Message} */
const messageOf = update => /** @type {Message} */ ({ ...update, id: idOf(update.version) });

/** @param {Message} a @param {Message} b */
const compare = ({ version: a }, { version: b }) =>
    (a && b ? isNewer(a, b) ? 1 : -1 : Number(!!a) - Number(!!b));

/** Throws unless each message has a version as its ID, because no erasure could find it otherwise.
 *  @param {unknown} page */
function checkStored(page) {
    if (!Array.isArray(page) || !page.every(message =>
        typeof message?.id === 'string' && /^\d+-[\da-f]+-\d+$/.test(message.id)))
        throw mistake('fetchOlder must return an array of { id, value }, where id is the ' +
            'version from publish() as a string');
}

class MessageList {
    /** The oldest first. Replaced by each change, because React compares identities.
     *  @type {Message[]} */ #messages = [];
    /** While a page is read: the amendments since, which it may predate. A read whose array is no
     *  longer here is obsolete. @type {Update[] | undefined} */ #changes;
    /** The history has unread messages before this version. @type {Version | undefined} */ #before;
    /** @type {WeftError | undefined} */ #olderError;
    #isLoaded = false;
    #hasStored = false; // the backend may have older messages
    #missed = 0;
    #capacity = 0;
    #client;
    #path;
    #options;
    #sink;

    /** @param {Client} client @param {string} path @param {Options} options @param {Sink} sink */
    constructor(client, path, options, sink) {
        this.#client = client;
        this.#path = path;
        this.#options = options;
        this.#sink = sink;
        watchAccess(client, path, sink, () => !this.#messages.at(-1)?.version);
    }

    /** Reads the newest page. Until it arrives, the hook keeps its previous result. */
    loadFirst() {
        const { max, pageSize, fetchOlder } = this.#options;
        this.#capacity = Math.max(max, pageSize);
        this.#before = undefined;
        this.#isLoaded = false;
        this.#hasStored = !!fetchOlder;
        return this.#load();
    }

    loadOlder = async () => {
        const hasOlder = this.#before || this.#hasStored;
        if (hasOlder && !this.#changes && !this.#sink.signal.aborted) await this.#load();
    };

    /** Reads a page from the history, and fills it up from the backend. Each read asks for one
     *  message more than it needs, to learn whether there are older ones. */
    async #load() {
        const changes = this.#changes = /** @type {Update[]} */ ([]), isFirst = !this.#isLoaded;
        const { pageSize, fetchOlder } = this.#options, { signal, fail } = this.#sink;
        const path = this.#path, add = (/** @type {Message[]} */ page) => {
            this.#merge(page);
            if (!isFirst) this.#capacity += page.length;
            for (const change of changes) this.#amend(change);
        };
        let left = pageSize;
        this.#olderError = undefined;
        this.#report();
        try {
            if (isFirst || this.#before) {
                const read = await this.#client.history(path,
                    { signal, timeout: Infinity, before: this.#before, limit: left + 1 });
                if (this.#changes !== changes) return;
                this.#before = read.length > left ? read[1].version : undefined;
                this.#messages = this.#messages.filter(message => !this.#isUnread(message));
                this.#isLoaded = true;
                add(read.slice(-left).map(messageOf));
                left -= read.length;
            }
            if (left > 0 && this.#hasStored && fetchOlder) {
                const [before] = this.#messages;
                if (before) this.#report();
                const read = await fetchOlder({ path, before, limit: left + 1, signal });
                if (this.#changes !== changes) return;
                checkStored(read);
                const shown = new Set(this.#messages.map(({ id }) => id));
                this.#hasStored = read.length > left;
                add(read.slice(-left).filter(({ id }) => !shown.has(id))
                    .map(message => ({ ...message, path, version: undefined })));
            }
        } catch (cause) {
            if (this.#changes !== changes) return;
            this.#olderError = cause instanceof ProgramError ? cause
                : new WeftError('HANDLER_ERROR', `fetchOlder failed: ${cause}`, { cause });
            if (!this.#isLoaded || (this.#before && isDenial(this.#olderError))) fail(cause);
        }
        this.#changes = undefined;
        this.#report();
    }

    /** Returns whether a message belongs to an older page, so that showing it would leave a gap.
     *  @param {{ version?: Version }} message */
    #isUnread({ version }) {
        return version && this.#before && isNewer(this.#before, version);
    }

    /** @param {Update} update */
    take(update) {
        // After a restart of the cluster, versions may begin anew, so the list is read again.
        const error = update.isUnknown
            ? new WeftError('OUTCOME_UNKNOWN', 'the end of the history is lost')
            : errorOfGone(update);
        if (error) return this.#sink.fail(error);
        if (update.gone) { // all later messages arrive live
            this.#messages = [];
            this.#changes = this.#before = undefined;
            this.#hasStored = !!this.#options.fetchOlder;
            this.#isLoaded = true;
        } else if (update.missed) { // a gap may hide the erasure of any shown message
            this.#missed += update.missed;
            this.#messages = [];
            void this.loadFirst();
        } else if (update.amends) {
            this.#changes?.push(update);
            this.#amend(update);
        } else if (update.number && (this.#changes || !this.#isUnread(update))) { // not a value
            this.#merge([messageOf(update)]);
        }
        this.#report();
    }

    /** Adds messages that are in order. They replace those with the same ID.
     *  @param {Message[]} more */
    #merge(more) {
        const shown = this.#messages, last = shown.at(-1), ids = new Set(more.map(({ id }) => id));
        const others = shown.filter(({ id }) => !ids.has(id));
        const isAppended = !last || more.length === 0 || compare(more[0], last) > 0;
        this.#messages = isAppended ? [...others, ...more] : [...more, ...others].sort(compare);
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
            this.#hasStored = !!this.#options.fetchOlder;
        }
        const hasOlder = !!this.#before || this.#hasStored;
        this.#sink.set({
            status: this.#messages.length > 0 || hasOlder ? 'ready' : 'empty',
            messages: this.#messages, missed: this.#missed, hasOlder,
            isLoadingOlder: this.#changes !== undefined, olderError: this.#olderError,
            loadOlder: this.loadOlder,
        });
    }
}

/** Reports a path's messages. @param {Client} client @param {string} path @param {Options} options
 *  @param {Sink} sink */
export async function watchMessages(client, path, options, sink) {
    if (!Number.isInteger(options.pageSize) || options.pageSize < 1 || !(options.max >= 1))
        throw mistake('pageSize must be a positive integer, and max at least 1');
    const list = new MessageList(client, path, options, sink);
    watchEnd(client, 'subscription', path, sink);
    await client.subscribe(path, (_, update) => list.take(update),
        { signal: sink.signal, timeout: Infinity, last: 0, late: true, amendments: true });
    await list.loadFirst();
}
