// jobs.js - the requests and logins that a client holds, from their arrival to their response.
//
//     waiting -> running -> done          waiting, running -> cancelled
//
// A job is cancelled by CANCEL, by the loss of its node, or at its deadline. It then leaves the
// window, because its handler may never finish, and CANCEL may be stuck behind a full window.
import { reportError } from './session.js';

const SWEEP_MS = 250; // how late a running job may be cancelled; one timer serves all
// A handler that ends so long after the last arrival may have blocked after an `await`.
const STALL_MS = 100;

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {object} Task
 * @property {{ blocks?: boolean } | undefined} handler as for Backlog
 * @property {(leftMs: number, hasWaited: boolean) => unknown} call calls the handler
 * @property {(result: any) => void} respond
 * @property {(error: unknown) => void} fail responds for a handler that has thrown
 * @property {() => void} [abort] notifies the handler of a cancellation
 * @property {boolean} [isLogin] it counts against the window only while it waits
 */

class Job {
    isJob = true;
    hasWaited = false;
    /** @type {'waiting' | 'running' | 'done' | 'cancelled'} */ state = 'waiting';
    /** @type {(() => void) | undefined} */ release;

    /** @param {Jobs} jobs @param {Connection} connection @param {number | bigint | string} key
     *  @param {number} deadline @param {Task} task */
    constructor(jobs, connection, key, deadline, task) {
        this.jobs = jobs;
        this.connection = connection;
        this.requests = connection.requests; // replaced when the node is lost
        this.key = key;
        this.deadline = deadline;
        this.task = task;
        this.handler = task.handler;
    }

    /** @param {number} now */
    start(now) {
        this.jobs.start(this, now);
    }

    cancel() {
        this.jobs.cancel(this);
    }

    leaveWindow() {
        const { release } = this;
        this.release = undefined;
        release?.();
    }
}

export class Jobs {
    /** Those that are waiting or running. @type {Set<Job>} */ held = new Set();
    /** Called when a job is no longer held. @type {((job: Job) => void) | undefined} */ onEnd;
    /** A response may need another connection to reach the node. */ hasUnsent = false;
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
    #arrivedAt = 0;
    #wire;
    #backlog;

    /** @param {import('./client.js').Wire} wire @param {import('./backlog.js').Backlog} backlog */
    constructor(wire, backlog) {
        this.#wire = wire;
        this.#backlog = backlog;
    }

    /** Takes a request or a login that has just been read. @param {Connection} connection
     *  @param {number | bigint | string} key @param {number | undefined} timeoutMs
     *  @param {Task} task */
    add(connection, key, timeoutMs, task) {
        if (this.#wire.isClosed()) return; // by the handler of an earlier request of the pack
        this.#arrivedAt = connection.link?.readAt ?? performance.now();
        const job = new Job(this, connection, key, this.#arrivedAt + (timeoutMs || Infinity), task);
        job.release = this.#wire.reserve();
        connection.requests.set(key, job);
        this.held.add(job);
        this.#timer ??= setTimeout(() => this.#sweep(), SWEEP_MS);
        this.#backlog.add(job);
        job.hasWaited = true;
    }

    /** Calls the handler, unless the job is cancelled or has expired. @param {Job} job
     *  @param {number} now */
    start(job, now) {
        const leftMs = job.deadline - now;
        if (leftMs <= 0) this.cancel(job);
        if (job.state !== 'waiting' || job.task.isLogin) job.leaveWindow();
        if (job.state !== 'waiting') return;
        job.state = 'running';
        void this.#run(job, leftMs);
    }

    /** @param {Job} job */
    cancel(job) {
        if (!this.#end(job, 'cancelled')) return;
        job.task.abort?.();
        queueMicrotask(() => job.leaveWindow()); // the connection may be in the middle of closing
    }

    /** Drops the waiting jobs, and forgets the running ones. */
    closed() {
        clearTimeout(this.#timer);
        for (const job of this.held) job.state = 'cancelled';
        this.held.clear();
    }

    /** @param {Job} job @param {number} leftMs */
    async #run(job, leftMs) {
        const { task } = job;
        let outcome, hasFailed = false;
        try {
            outcome = await task.call(leftMs, job.hasWaited);
        } catch (error) {
            outcome = error;
            hasFailed = true;
        }
        if (performance.now() - this.#arrivedAt > STALL_MS) this.#backlog.endSlice();
        try {
            if (job.requests !== job.connection.requests) return; // cancelled with its node
            if (hasFailed) task.fail(outcome);
            else task.respond(outcome);
        } catch (error) {
            if (/** @type {any} */ (error)?.code !== 'SESSION_CLOSED') reportError(error);
        }
        if (job.state === 'running' && !this.#wire.sessionId()) this.hasUnsent = true;
        this.#end(job, 'done');
        void Promise.resolve().then(() => job.leaveWindow()); // after the flush of the response
    }

    /** Returns false if the job has ended before. @param {Job} job
     *  @param {'done' | 'cancelled'} state */
    #end(job, state) {
        if (!this.held.delete(job)) return false;
        job.state = state;
        if (job.requests.get(job.key) === job) job.requests.delete(job.key);
        this.onEnd?.(job);
        return true;
    }

    #sweep() {
        const now = performance.now();
        for (const job of this.held) if (job.deadline <= now) this.cancel(job);
        this.#timer = this.held.size > 0 ? setTimeout(() => this.#sweep(), SWEEP_MS) : undefined;
    }
}
