// sync.js - the progress of a node that joins or catches up.
import { bytes } from './format.js';

const POLL_MS = 1000;

/** @typedef {import('./problems.js').Problem} Problem */

/** @param {string} node @param {Record<string, number>} counters @returns {Problem[]} */
export function ofSync(node, counters) {
    if (!counters.sync_active) return [];
    const progress = `It has received ${bytes(counters.sync_received_bytes)}, at `
        + `${bytes(counters.sync_receive_rate)}/s. The other nodes write `
        + `${bytes(counters.sync_write_rate)}/s.`;
    return [counters.sync_behind
        ? { level: 'error', what: `${node} cannot catch up`,
            more: `${progress} Give it a faster link, or reduce the writes.` }
        : { level: 'warn', what: `${node} is synchronizing`, more: progress }];
}

/** Returns the progress of the page's own node, if that refuses sessions because it synchronizes.
 *  @returns {Promise<Problem | undefined>} */
async function fetchProgress() {
    if ((await (await fetch('readyz')).text()).trim() !== 'syncing') return undefined;
    const response = await fetch('status.json'); // restricted, unlike readyz
    const { node = '', counters = {} } = response.ok ? await response.json() : {};
    return ofSync(node, counters)[0] ?? { level: 'warn', what: 'This node is synchronizing',
        more: 'The dashboards of the other nodes show its progress.' };
}

/** Reports the progress of the page's own node until it has synchronized. Returns false if it was
 *  not synchronizing. @param {(problem: Problem) => void} report */
export async function followSync(report) {
    for (let hasWaited = false; ; hasWaited = true) {
        const problem = await fetchProgress().catch(() => undefined);
        if (!problem) return hasWaited;
        report(problem);
        await new Promise(resolve => setTimeout(resolve, POLL_MS));
    }
}
