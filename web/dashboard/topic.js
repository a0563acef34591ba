// topic.js - one topic: its whole value as it changes, or the messages that were kept of it.
import { to } from './address.js';
import { ask, fact } from './ask.js';
import { el, field, get, say, show } from './dom.js';
import { tell } from './events.js';
import { age, brief, bytes, expiry, moment, parse, some, whole } from './format.js';

const MESSAGES = 50, MESSAGES_MAX = 2000;

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').Update} Update
 * @typedef {import('../client/weft.js').Type} Type
 */

/** Whether a selector names the path. @param {string} selector @param {string} path */
export function isSelected(selector, path) {
    const parts = selector.split('/'), names = path.split('/');
    const isRest = parts[parts.length - 1] === '**' && parts.pop() !== undefined;
    return (isRest ? names.length >= parts.length : names.length === parts.length)
        && parts.every((part, at) => part === '+' || part === names[at]);
}

/** @param {any} value @param {string} [type] */
function describe(value, type = '') {
    if (type === 'double' || type === 'int64') return type;
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    return `${type}, ${bytes(value.byteLength ?? new TextEncoder().encode(text).length)}`;
}

/** @param {Update} message */
function messageRow({ number, time = 0, principal, session, value, amendedAt }) {
    return el('li', { 'data-key': String(number) }, el('time', moment(time)),
        el(principal ? 'b' : 'span.soft', principal ?? (session ? 'anonymous' : '')),
        el('span.value', whole(value), amendedAt ? el('span.soft', ' (replaced)') : ''));
}

export class Topic {
    #path = '';
    /** Ends the subscription. @type {AbortController | undefined} */ #standing;
    /** @type {Update | undefined} */ #last;
    /** By number. @type {Map<number, Update>} */ #messages = new Map();
    #isDrawing = false;
    /** @type {() => Client} */ #weft;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        get('earlier').addEventListener('click', () => this.#try(() => this.#readEarlier()));
        get('topic-remove').addEventListener('click', () => this.#try(() => this.#remove()));
        get('set-topic').addEventListener('submit', event => {
            event.preventDefault();
            this.#try(() => this.#set());
        });
    }

