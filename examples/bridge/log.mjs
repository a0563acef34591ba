// log.mjs - the bridge's log: sentences, or the lines of weftd (daemon/base/logger.c).

export const LOG_FORMATS = ['text', 'json'];
const REPEAT_MS = 60000;

/** Returns JSON without the control characters that a terminal interprets.
 *  @param {unknown} value */
const quote = value => JSON.stringify(value)
    .replace(/\p{Cc}/gu, found => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`);

export class Log {
    /** When each sentence was last logged. @type {Map<string, number>} */ #logged = new Map();
    #format;

    /** @param {string} [format] one of LOG_FORMATS, or none for sentences */
    constructor(format) {
        this.#format = format;
    }

    /** Logs a line, but the same one only once per minute.
     *  @param {'error' | 'warn' | 'info'} level @param {string} event
     *  @param {Record<string, string | number>} fields @param {string} sentence */
    write(level, event, fields, sentence) {
        if (Date.now() - (this.#logged.get(sentence) ?? 0) < REPEAT_MS) return;
        this.#logged.set(sentence, Date.now());
        const time = new Date().toISOString();
        const pairs = Object.entries(fields).map(([key, value]) =>
            `${key}=${/^[^ "\\=\p{Cc}]+$/u.test(`${value}`) ? value : quote(value)}`);
        console.error(this.#format === 'json' ? quote({ time, level, event, ...fields })
            : [time, ...this.#format ? [level, event, ...pairs] : [sentence]].join(' '));
    }

    /** Lets every line be logged again. */
    forget() {
        this.#logged.clear();
    }
}
