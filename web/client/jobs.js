// jobs.js - the requests and logins that a client holds, from their arrival to their response.
//
//     waiting -> running -> done          waiting, running -> cancelled
//
// A job is cancelled by CANCEL, by the loss of its node, or at its deadline. It then leaves the
// window, because its handler may never finish, and CANCEL may be stuck behind a full window.
//
// A job that streams has no deadline from its first piece on, because the node times the gaps. It
// also leaves the window then, which its STREAM_ACKs have to pass.
//
// A job whose handler has the option `concurrency` also waits for a slot (slots.js). It keeps that
// until the handler returns, but for at most SLOT_GRACE_MS after it was cancelled. Until it
// starts, it can be handed back to its node, which cancels it here.
//
// A node counts only the jobs that it has sent to the present registration, and forgets the
// cancelled ones when the session resumes. The others are `isUncounted`, and are reported to it.
import { WeftError } from './errors.js';
import { Pending } from './pending.js';
import { reportError } from './session.js';
import { Slots } from './slots.js';

const SWEEP_MS = 250; // how late a running job may be cancelled; one timer serves all
// A handler that ends so long after the last arrival may have blocked after an `await`.
const STALL_MS = 100;
const SLOT_GRACE_MS = 30000; // as REGISTRATION_SLOT_GRACE_MS in proto/request.h
const OCCUPIED_MAX = 65535;

/** @param {number} ms */
const microseconds = ms => Math.min(Math.round(ms * 1000), 2 ** 32 - 1);

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {object} Task
 * @property {import('./handlers.js').Handler | undefined} handler
 * @property {Uint8Array} body
 * @property {() => import('./handlers.js').Handler | undefined} choose finds the present handler
 * @property {(leftMs: number) => unknown} call calls the handler
 * @property {(result: any) => void} respond
 * @property {(error: unknown) => void} fail responds for a handler that has thrown
 * @property {(error: unknown) => void} [log] replaces `fail` if no response can be sent
 * @property {() => void} decline responds for a job that will never start
 * @property {() => void} [abort] notifies the handler of a cancellation
 * @property {(consumed: number) => void} [acknowledge] takes STREAM_ACK
 * @property {(why: () => Error) => void} [endStream] makes its stream fail, if it has or gets one
 * @property {() => void} [handBack] responds for a job that the node is to give to another worker
 * @property {boolean} [mayHandBack] the node has sent it ahead
 * @property {import('./nested.js').Parent} [parent] for the requests that its handler makes
 * @property {Job} [job] set by Jobs
 * @property {boolean} [isLogin] it counts against the window only while it waits
 */

export class Job {
    isJob = true;
    hasWaited = false;
    isResumed = false; // it is older than the present connection
    isUncounted = false;
    startedAt = -1; // only with a slot
    /** @type {'waiting' | 'running' | 'done' | 'cancelled'} */ state = 'waiting';
    /** @type {(() => void) | undefined} */ release;
    /** @type {Slots | undefined} */ slots;

    /** @param {Jobs} jobs @param {Connection} connection @param {number | bigint | string} key
     *  @param {number} readAt @param {number | undefined} timeoutMs @param {Task} task */
    constructor(jobs, connection, key, readAt, timeoutMs, task) {
        this.jobs = jobs;
        this.connection = connection;
        this.requests = connection.requests; // replaced when the node is lost
        this.key = key;
        this.readAt = readAt;
        this.deadline = readAt + (timeoutMs || Infinity);
        this.task = task;
        task.job = this;
        /** As for Backlog. @type {import('./backlog.js').Entry['handler']} */
        this.handler = task.handler;
    }

    /** @param {number} now */
    start(now) {
        this.jobs.start(this, now);
    }

    cancel() {
        this.jobs.cancel(this);
    }

    recall() {
        this.jobs.handBack(this);
    }

    /** Returns the fields `run_us` and `wait_us` of a response that is sent now. */
    times() {
        const now = performance.now();
        if (this.startedAt < 0) return { wait_us: microseconds(now - this.readAt) };
        return {
            run_us: Math.max(microseconds(now - this.startedAt), 1),
            wait_us: microseconds(this.startedAt - this.readAt),
        };
    }

    leaveWindow() {
        const { release } = this;
        this.release = undefined;
        release?.();
    }
}

