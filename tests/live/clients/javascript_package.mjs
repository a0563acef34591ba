// javascript_package.mjs - npm installs the JavaScript client from a git URL and from its release
// package, outside this repository. The examples of its guide run there.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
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

const manifest = folder => JSON.parse(readFileSync(join(folder, 'package.json')));

function checkManifests() {
    const top = manifest(ROOT), own = manifest(CLIENT);
    const project = readFileSync(join(ROOT, 'CMakeLists.txt'), 'utf8');
    assert.equal(own.version, project.match(/project\(weft VERSION (\S+)/)[1], 'the same as weftd');
    for (const key of ['name', 'version', 'exports', 'types', 'engines', 'peerDependencies',
        'peerDependenciesMeta', 'browser'])
        assert.equal(JSON.stringify(top[key]).replaceAll('./web/client/', './'),
            JSON.stringify(own[key]), `both package.json have the same ${key}`);
}

/** Commits a part of the sources, which need not be in git themselves. Returns the URL. */
async function commitSources(folder) {
    for (const name of ['package.json', '.gitignore', 'LICENSE', 'web', 'proto'])
        cpSync(join(ROOT, name), join(folder, name), { recursive: true });
    await run('sh', ['-c', 'git init -q && git add -A && git -c user.name=test '
        + '-c user.email=test@example.org -c commit.gpgsign=false commit -qm test'], folder);
    return `git+file://${folder}`;
}

async function install(source, folder) {
    const installed = join(folder, 'node_modules/weft-client');
    mkdirSync(folder);
    writeFileSync(join(folder, 'package.json'), '{}');
    await run('npm', ['install', '--offline', '--no-audit', '--cache', `${folder}.cache`, source],
        folder);
    for (const file of Object.values(manifest(installed).exports).flatMap(Object.values))
        assert.ok(existsSync(join(installed, file)), `${source} has ${file}`);
    for (const name of ['proto', 'web/dashboard', '../react'])
        assert.ok(!existsSync(join(installed, name)), `${source} does not install ${name}`);
    await run(process.execPath, ['-e', "import('weft-client/testing')"], folder);
}

/** The guide's worker exits with 0 after SIGTERM, and with an error if its session is closed. */
async function checkWorker(operator, folder) {
    for (const isClosed of [false, true]) {
        const worker = promisify(execFile)(process.execPath, ['worker.mjs'],
            { cwd: folder, timeout: 60000 });
        const ended = worker.then(() => ({ code: 0 }), error => error);
        assert.equal(await operator.request('jobs', 7, { wait: '30s' }), 'done: 7');
        const [{ session }] = await operator.control.handlers();
        if (isClosed) await operator.control.close(session, { text: 'maintenance' });
        else worker.child.kill('SIGTERM');
        const { code, stderr } = await ended;
        assert.equal(code, isClosed ? 1 : 0, stderr);
        if (isClosed) assert.match(stderr, /maintenance/);
    }
}

checkManifests();
await withMesh(async mesh => {
    const node = await mesh.start('a'), folder = join(mesh.folder, 'from-git');
    const packed = (await run('npm', ['pack', '--silent', CLIENT], mesh.folder)).trim();
    await install(join(mesh.folder, packed), join(mesh.folder, 'from-package'));
    await install(await commitSources(join(mesh.folder, 'repository')), folder);

    const page = readFileSync(join(ROOT, 'docs/guides/javascript.md'), 'utf8')
        .replaceAll('ws://127.0.0.1:8310/weft', node.url);
    const examples = [...page.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => code);
    assert.equal(examples.length, 7);
    writeFileSync(join(folder, 'worker.mjs'),
        `import { connect } from 'weft-client';\n${examples.pop()}`);
    await checkWorker(await mesh.connect(node), folder);

    writeFileSync(join(folder, 'examples.mjs'), `${examples.join('\n')}\nawait stop();\n`);
    const said = await run(process.execPath, ['examples.mjs'], folder);
    assert.match(said, /^4\.2$/m, 'the answer to the request');
    assert.match(said, /^prices\/tea 4\.2$/m, 'the price that was published');
    assert.match(said, /^closed /m, 'the end');
});
