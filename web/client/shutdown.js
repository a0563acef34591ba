// shutdown.js - stops a worker: withdraws its handlers, finishes its jobs, and closes.
import { after } from './durations.js';

/** Returns a promise like the given one, which calls a function when code awaits or returns it. The
 *  language calls then() for those in a later microtask, while a program calls it at once.
 *  @template T @param {Promise<T>} promise @param {() => void} awaited @returns {Promise<T>} */
function watchAwait(promise, awaited) {
    let isLater = false;
    queueMicrotask(() => void (isLater = true));
    /** @extends {Promise<any>} */
    class Watched extends Promise {
        /** @override @param {any[]} callbacks @returns {Promise<any>} */
        then(...callbacks) {
            if (isLater) awaited();
            isLater = false;
            return super.then(...callbacks);
        }
    }
    return Watched.resolve(promise);
}

export class Shutdown {
    /** @type {Promise<boolean>} */ #result;
    /** @type {(isComplete: boolean) => void} */ #resolve = () => {};
    /** @type {ReturnType<typeof after>[]} */ #timers = [];
    /** Jobs whose handlers await the shutdown, and so cannot finish before it.
     *  @type {Set<unknown>} */ #callers = new Set();
    #unknownCallers = 0; // further ones, which called it after an `await`
    #isWithdrawn = false; // the node has confirmed that it sends no more jobs
    #hasResponded = false;
    #isOver = false;
    #client;
    #jobs;

    /** @param {import('./client.js').Client} client @param {import('./jobs.js').Jobs} jobs
     *  @param {Promise<unknown>} withdrawn */
    constructor(client, jobs, withdrawn) {
        this.#client = client;
        this.#jobs = jobs;
        this.#result = new Promise(resolve => void (this.#resolve = resolve));
        jobs.onEnd = job => {
            const wasCaller = this.#callers.delete(job);
            if (job.state === 'done') this.#hasResponded = true;
            // It may have been one of them, and no other job must be taken for it.
            else if (!wasCaller && this.#unknownCallers > 0) this.#unknownCallers--;
            this.#checkSoon();
        };
        client.on('state', () => this.#checkSoon());
        void withdrawn.then(() => {
            this.#isWithdrawn = true;
            this.#checkSoon();
        });
        this.#checkSoon();
    }

    /** Resolves, once the client has closed, with whether all jobs were finished.
     *  @param {number} ms the time limit */
    wait(ms) {
        if (this.#isOver) return this.#result;
        this.#timers.push(after(() => this.end(), ms));
        const { current, held } = this.#jobs;
        if (!current && !this.#jobs.isAwaitedByHandler()) return this.#result;
        return watchAwait(this.#result, () => {
            if (!current) this.#unknownCallers++;
            else if (held.has(current)) this.#callers.add(current);
            this.#checkSoon();
        });
    }

    /** Closes the client unless it is closed, and cancels the jobs that are left. */
    end() {
        if (this.#isOver) return;
        this.#isOver = true;
        for (const timer of this.#timers) clearTimeout(timer);
        const isIdle = this.#isIdle(), isComplete = isIdle && !this.#jobs.hasUnsent;
        const left = isIdle ? [] : [...this.#jobs.held];
        const resolve = () => this.#resolve(isComplete);
        // If the session is closing already, it must finish that first.
        void Promise.resolve().then(() => {
            this.#client.close().then(resolve, resolve);
            for (const job of left) job.task.abort?.();
        });
    }

    #isIdle() {
        return this.#jobs.held.size <= this.#callers.size + this.#unknownCallers;
    }

    /** Without a connection, only a response is worth waiting for the next one. */
    #checkSoon() {
        queueMicrotask(() => {
            const { state } = this.#client;
            const isDelivered = state === 'open' ? this.#isWithdrawn
                : !this.#hasResponded && !this.#jobs.hasUnsent;
            if (state === 'closed' || (isDelivered && this.#isIdle())) this.end();
        });
    }
}
