// documents.mjs - a reader who types what the documents say, and looks whether it comes true.
//
//     documents.mjs [PAGE..]
//
// The blocks of a page run in one shell, from top to bottom, on a loopback of their own:
//
//   Save this as `FILE`   the next block is that file; `Add this to` appends
//   ```                   commands. One that fails is typed again, as it may have come too early,
//                         unless the page shows what it prints
//   ```output             what they print, among other lines; `..` is anything
//   ```json               settings, which weftd must know
//   ```text and others    pictures, samples, and files of other programs
//
// Comments, which readers do not see, say the rest:
//
//   <!-- not run: WHY -->         of the next block
//   <!-- first: COMMANDS -->      what the next block needs
//   <!-- instead: COMMANDS -->    of the next block, where this machine lacks something
//   <!-- with: HOST=a NAME=b -->  what words of the next block stand for
//   <!-- within: CODE @ CODE -->  the next block is a program, which has this around it
//   <!-- prints: TEXT -->         as ```output
//   <!-- until: COMMAND -->       waits until it succeeds
//   <!-- browser: open URL -->    also `shows TEXT`, and `logs in NAME PASSWORD`
//
// Headings `In Python` and `In Node` are a choice: the page runs once for each.
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync,
    symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until } from '../helpers/_mesh.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url)), CHROMIUM = '/usr/bin/chromium';
