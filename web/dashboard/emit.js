// emit.js - watches the emitted messages of a selector, and emits one. Nothing is watched until the
// operator asks, because a subscription draws all matching traffic of the cluster to this node.
import { note, to } from './address.js';
import { ask, fact } from './ask.js';
import { el, field, get, say, show } from './dom.js';
import { tell } from './events.js';
import { brief, count, moment, parse, some } from './format.js';
import { toSelector } from './search.js';

const MESSAGES_MAX = 200, HEADERS_MAX = 8;
const DRAW_MS = 200; // however fast messages arrive

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {import('../client/weft.js').Update} Update
 * @typedef {{ key: number, time: number, update: Update }} Received
 */

/** Reads `name=value` lines. @param {string} text @returns {[string, string][]} */
function parseHeaders(text) {
    return text.split('\n').filter(line => line.trim() !== '').map(line => {
        const at = line.indexOf('=');
        if (at < 0) throw new Error(`a header is name=value, not "${line}"`);
        return [line.slice(0, at).trim(), line.slice(at + 1)];
    });
}

/** @param {Received} received */
function messageRow({ key, time, update: { path, value, gone, isRetained, headers = [] } }) {
    return el('li', { 'data-key': String(key) }, el('time', moment(time)), el('b', path),
        el('span', el('span.value', gone ? '' : brief(value)),
            (gone || isRetained) && el('span.chip.soft', gone ? 'cleared' : 'retained'),
            headers.slice(0, HEADERS_MAX).map(([name, text]) =>
                el('span.chip', el('i', brief(name)), brief(text))),
            headers.length > HEADERS_MAX
            && el('span.soft', `and ${headers.length - HEADERS_MAX} more`)));
}

export class Emit {
    /** Ends the subscription. @type {AbortController | undefined} */ #watching;
    /** The oldest first. @type {Received[]} */ #messages = [];
    #state = '';
    #received = 0;
    #missed = 0;
    #isDrawing = false;
    /** @type {() => Client} */ #weft;

    /** @param {() => Client} weft */
    constructor(weft) {
        this.#weft = weft;
        get('watch-form').addEventListener('submit', event => {
            event.preventDefault();
            const selector = field('watch-selector').value.trim();
            note(to('emit', selector));
            this.#watch(selector);
        });
        get('watch-stop').addEventListener('click', () => {
            note(to('emit'));
            this.leave();
        });
        get('emit-form').addEventListener('submit', event => {
            event.preventDefault();
            const report = (/** @type {string} */ text, /** @type {string} */ kind) => {
                say(get('emit-said'), text);
                get('emit-said').className = kind;
            };
            this.#emit().then(text => report(text, 'soft'),
                error => report(error.message, 'error'));
        });
    }

    /** @param {import('./app.js').Place} place */
    enter({ what }) {
        if (what === '') return this.leave();
        field('watch-selector').value = what;
        this.#watch(what);
    }

    leave() {
        this.#watching?.abort();
        this.#watching = undefined;
        this.#state &&= 'Stopped';
        this.#draw();
    }

    async show() {}

    /** @param {string} selector */
    async #watch(selector) {
        this.leave();
        const weft = this.#weft(), { signal } = this.#watching = new AbortController();
        const fail = (/** @type {Error | undefined} */ error) => {
            if (signal.aborted) return;
            this.leave();
            say(get('watch-said'), error?.message ?? '');
        };
        this.#messages = [];
        this.#received = this.#missed = 0;
        this.#state = 'Subscribing';
        say(get('watch-said'), '');
        this.#draw();
        signal.addEventListener('abort',
            weft.on('ended', ({ what, error }) => what === 'subscription' && fail(error)));
        try {
            await weft.subscribe(toSelector(selector), (_, update) => this.#take(update),
                { emitted: true, replay: 'never', signal });
            if (!signal.aborted) this.#state = 'Watching';
            this.#draw();
        } catch (error) {
            fail(/** @type {Error} */ (error));
        }
    }

    /** @param {Update} update */
    #take(update) {
        if (!update.isEmitted) return; // a value or a published message
        if (update.missed) this.#missed += update.missed;
        else this.#messages.push({ key: ++this.#received, time: Date.now(), update });
        if (this.#messages.length > MESSAGES_MAX) this.#messages.shift();
        if (this.#isDrawing) return;
        this.#isDrawing = true;
        setTimeout(() => {
            this.#isDrawing = false;
            this.#draw();
        }, DRAW_MS);
    }

    #draw() {
        const missed = this.#missed > 0 ? `, ${count(this.#missed)} missed` : '';
        say(get('watch-note'), this.#state
            ? `${this.#state}: ${count(this.#received)} received${missed}`
            : 'Enter a selector to see its messages from now on, including those of MQTT clients.');
        /** @type {HTMLButtonElement} */ (get('watch-stop')).disabled = !this.#watching;
        show(get('emitted-lines'), this.#messages.map(messageRow).reverse());
    }

    /** Returns a description of the result. */
    async #emit() {
        const path = field('emit-path').value.trim(), text = field('emit-value').value;
        const value = parse(text, /** @type {any} */ (field('emit-type').value));
        const headers = parseHeaders(field('emit-headers').value);
        const delivery = /** @type {0 | 1 | 2} */ (Number(field('emit-delivery').value));
        const retain = field('emit-retain').checked;
        const { isYes } = await ask({
            title: `Emit to ${path}?`,
            what: [fact('Value', text), retain ? el('p', "It replaces the topic's value.") : null],
            yes: 'Emit it',
        });
        if (!isYes) return '';
        const { dropped } = await this.#weft().emit(path, value, { headers, delivery, retain });
        tell('', path, `emitted from here: ${brief(text)}`);
        if (delivery === 0 && !retain) return `Sent at ${moment(Date.now())}, unconfirmed.`;
        return `Emitted at ${moment(Date.now())}.`
            + (dropped > 0 ? ` Dropped for ${some(dropped, 'full inbox', 'full inboxes')}.` : '');
    }
}
