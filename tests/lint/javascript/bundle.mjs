// bundle.mjs - makes bundles of the JavaScript client with webpack, as applications do: for pages,
// and for a server. Neither may give a warning.
//
// Usage: node bundle.mjs CLIENT, in a folder with webpack.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import webpack from 'webpack';

const HERE = fileURLToPath(new URL('.', import.meta.url));
const [client] = process.argv.slice(2), entry = join(HERE, 'bundled.mjs');

writeFileSync(entry, `import { connect } from '${client}/weft.js';
export * from '${client}/weft.js';
console.log(typeof connect);
`);

/** Returns the file, or says what webpack warns of. @param {string} target */
function bundle(target) {
    const output = { path: join(HERE, 'bundles'), filename: `${target}.cjs` };
    return new Promise((resolve, reject) => {
        webpack({ mode: 'production', target, entry, output }, (error, stats) => {
            if (error || stats.hasErrors() || stats.hasWarnings())
                reject(error ?? new Error(stats.toString({ all: false, errors: true,
                    warnings: true })));
            else resolve(join(output.path, output.filename));
        });
    });
}

const page = readFileSync(await bundle('web'), 'utf8');
if (page.includes('WEFT_BIN')) throw new Error("a page's bundle has the helper for tests");
if (/sec-websocket-key|AsyncResource/.test(page))
    throw new Error("a page's bundle has code for Node.js");
const found = execFileSync(process.execPath, [await bundle('node26')], { encoding: 'utf8' });
if (found !== 'function\n') throw new Error(`a server's bundle does not load: ${found}`);
