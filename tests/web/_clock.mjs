// _clock.mjs - importing this module replaces the timers and clocks of the process with virtual
// ones, for tests that use no sockets.
//
// The clock jumps to the next timer whenever nothing is ready to run. Timers therefore fire in the
// order of their deadlines however busy the machine is, and waiting takes no real time.
const { setImmediate: realImmediate } = globalThis, START_MS = Date.now();
const LIMIT_MS = 3600000; // a client that a failed test left open would tick forever
const timers = new Set();
let now = 0, immediates = 0, isScheduled = false;

function schedule() {
    if (isScheduled || timers.size === 0) return;
    isScheduled = true;
    realImmediate(advance);
}

function advance() {
    isScheduled = false;
    schedule();
    if (immediates > 0 || timers.size === 0) return;
    const timer = [...timers].reduce((first, each) => each.at < first.at ? each : first);
    timers.delete(timer);
    now = Math.max(now, timer.at);
    if (now > LIMIT_MS) {
        timers.clear();
        throw new Error('timers are still running after an hour of virtual time');
    }
    if (timer.repeats) timers.add(Object.assign(timer, { at: now + timer.ms }));
    timer.callback();
}

function start(callback, delay, repeats) {
    const ms = delay >= 1 ? Math.ceil(delay) : 1, timer = { callback, ms, repeats, at: now + ms };
    timers.add(timer);
    schedule();
    return timer;
}

/** Lets time pass while nothing else runs, as blocking code does. */
export const block = ms => void (now += ms);

globalThis.setTimeout = (callback, ms) => start(callback, ms, false);
globalThis.setInterval = (callback, ms) => start(callback, ms, true);
globalThis.clearTimeout = globalThis.clearInterval = timer => void timers.delete(timer);
globalThis.setImmediate = callback => {
    immediates++;
    return realImmediate(() => {
        immediates--;
        callback();
    });
};
Date.now = () => START_MS + now;
performance.now = () => now;
// The client's random pauses are seeded too (Lehmer's generator), so every run is the same.
let seed = 20011;
Math.random = () => (seed = seed * 48271 % 2147483647) / 2147483647;
