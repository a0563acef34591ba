// shutdown.js - stops a worker: withdraws its handlers, finishes its jobs, and detaches.
import { after } from './durations.js';

export class Shutdown {
    /** @type {Promise<boolean>} */ #result;
    /** @type {(isComplete: boolean) => void} */ #resolve = () => {};
    /** @type {ReturnType<typeof after>[]} */ #timers = [];
    #isWithdrawn = false; // the node has confirmed that it sends no more jobs
    #hasResponded = false;
    #hasLostJobs = false;
    #isOver = false;
    #session;
    #jobs;
    #inbox;
    #close;

    /** @param {import('./session.js').Session} session @param {import('./jobs.js').Jobs} jobs
     *  @param {import('./inbox.js').Inbox} inbox @param {Promise<unknown>} withdrawn
     *  @param {() => Promise<unknown>} close */
    constructor(session, jobs, inbox, withdrawn, close) {
        this.#session = session;
        this.#jobs = jobs;
        this.#inbox = inbox;
        this.#close = close;
        inbox.beginShutdown(() => this.checkSoon());
        this.#result = new Promise(resolve => void (this.#resolve = resolve));
        jobs.onEnd = job => {
            if (job.state === 'done') this.#hasResponded = true;
            this.checkSoon();
        };
        void withdrawn.then(() => {
            this.#isWithdrawn = true;
            this.checkSoon();
        });
        this.checkSoon();
    }

    /** Resolves, once the client has closed, with whether all jobs were finished.
     *  @param {number} ms the time limit */
    wait(ms) {
        if (!this.#isOver) this.#timers.push(after(() => this.end(), ms));
        return this.#result;
    }

    /** Notes that a connection has ended for good, before its jobs are cancelled.
     *  @param {import('./connection.js').Connection} connection */
    lose(connection) {
        this.#hasLostJobs ||= connection.requests.size > 0;
        this.checkSoon();
    }

    /** Closes the client unless it is closed, and cancels the jobs that are left. */
    end() {
        if (this.#isOver) return;
        this.#isOver = true;
        for (const timer of this.#timers) clearTimeout(timer);
        const left = [...this.#jobs.held.values()];
        const isComplete = left.length === 0 && !this.#jobs.hasUnsent && !this.#hasLostJobs
            && !this.#inbox.hasWork;
        const resolve = () => this.#resolve(isComplete);
        // If the session is closing already, it must finish that first.
        queueMicrotask(() => {
            this.#close().then(resolve, resolve);
            for (const job of left) job.task.abort?.();
        });
    }

    /** Ends the shutdown if nothing is left to wait for. */
    checkSoon() {
        queueMicrotask(() => {
            const { state, former } = this.#session;
            // Without a connection, only a response is worth waiting for the next one.
            const isDelivered = state === 'open' ? this.#isWithdrawn
                : !this.#hasResponded && !this.#jobs.hasUnsent;
            const isIdle = this.#jobs.held.size === 0 && !this.#inbox.hasWork;
            // Closing at the new node could overtake the responses that went to the former one.
            if (state === 'closed' || (isDelivered && !former && isIdle)) this.end();
        });
    }
}
