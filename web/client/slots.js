// slots.js - enforces the option `concurrency` of one handler.
//
// A node enforces it too, but it sends requests ahead, and does not count direct ones. So the
// excess waits here, in the order of arrival.
//
// Jobs that have a slot or wait for one leave the window, because they would otherwise block the
// client's other paths.
import { mistake } from './errors.js';
import { readCount } from './options.js';

const CONCURRENCY_MAX = 65535;
// Further waiting jobs stay in the window, which bounds the memory.
const WAITING_BYTES_MAX = 16 * 1024 * 1024, JOB_BYTES = 1024;

/** @typedef {import('./jobs.js').Job} Job */

/** Validates the option `concurrency`. Returns 0 for no limit. @param {unknown} given */
export function readConcurrency(given) {
    const count = readCount(given, 'concurrency') ?? 0;
    if (count > CONCURRENCY_MAX)
        throw mistake(`concurrency is ${count}, and can be at most ${CONCURRENCY_MAX}`);
    return count;
}

/** It is an Entry of the backlog while a waiting job can start. */
export class Slots {
    isJob = true;
    /** @type {import('./backlog.js').Entry['handler']} */ handler;
    /** @type {Set<Job>} */ #running = new Set();
    /** @type {Set<Job>} */ #waiting = new Set();
    #waitingBytes = 0;
    #isScheduled = false;
    #isReporting = false;
    #backlog;
    #onIdle;
    #onReport;

    /** @param {import('./backlog.js').Backlog} backlog
     *  @param {() => void} onIdle called when it is no longer needed
     *  @param {() => void} onReport called once for all calls of report() in a turn */
    constructor(backlog, onIdle, onReport) {
        this.#backlog = backlog;
        this.#onIdle = onIdle;
        this.#onReport = onReport;
    }

    /** The jobs that have a slot or wait for one. */
    get jobs() {
        return [...this.#running, ...this.#waiting];
    }

    /** Returns whether a new job would have to wait. @param {Job} job */
    isFull(job) {
        return this.#waiting.size > 0 || !this.#hasRoom(job);
    }

    /** Notes that the number of jobs that the node does not count may have changed. */
    report() {
        if (this.#isReporting) return;
        this.#isReporting = true;
        queueMicrotask(() => {
            this.#isReporting = false;
            this.#onReport();
        });
    }

    /** Runs a job now, or when it is its turn. @param {Job} job @param {number} now */
    enter(job, now) {
        if (!this.isFull(job)) return this.#run(job, now);
        job.handler = undefined; // or the backlog would conclude that the handler does not block
        this.#waiting.add(job);
        this.#waitingBytes += JOB_BYTES + job.task.body.length;
        if (this.#waitingBytes <= WAITING_BYTES_MAX) job.leaveWindow();
    }

    /** Frees a job's slot, or its place in the queue. @param {Job} job */
    leave(job) {
        if (this.#running.delete(job) || this.#dequeue(job)) this.#schedule();
    }

    /** Runs the first waiting job that has not expired. @param {number} now */
    start(now) {
        for (const job of this.#waiting) {
            if (job.deadline > now) {
                if (this.#hasRoom(job)) this.#run(job, now);
                break;
            }
            job.cancel();
        }
        this.#isScheduled = false;
        this.#schedule();
    }

    clear() {
        this.#running.clear();
        this.#waiting.clear();
    }

    /** The limit is the job's own, because its handler may have been replaced. @param {Job} job */
    #hasRoom(job) {
        return this.#running.size < (job.task.handler?.concurrency ?? 0);
    }

    /** @param {Job} job @param {number} now */
    #run(job, now) {
        this.#dequeue(job);
        this.#running.add(job);
        job.leaveWindow();
        job.jobs.run(job, now);
    }

    /** Returns false if the job was not waiting. @param {Job} job */
    #dequeue(job) {
        if (!this.#waiting.delete(job)) return false;
        this.#waitingBytes -= JOB_BYTES + job.task.body.length;
        return true;
    }

    /** The next job starts after the response that freed its slot has been flushed, and through the
     *  backlog, so that a blocking handler does not hide the job's CANCEL. */
    #schedule() {
        if (this.#isScheduled) return;
        const [next] = this.#waiting;
        if (next && this.#hasRoom(next)) {
            this.#isScheduled = true;
            this.handler = next.task.handler;
            queueMicrotask(() => this.#backlog.add(this));
        } else if (!next && this.#running.size === 0) {
            this.#onIdle();
        }
    }
}
