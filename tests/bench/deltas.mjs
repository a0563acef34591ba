// deltas.mjs - measures a node's CPU time per small change of a 200 KB document with 1,000
// subscribers, with and without deltas.
//
//     WEFT_BIN=build/release/bin node tests/bench/deltas.mjs
import { readdirSync, readFileSync } from 'node:fs';
import { edit, newDocument, openReader } from '../live/helpers/_documents.mjs';
import { until, withMesh } from '../live/helpers/_mesh.mjs';

const SUBSCRIBERS = 1000, CHANGES = 5;

/** Returns the CPU time of all threads of a process. */
function cpuMs(pid) {
    const times = readdirSync(`/proc/${pid}/task`)
        .map(task => parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8')));
    return times.reduce((sum, ns) => sum + ns) / 1e6;
}

for (const deltas of [false, true]) {
    await withMesh(async mesh => {
        const node = await mesh.start('a'), document = newDocument(), readers = [];
        const writer = await mesh.connect(node);
        const change = async revision => {
            edit(document, revision);
            await writer.set('docs/1', document);
            await until(() => readers.every(({ value }) => value?.revision === revision), 'all');
        };
        while (readers.length < SUBSCRIBERS) readers.push(await openReader(mesh, node, { deltas }));
        await change(0);
        const before = cpuMs(node.pid);
        for (let revision = 1; revision <= CHANGES; revision++) await change(revision);
        const ms = (cpuMs(node.pid) - before) / CHANGES;
        console.log(`deltas ${deltas ? 'on' : 'off'}: ${ms.toFixed(1)} ms of CPU per update`);
    });
}
