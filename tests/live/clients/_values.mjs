// _values.mjs URL [SENT RECEIVED].. - the JavaScript party of values.py. Each row is a pair of
// expressions. Prints `ok` for each value that it receives as RECEIVED, and otherwise the value.
import { inspect, isDeepStrictEqual } from 'node:util';
import { connect, typed } from '../../../web/client/weft.js';
import { WebSocket } from '../helpers/_mesh.mjs';

const [url, ...texts] = process.argv.slice(2);
const values = texts.map(text => new Function('typed', `return ${text}`)(typed));
const sent = values.filter((_, at) => at % 2 === 0);
/** @param {string} path */
const rowOf = path => Number(path.split('/').at(-1));

/** @param {{ path: string, value: unknown }} received */
function report({ path, value }) {
    const plain = value instanceof Uint8Array ? new Uint8Array(value) : value; // may be a Buffer
    const isRight = isDeepStrictEqual(plain, values[2 * rowOf(path) + 1]);
    console.log(path, isRight ? 'ok' : inspect(value, { breakLength: Infinity }));
}

const weft = await connect(url, { WebSocket }), start = Promise.withResolvers();
await weft.handle('request/javascript', (value, { path }) => {
    report({ path, value });
    return sent[rowOf(path)];
});
await weft.subscribe('topic/**', (value, { path }) => report({ path, value }));
await weft.subscribe('emitted/**', (value, { path }) => report({ path, value }), { emitted: true });
await weft.subscribe('start', start.resolve, { emitted: true });
console.error('ready');
await start.promise;
for (const [row, value] of sent.entries()) {
    for (const handler of ['c', 'javascript', 'python'])
        report({ path: `response/${handler}/${row}`,
            value: await weft.request(`request/${handler}/javascript/${row}`, value) });
    await weft.set(`topic/javascript/${row}`, value);
    await weft.emit(`emitted/javascript/${row}`, value);
}
