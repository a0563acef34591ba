// jobs.js - the requests and logins that a client holds, from their arrival to their response.
//
//     waiting -> running -> done          waiting, running -> cancelled
//
// A job is cancelled by CANCEL, by the loss of its node, or at its deadline. It then leaves the
// window, because its handler may never finish, and CANCEL may be stuck behind a full window.
//
// A job whose handler has the option `concurrency` also waits for a slot (slots.js). It keeps that
// until the handler returns, but for at most SLOT_GRACE_MS after it was cancelled.
import { reportError } from './session.js';
import { Slots } from './slots.js';

const SWEEP_MS = 250; // how late a running job may be cancelled; one timer serves all
// A handler that ends so long after the last arrival may have blocked after an `await`.
const STALL_MS = 100;
const SLOT_GRACE_MS = 30000; // as REGISTRATION_SLOT_GRACE_MS in proto/request.h

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {object} Task
 * @property {import('./handlers.js').Handler | undefined} handler
 * @property {Uint8Array} body
 * @property {() => import('./handlers.js').Handler | undefined} choose finds the present handler
 * @property {(leftMs: number) => unknown} call calls the handler
 * @property {(result: any) => void} respond
 * @property {(error: unknown) => void} fail responds for a handler that has thrown
 * @property {() => void} decline responds for a job that will never start
 * @property {() => void} [abort] notifies the handler of a cancellation
 * @property {boolean} [isLogin] it counts against the window only while it waits
 */

export class Job {
    isJob = true;
    hasWaited = false;
    /** @type {'waiting' | 'running' | 'done' | 'cancelled'} */ state = 'waiting';
    /** @type {(() => void) | undefined} */ release;
    /** @type {Slots | undefined} */ slots;

    /** @param {Jobs} jobs @param {Connection} connection @param {number | bigint | string} key
     *  @param {number} deadline @param {Task} task */
    constructor(jobs, connection, key, deadline, task) {
        this.jobs = jobs;
        this.connection = connection;
        this.requests = connection.requests; // replaced when the node is lost
        this.key = key;
        this.deadline = deadline;
        this.task = task;
        /** As for Backlog. @type {{ blocks?: boolean } | undefined} */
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
    /** Whether jobs that never start are answered too, which frees their slots at the node. It
     *  holds for all handlers once one has had `concurrency`, because a request does not show
     *  which registration the node has counted it for. */
    answersAll = false;
    /** Those in use, by the key of their handler. @type {Map<string, Slots>} */ #slots = new Map();
    /** When each cancelled job that still runs loses its slot. @type {Map<Job, number>} */
    #overdue = new Map();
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

    /** Runs a job or lets it wait for a slot, unless it is cancelled or has expired.
     *  @param {Job} job @param {number} now */
    start(job, now) {
        const { task } = job;
        if (job.deadline <= now) this.cancel(job);
        if (job.state !== 'waiting') return job.leaveWindow();
        if (job.hasWaited) task.handler = task.choose();
        if (!task.handler?.concurrency) return this.run(job, now);
        job.slots = this.#slotsOf(task.handler.key);
        return job.slots.enter(job, now);
    }

    /** Calls the handler. @param {Job} job @param {number} now */
    run(job, now) {
        if (job.task.isLogin) job.leaveWindow();
        job.state = 'running';
        void this.#complete(job, job.deadline - now);
    }

    /** @param {Job} job */
    cancel(job) {
        const wasWaiting = job.state === 'waiting';
        if (!this.#end(job, 'cancelled')) return;
        if (wasWaiting) {
            if (this.answersAll && job.requests === job.connection.requests) job.task.decline();
            job.slots?.leave(job);
        } else if (job.slots) {
            this.#overdue.set(job, Math.min(performance.now(), job.deadline) + SLOT_GRACE_MS);
        }
        job.task.abort?.();
        queueMicrotask(() => job.leaveWindow()); // the connection may be in the middle of closing
    }

    /** Drops the waiting jobs, and forgets the running ones. */
    closed() {
        clearTimeout(this.#timer);
        for (const job of this.held) job.state = 'cancelled';
        this.held.clear();
        for (const slots of this.#slots.values()) slots.clear();
        this.#overdue.clear();
    }

    /** A handler shares its slots with the one that it has replaced. @param {string} key */
    #slotsOf(key) {
        let slots = this.#slots.get(key);
        if (!slots) this.#slots.set(key, slots = new Slots(this.#backlog,
            () => void this.#slots.delete(key)));
        return slots;
    }

    /** @param {Job} job */
    #freeSlot(job) {
        this.#overdue.delete(job);
        job.slots?.leave(job);
    }

    /** @param {Job} job @param {number} leftMs */
    async #complete(job, leftMs) {
        const { task } = job;
        let outcome, hasFailed = false;
        try {
            outcome = await task.call(leftMs);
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
        } finally {
            if (job.slots) this.#freeSlot(job);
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
        for (const [job, end] of this.#overdue) if (end <= now) this.#freeSlot(job);
        const isNeeded = this.held.size + this.#overdue.size > 0;
        this.#timer = isNeeded ? setTimeout(() => this.#sweep(), SWEEP_MS) : undefined;
    }
}