/** Programs that other tests take from these pages and run. */
const ELSEWHERE = {
    'docs/guides/c.md': {
        c: 'tests/live/clients/library_examples.py', cmake: 'tests/install/cmake.sh',
    },
    'docs/guides/devices.md': { python: 'tests/live/devices/clients.py' },
    'docs/guides/python.md': { python: 'tests/live/clients/python_examples.py' },
    'docs/guides/javascript.md': { js: 'tests/live/clients/javascript_package.mjs' },
    'docs/guides/opentelemetry.md': { python: 'tests/live/examples/opentelemetry.mjs' },
    'docs/guides/react.md': { jsx: 'tests/live/clients/react.mjs' },
};
const PROGRAMS = ['c', 'cmake', 'html', 'javascript', 'js', 'jsx', 'python'], READERS = 3;
const ALONE = ['-rn', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
const STEP = new RegExp([
    /^#+ In (?<choice>Python|Node)$/, /^#+ (?<heading>.*)$/,
    /^<!-- (?<mark>[a-z ]+): (?<said>[^]*?) -->$/,
    /(?<verb>save|add)\s+this\s+(?:as|to)\s+`(?<file>[^`/][^`]*)`/,
    /^ *```(?<type>\w*)\n(?<text>[^]*?)^ *```$/,
].map(({ source }) => source).join('|'), 'gim');

/** Programs of a page, and what they print. */
class Shell {
    #folder = mkdtempSync(join(tmpdir(), 'weft-documents-'));
    #out = join(this.#folder, 'out');
    #seen = 0;
    #steps = 0;
    #child;

    constructor() {
        const out = openSync(this.#out, 'a'), home = join(this.#folder, 'home');
        const sources = join(this.#folder, 'sources'); // files that a page makes do not stay
        const tools = join(this.#folder, 'tools'); // machines that test may be busy
        [home, sources, tools].forEach(folder => mkdirSync(folder));
        writeFileSync(join(tools, 'weftctl'),
            `#!/bin/sh\nexec ${process.env.WEFT_BIN}/weftctl -t 60s "$@"\n`, { mode: 0o755 });
        symlinkSync(process.execPath, join(tools, 'node')); // /usr/bin may have an older one
        for (const name of readdirSync(ROOT)) symlinkSync(join(ROOT, name), join(sources, name));
        this.#child = spawn('bash', ['--norc', '-s'], {
            cwd: sources, detached: true, stdio: ['pipe', out, out],
            env: { ...process.env, HOME: home, TMPDIR: home, PYTHONUNBUFFERED: '1',
                PYTHONDONTWRITEBYTECODE: '1', STATE_DIRECTORY: '', XDG_STATE_HOME: '',
                // Debian's python3 is the one that has its packages.
                PATH: `${tools}:${process.env.WEFT_BIN}:/usr/bin:${process.env.PATH}` },
        });
    }

    get printed() {
        return readFileSync(this.#out, 'utf8').slice(this.#seen);
    }

    /** Returns the first command that failed, if any. */
    async run(commands) {
        const step = join(this.#folder, `${++this.#steps}`);
        this.#seen = readFileSync(this.#out, 'utf8').length;
        writeFileSync(step, `trap 'echo "$BASH_COMMAND" >>${step}.failed' ERR\n${commands}`);
        this.#child.stdin.write(`. ${step} </dev/null; trap - ERR; touch ${step}.done\n`);
        await until(() => existsSync(`${step}.done`) || this.#child.exitCode !== null,
            `the end of\n${commands}\n${this.printed}`);
        return existsSync(`${step}.failed`) ? readFileSync(`${step}.failed`, 'utf8') : undefined;
    }

    /** Writes a file where the shell is. */
    async write(verb, name, text) {
        const copy = join(this.#folder, 'copy'), into = verb.toLowerCase() === 'add' ? '>>' : '>';
        writeFileSync(copy, text);
        assert.equal(await this.run(`cat ${copy} ${into}${name}`), undefined);
    }

    async prints(text) {
        const lines = text.trim().split('\n').map(line => line.trim().split(/\s+/)
            .map(word => word.split('..').map(part => part.replace(/[^\w]/g, '\\$&')).join('.*'))
            .join('\\s+'));
        const wanted = new RegExp(`^\\s*${lines.join('\\s*$[^]*?^\\s*')}\\s*$`, 'm');
        await until(() => wanted.test(this.printed), text).catch(error => {
            throw new Error(`${error.message}\nIt prints:\n${this.printed}`);
        });
    }

    /** Proves that weftd knows these settings: a whole file, or some of its entries. */
    async knows(settings) {
        const copy = join(this.#folder, 'settings');
        writeFileSync(copy, settings.trim().startsWith('{') ? settings : `{${settings}}`);
        const failed = await this.run(`weftd -c ${copy} --print-config --set auth.chain=anonymous \\
            --set 'permissions={}' >/dev/null`); // what other entries need
        assert.equal(failed, undefined, this.printed);
    }

    end() {
        process.kill(-this.#child.pid, 'SIGKILL');
        rmSync(this.#folder, { recursive: true, force: true, maxRetries: 50, retryDelay: 100 });
    }
}

let browser;

async function logIn(name, ...password) {
    await browser.until("document.querySelector('#login')?.hidden === false");
    await browser.run(`{ const form = document.querySelector('#login');
        form.user.value = '${name}'; form.password.value = '${password.join(' ')}';
        form.requestSubmit(); }`);
}

async function browse(line) {
    const [, verb, what] = line.trim().match(/^(\w+) ([^]*)$/);
    browser ??= await openBrowser(CHROMIUM, '--ignore-certificate-errors',
        '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.?, EXCLUDE localhost');
    if (verb === 'open') await browser.open(what);
    else if (verb === 'logs') await logIn(...what.split(' ').slice(1));
    else await browser.until(`document.body.innerText.includes(${JSON.stringify(what)})`)
        .catch(async why => {
            throw new Error(`${why.message}\n${await browser.run('document.body.innerText')}`);
        });
}

/** Does what a page says, step by step. choice: of several languages. */
class Reader {
    count = 0;
    unrun = [];
    #shell = new Shell();
    #choice;
    #isSkipping = false;
    #failed; // a command whose failure the page has still to show
    #marks = {}; // both of the next block
    #file;
    #page;

    constructor(page, choice) {
        this.#page = page;
        this.#choice = choice;
    }

    async #run(commands) {
        await this.repeatFailed();
        this.#failed = await this.#shell.run(commands);
    }

    async #prints(text) {
        await this.#shell.prints(text);
        this.#failed = undefined;
    }

    /** Starts a program that goes on when the page does. */
    async #start(type, text) {
        const name = `example${this.count}.${type === 'python' ? 'py' : 'mjs'}`;
        await this.#shell.write('save', name, text);
        await this.#run(`${type === 'python' ? 'python3' : 'node'} ${name} &`);
    }

    async #block({ type, text }) {
        const marks = this.#marks, { verb, file } = this.#file ?? {};
        this.#marks = {};
        this.#file = undefined;
        if (marks['not run']) return this.unrun.push(marks['not run']);
        this.count++;
        if (marks.first) await this.#run(marks.first);
        for (const pair of marks.with?.split(' ') ?? []) {
            const [word, meaning] = pair.split('=');
            text = text.replaceAll(new RegExp(`\\b${word}\\b`, 'g'), meaning);
        }
        if (file) await this.#shell.write(verb, file, text);
        else if (marks.within) await this.#start(type, marks.within.replace('@', () => text));
        else if (type === 'output') await this.#prints(text);
        else if (type === 'json') await this.#shell.knows(text);
        else if (type === '' || type === 'sh') await this.#run(marks.instead ?? text);
        else if (PROGRAMS.includes(type)) assert.ok(ELSEWHERE[this.#page]?.[type], 'no test?');
    }

    async step(step) {
        if (step.choice ?? step.heading)
            this.#isSkipping = (step.choice ?? this.#choice) !== this.#choice;
        if (this.#isSkipping) return;
        if (step.mark === 'browser') for (const line of step.said.split('\n')) await browse(line);
        else if (step.mark === 'prints') await this.#prints(step.said);
        else if (step.mark === 'until')
            await this.#shell.run(`until ${step.said}; do sleep 0.1; done`);
        else if (step.mark) this.#marks[step.mark] = step.said;
        else if (step.file) this.#file = step;
        else if (step.text !== undefined) await this.#block(step);
    }

    /** Readers type slowly. What only came too early for them works now. */
    async repeatFailed() {
        for (const command of this.#failed?.trim().split('\n') ?? [])
            await this.#shell.run(`until ${command}; do sleep 0.2; done`);
        this.#failed = undefined;
    }

    end() {
        this.#shell.end();
    }
}

async function read(page, choice) {
    const text = readFileSync(join(ROOT, page), 'utf8'), reader = new Reader(page, choice);
    const begun = Date.now();
    try {
        for (const { groups, index } of text.matchAll(STEP)) {
            await reader.step(groups).catch(error => {
                const line = text.slice(0, index).split('\n').length;
                throw new Error(`${page}:${line}: ${error.message}`);
            });
        }
        await reader.repeatFailed();
    } finally {
        reader.end();
    }
    console.log(`${page} ${choice ?? ''}: ${reader.count} blocks in ${Date.now() - begun} ms`);
    for (const why of reader.unrun) console.log(`    not run: ${why}`);
}

async function readAll(page) {
    const text = readFileSync(join(ROOT, page), 'utf8');
    const choices = [...text.matchAll(/^#+ In (Python|Node)$/gm)].map(([, choice]) => choice);
    try {
        for (const choice of choices.length > 0 ? choices : [undefined]) await read(page, choice);
    } finally {
        await browser?.close();
    }
}

/** Ports are as the page says, so it gets a loopback that nobody else has. Returns how it ends. */
function readAlone(page) {
    const line = [...ALONE, process.execPath, fileURLToPath(import.meta.url), page];
    const child = spawn('unshare', line,
        { stdio: 'inherit', env: { ...process.env, WEFT_ALONE: '1' } });
    return new Promise(resolve => child.once('exit', resolve));
}

/** All documents with blocks, but for those of mesh/ and proto/, which have only pictures. */
function findPages() {
    const all = execFileSync('find', ['.', '-name', '*.md', '-not', '-path', './build/*'],
        { cwd: ROOT, encoding: 'utf8' });
    const isLong = page => page.startsWith('docs/'); // they begin first
    return all.trim().split('\n').map(path => path.slice(2))
        .filter(page => !/^(mesh|proto)\//.test(page))
        .sort((one, other) => isLong(other) - isLong(one))
        .filter(page => readFileSync(join(ROOT, page), 'utf8').includes('```'));
}

if (process.env.WEFT_ALONE) {
    await readAll(process.argv[2]);
} else {
    if (spawnSync('unshare', [...ALONE, 'true']).status !== 0) skip('no network namespaces here');
    const pages = process.argv.length > 2 ? process.argv.slice(2) : findPages();
    await Promise.all(Array.from({ length: READERS }, async () => {
        while (pages.length > 0) if (await readAlone(pages.shift()) !== 0) process.exitCode = 1;
    }));
}
