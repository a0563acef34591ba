// javascript_package.mjs - what `npm pack` makes of the JavaScript client runs the examples of its
// guide, in a folder outside this repository.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { skip, withMesh } from '../helpers/_mesh.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const CLIENT = join(ROOT, 'web/client');

async function run(program, words, folder) {
    return (await promisify(execFile)(program, words, { cwd: folder, timeout: 60000 })).stdout;
}

await run('npm', ['--version']).catch(() => skip('npm is not installed'));

await withMesh(async mesh => {
    const node = await mesh.start('a'), packages = join(mesh.folder, 'node_modules');
    const { version } = JSON.parse(readFileSync(join(CLIENT, 'package.json')));
    const project = readFileSync(join(ROOT, 'CMakeLists.txt'), 'utf8');
    assert.equal(version, project.match(/project\(weft VERSION (\S+)/)[1], 'the same as weftd');

    const packed = (await run('npm', ['pack', '--silent', CLIENT], mesh.folder)).trim();
    mkdirSync(join(packages, 'weft-client'), { recursive: true });
    await run('tar', ['xzf', packed, '--strip-components=1', '-C', join(packages, 'weft-client')],
        mesh.folder);

    const page = readFileSync(join(ROOT, 'docs/guides/javascript.md'), 'utf8');
    const examples = [...page.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => code);
    assert.equal(examples.length, 7);
    const program = `${examples.join('\n')}\nawait stop();\nprocess.kill(process.pid);\n`;
    writeFileSync(join(mesh.folder, 'examples.mjs'),
        program.replace('ws://127.0.0.1:8310/weft', node.url));
    const said = await run(process.execPath, ['examples.mjs'], mesh.folder);
    assert.match(said, /^4\.2$/m, 'the answer to the request');
    assert.match(said, /^prices\/tea 4\.2$/m, 'the price that was published');
    assert.match(said, /^closed /m, 'the end');
});
