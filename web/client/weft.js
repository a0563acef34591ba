// weft.js - the JavaScript client of weft, for browsers and Node. README.md shows how to use it.
import { cancelled, checkSignal } from './calls.js';
import { Client } from './client.js';
import { bindContext } from './context.js';
import { milliseconds } from './durations.js';
import { hint, readOptions } from './hints.js';
import { checkHooks } from './hooks.js';
import { Typed } from './values.js';

const CONNECT_MS = 10000;

export { ProgramError as WeftError } from './errors.js';

/** @type {typeof import('./weft.js').typed} */
export const typed = (type, value) => new Typed(type, value);

/** @type {typeof import('./weft.js').connect} */
export async function connect(first = '/weft', second = {}) {
    const hasUrls = first?.constructor !== Object; // else they are options alone
    const urls = /** @type {string | string[]} */ (hasUrls ? first : '/weft');
    const options = readOptions(hasUrls ? second : first), { signal, wait } = options;
    const limit = wait ? Infinity : milliseconds(
        options.connectTimeout ?? options.timeout ?? CONNECT_MS, 'connectTimeout');
    checkSignal(signal);
    checkHooks(options);
    if (signal?.aborted) throw cancelled(signal, false);
    options.credentials = bindContext(options.credentials);
    options.onFailure = bindContext(options.onFailure);
    const client = new Client(urls, options), close = () => void client.detach();
    signal?.addEventListener('abort', close);
    if (signal) client.on('close', () => signal.removeEventListener('abort', close));
    const timer = setTimeout(() => hint(`there is still no session: ${client.failure}`),
        CONNECT_MS);
    try {
        await client.opened(limit);
    } catch (error) {
        throw signal?.aborted ? cancelled(signal, false) : error;
    } finally {
        clearTimeout(timer);
    }
    return client;
}