export class Jobs {
    /** Those that are waiting or running. @type {Pending<Job, Job>} */ held = new Pending();
    /** Called when a job is no longer held. @type {((job: Job) => void) | undefined} */ onEnd;
    /** Called with the key of a handler whose number of uncounted jobs may have changed.
     *  @type {(key: string) => void} */ onUncounted = () => {};
    /** A response may need another connection to reach the node. */ hasUnsent = false;
    /** Whether jobs that never start are answered too, which frees their slots at the node. It
     *  holds for all handlers once one has had `concurrency`, because a request does not show
     *  which registration the node has counted it for. */
    answersAll = false;
    /** Those in use, by the key of their handler. @type {Map<string, Slots>} */ #slots = new Map();
    /** When each cancelled job that still runs loses its slot. @type {Map<Job, number>} */
    #overdue = new Map();
    /** @type {ReturnType<typeof setTimeout> | undefined} */ #timer;
    /** When each was unregistered. @type {WeakMap<object, number>} */ #stoppedAt = new WeakMap();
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
        const job = new Job(this, connection, key, this.#arrivedAt, timeoutMs, task);
        job.release = this.#wire.reserve();
        connection.requests.set(key, job);
        this.held.set(job, job);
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
        if (task.mayHandBack && this.#isUnwanted(job)) return this.handBack(job);
        if (!task.handler?.concurrency) return this.run(job, now);
        job.slots = this.#slotsOf(task.handler.key);
        job.slots.enter(job, now);
        return this.#wire.isFormer(job.connection) ? this.#uncount(job) : undefined;
    }

    /** Returns whether a job that was sent ahead is better served elsewhere: its handler is
     *  unregistered, and it has waited since before that, or would have to wait.
     *  @param {Job} job */
    #isUnwanted(job) {
        const { handler } = job.task;
        if (!handler) return true;
        const stoppedAt = this.#stoppedAt.get(handler);
        return stoppedAt !== undefined
            && (job.readAt < stoppedAt || !!this.#slots.get(handler.key)?.isFull(job));
    }

    /** Returns a job to its node, unless it has started. @param {Job} job */
    handBack(job) {
        if (job.state !== 'waiting' || !this.#end(job, 'cancelled')) return;
        job.task.handBack?.();
        this.#freeSlot(job);
        queueMicrotask(() => job.leaveWindow());
    }

    /** Returns what was sent ahead to a handler that is unregistered. @param {string} key
     *  @param {import('./handlers.js').Handler} handler */
    handBackAll(key, handler) {
        this.#stoppedAt.set(handler, performance.now());
        for (const job of this.#slots.get(key)?.jobs ?? [])
            if (job.task.mayHandBack) this.handBack(job);
    }

    /** Notes that the node counts none of the present jobs of a handler. @param {string} key */
    markUncounted(key) {
        for (const job of this.#slots.get(key)?.jobs ?? []) job.isUncounted = true;
    }

    /** Counts the uncounted jobs that have a slot or wait for one. @param {string} key */
    countUncounted(key) {
        const jobs = this.#slots.get(key)?.jobs ?? [];
        return Math.min(jobs.filter(job => job.isUncounted).length, OCCUPIED_MAX);
    }

    /** Notes a new connection. The node has forgotten the jobs that had ended there, and the CANCEL
     *  of some of them is still to come. @param {boolean} isSameNode */
    opened(isSameNode) {
        this.hasUnsent = false;
        for (const job of this.held.values()) job.isResumed = true;
        for (const slots of this.#slots.values())
            for (const job of slots.jobs)
                if (!isSameNode || job.state === 'cancelled') this.#uncount(job);
    }

    /** @param {Job} job */
    #uncount(job) {
        job.isUncounted = true;
        job.slots?.report();
    }

    /** Calls the handler. @param {Job} job @param {number} now */
    run(job, now) {
        if (job.task.isLogin) job.leaveWindow();
        job.state = 'running';
        if (job.slots) job.startedAt = performance.now();
        void this.#complete(job, job.deadline - now);
    }

    /** @param {Job} job */
    cancel(job) {
        const wasWaiting = job.state === 'waiting';
        if (!this.#end(job, 'cancelled')) return;
        if (wasWaiting) {
            if (this.answersAll && job.requests === job.connection.requests) job.task.decline();
            this.#freeSlot(job);
        } else if (job.slots) {
            if (job.isResumed) this.#uncount(job);
            this.#overdue.set(job, Math.min(performance.now(), job.deadline) + SLOT_GRACE_MS);
        }
        job.task.abort?.();
        queueMicrotask(() => job.leaveWindow()); // the connection may be in the middle of closing
    }

    /** Drops the waiting jobs, and forgets the running ones, except that their streams end. */
    closed() {
        clearTimeout(this.#timer);
        for (const job of this.held.values()) {
            job.state = 'cancelled';
            job.task.endStream?.(() => new WeftError('SESSION_CLOSED', 'the session is closed'));
        }
        this.held = new Pending();
        for (const slots of this.#slots.values()) slots.clear();
        this.#overdue.clear();
    }

    /** A handler shares its slots with the one that it has replaced. @param {string} key */
    #slotsOf(key) {
        let slots = this.#slots.get(key);
        if (!slots) this.#slots.set(key, slots = new Slots(this.#backlog,
            () => void this.#slots.delete(key), () => this.onUncounted(key)));
        return slots;
    }

    /** @param {Job} job */
    #freeSlot(job) {
        this.#overdue.delete(job);
        if (job.isUncounted) job.slots?.report();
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
        task.parent?.close();
        if (performance.now() - this.#arrivedAt > STALL_MS) this.#backlog.endSlice();
        try {
            if (job.requests !== job.connection.requests) // cancelled with its node
                return void (hasFailed && task.log?.(outcome));
            if (hasFailed) task.fail(outcome);
            else task.respond(outcome);
        } catch (error) {
            if (/** @type {any} */ (error)?.code !== 'SESSION_CLOSED') reportError(error);
        } finally {
            if (job.slots) this.#freeSlot(job);
        }
        if (job.state === 'running' && !this.#wire.sessionId()) this.hasUnsent = true;
        this.#end(job, 'done');
        job.leaveWindow();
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
        for (const job of this.held.values()) if (job.deadline <= now) this.cancel(job);
        for (const [job, end] of this.#overdue) if (end <= now) this.#freeSlot(job);
        const isNeeded = this.held.size + this.#overdue.size > 0;
        this.#timer = isNeeded ? setTimeout(() => this.#sweep(), SWEEP_MS) : undefined;
    }
}