    /** @param {() => Promise<unknown>} what */
    async #try(what) {
        try {
            await what();
            say(get('topic-said'), '');
        } catch (error) {
            say(get('topic-said'), /** @type {Error} */ (error).message);
        }
    }

    /** @param {import('./app.js').Place} place */
    enter({ what }) {
        this.leave();
        this.#path = what;
        this.#last = undefined;
        this.#messages.clear();
        const names = what.split('/');
        show(get('topic-path'), ...names.slice(0, -1).flatMap((name, at) => [el('a',
            { href: to('topics', `${names.slice(0, at + 1).join('/')}/`) }, name), ' / ']),
        names[names.length - 1]);
        field('topic-value').value = '';
        say(get('topic-ttl'), '');
        say(get('topic-said'), '');
        this.#standing = new AbortController();
        this.#try(() => this.#watch(what, /** @type {AbortController} */ (this.#standing).signal));
    }

    leave() {
        this.#standing?.abort();
        this.#standing = undefined;
    }

    /** Polls the TTL, which updates do not carry. */
    async show() {
        const path = this.#path;
        this.#draw();
        const ttl = this.#last && !this.#last.gone ? await this.#readTtl(path) : undefined;
        if (path === this.#path) say(get('topic-ttl'), expiry(ttl));
    }

    /** @param {string} path */
    async #readTtl(path) {
        return (await this.#weft().fetch(path, { limit: 1, values: false })).topics[0]?.ttl;
    }

    /** @param {string} path @param {AbortSignal} signal */
    async #watch(path, signal) {
        const weft = this.#weft();
        await weft.subscribe(path, (_, update) => this.#note(update),
            { last: MESSAGES, amendments: true, signal });
        const [rules, below] = await Promise.all([weft.rules({ signal }).catch(() => []),
            weft.fetch(`${path}/**`, { limit: 1, values: false, signal })]);
        const rule = rules.filter(({ selector }) => isSelected(selector, path))
            .sort((a, b) => b.selector.length - a.selector.length)[0];
        say(get('topic-rule'), !rule ? '' : `Retention per path in ${rule.selector}: `
            + `${rule.last ? `the last ${some(rule.last, 'message')}` : 'all messages'}`
            + `${rule.age ? ` for ${age(rule.age / 1000)}` : ''}.`);
        const others = below.total - (below.topics[0]?.path === path ? 1 : 0);
        show(get('topic-below'), others > 0 && el('a', { href: to('topics', `${path}/`) },
            `${some(others, 'topic')} below it`));
        await this.show();
    }

    /** @param {Update} update */
    #note(update) {
        if (update.amends) {
            this.#amend(update);
        } else if (update.number === undefined) {
            // To be altered. What is typed stays while the value changes.
            if (!this.#last && !update.gone && !(update.value instanceof Uint8Array))
                field('topic-value').value ||= whole(update.value);
            this.#last = update;
        } else {
            this.#messages.set(update.number, update);
        }
        for (const number of this.#messages.keys()) {
            if (this.#messages.size <= MESSAGES_MAX) break;
            this.#messages.delete(number);
        }
        if (this.#isDrawing) return;
        this.#isDrawing = true;
        requestAnimationFrame(() => {
            this.#isDrawing = false;
            this.#draw();
        });
    }

    /** Erases or replaces a message that is shown. @param {Update} amendment */
    #amend({ amends, isErased, value, time }) {
        const target = amends?.toJSON?.();
        for (const [number, message] of this.#messages) {
            if (message.version?.toJSON?.() !== target) continue;
            if (isErased) this.#messages.delete(number);
            else this.#messages.set(number, { ...message, value, amendedAt: time });
        }
    }

    #draw() {
        const last = this.#last, isValue = last !== undefined && !last.gone;
        const messages = [...this.#messages.values()]
            .sort((a, b) => Number(b.number) - Number(a.number));
        const isBoard = messages.length > 0, value = isValue ? last.value : undefined;
        say(get('topic-type'), isValue ? describe(value, last.type)
            : isBoard ? 'messages' : last?.gone ? `gone: ${last.gone.replaceAll('_', ' ')}`
            : 'no value, and no messages were kept');
        say(get('topic-whole'), isValue ? whole(value) : '');
        get('topic-whole').hidden = get('topic-ttl').hidden = !isValue;
        get('topic-messages').hidden = !isBoard;
        get('topic-change').hidden = isBoard || last?.type === 'binary';
        get('topic-remove').hidden = !isValue && !isBoard;
        field('topic-new-type').disabled = isValue;
        if (isValue) field('topic-new-type').value = last.type ?? 'json';
        show(get('message-lines'), messages.map(messageRow));
        get('earlier').hidden = Number(messages[messages.length - 1]?.number ?? 1) <= 1;
    }

    async #readEarlier() {
        const first = Math.min(...this.#messages.keys());
        const page = await this.#weft().history(this.#path,
            { before: this.#messages.get(first)?.version, limit: 2 * MESSAGES });
        page.forEach(message => this.#note(message));
        if (page.length === 0) get('earlier').hidden = true;
    }

    async #set() {
        const path = this.#path, last = this.#last, isThere = last !== undefined && !last.gone;
        const type = /** @type {Type} */ (field('topic-new-type').value);
        const text = field('topic-value').value, value = parse(text, type);
        const { isYes } = await ask({
            title: `Set ${path}?`,
            what: [isThere ? fact('Current value', brief(last.value)) : el('p', 'New topic.'),
                fact('New value', text)],
            yes: 'Set it',
        });
        if (!isYes) return;
        // What somebody else has set meanwhile is not lost, and the value keeps its expiry.
        const options = isThere ? { ifVersion: last.version, ttl: await this.#readTtl(path) }
            : { ifAbsent: true };
        await this.#weft().set(path, value, options).catch(error => {
            throw error.code === 'UNSATISFIED_CONSTRAINT'
                ? new Error('It changed in the meantime, so nothing was set. Review it and retry.')
                : error;
        });
        tell('', path, `set from here: ${brief(text)}`);
    }

    async #remove() {
        const path = this.#path, { size } = this.#messages;
        const { isYes } = await ask({
            title: `Remove ${path}?`,
            what: [size > 0 ? el('p', 'All its messages are lost.')
            : fact('This value is lost:', brief(this.#last?.value))],
            yes: 'Remove it', no: 'Keep it',
        });
        if (!isYes) return;
        await this.#weft().remove(path);
        this.#messages.clear();
        this.#draw();
        tell('', path, 'removed from here');
    }
}
