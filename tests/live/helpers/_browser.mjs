// _browser.mjs - a headless Chromium that a test drives over a pipe: no port, no package.
//
//     const page = await openBrowser();
//     await page.open('http://127.0.0.1:8310/');
//     await page.until('document.title === "weft"');
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const LIMIT_MS = 30000;
const CODES = { Enter: 13, Escape: 27, Tab: 9, ArrowDown: 40, ArrowUp: 38 };

// It may reach nothing but this machine's loopback address, and asks nobody for updates.
const FLAGS = ['--headless=new', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage',
    '--remote-debugging-pipe', '--hide-scrollbars', '--disable-background-networking',
    '--disable-component-update', '--disable-sync', '--disable-extensions', '--no-first-run',
    '--no-pings', '--disable-domain-reliability',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];

/** Sends commands of the DevTools protocol, and notes what pages say in their consoles. */
class Pipe {
    logs = [];
    session = undefined;
    #child;
    #waiting = new Map();
    #last = 0;
    #rest = '';

    constructor(child) {
        this.#child = child;
        child.stdio[4].setEncoding('utf8').on('data', chunk => {
            const parts = (this.#rest + chunk).split('\0');
            this.#rest = parts.pop();
            parts.forEach(part => this.#receive(JSON.parse(part)));
        });
    }

    #receive({ id, error, result, method, params }) {
        const call = this.#waiting.get(id);
        this.#waiting.delete(id);
        if (error) call?.reject(new Error(error.message));
        else call?.resolve(result);
        if (method === 'Runtime.exceptionThrown') {
            const { exception, text } = params.exceptionDetails;
            this.logs.push(exception?.description ?? text);
        }
        if (method === 'Runtime.consoleAPICalled')
            this.logs.push(params.args.map(said => said.value ?? said.description).join(' '));
        if (method === 'Log.entryAdded') this.logs.push(`${params.entry.text} ${params.entry.url}`);
    }

    send(method, params = {}) {
        return new Promise((resolve, reject) => {
            this.#waiting.set(++this.#last, { resolve, reject });
            const command = { id: this.#last, method, params, sessionId: this.session };
            this.#child.stdio[3].write(`${JSON.stringify(command)}\0`);
        });
    }
}

class Page {
    #pipe;
    #end;

    constructor(pipe, end) {
        this.#pipe = pipe;
        this.#end = end;
    }

    /** What the page's console says, errors too. */
    get logs() {
        return this.#pipe.logs;
    }

    async open(url) {
        await this.#pipe.send('Page.navigate', { url });
    }

    /** Leaves the last page. That one may still have said that its node is gone. */
    async clear() {
        await this.open('about:blank');
        await this.until("location.href === 'about:blank'");
        this.logs.length = 0;
    }

    /** Evaluates an expression; a promise is waited for. */
    async run(expression) {
        const { result, exceptionDetails } = await this.#pipe.send('Runtime.evaluate',
            { expression, awaitPromise: true, returnByValue: true });
        if (exceptionDetails)
            throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
        return result.value;
    }

    /** Waits for an expression to become true, and returns its value. */
    async until(expression, limit = LIMIT_MS) {
        const end = Date.now() + limit;
        for (;;) {
            const value = await this.run(expression).catch(() => false); // it may be loading
            if (value) return value;
            if (Date.now() > end)
                throw new Error(`waited for ${expression}\n${this.logs.join('\n')}`);
            await new Promise(resolve => setTimeout(resolve, 50));
        }
    }

    async key(key) {
        const text = key.length === 1 ? key : key === 'Enter' ? '\r' : undefined;
        const windowsVirtualKeyCode = CODES[key] ?? key.toUpperCase().charCodeAt(0);
        const event = { key, windowsVirtualKeyCode };
        await this.#pipe.send('Input.dispatchKeyEvent', { type: 'keyDown', text, ...event });
        await this.#pipe.send('Input.dispatchKeyEvent', { type: 'keyUp', ...event });
    }

    type(text) {
        return this.#pipe.send('Input.insertText', { text });
    }

    size(width, height) {
        return this.#pipe.send('Emulation.setDeviceMetricsOverride',
            { width, height, deviceScaleFactor: 1, mobile: false });
    }

    dark(isDark) {
        return this.#pipe.send('Emulation.setEmulatedMedia',
            { features: [{ name: 'prefers-color-scheme', value: isDark ? 'dark' : 'light' }] });
    }

    async shot(file) {
        const { data } = await this.#pipe.send('Page.captureScreenshot', { format: 'png' });
        writeFileSync(file, Buffer.from(data, 'base64'));
    }

    close() {
        return this.#end();
    }
}

export async function openBrowser(program = 'chromium', ...flags) {
    const home = mkdtempSync(join(tmpdir(), 'weft-browser-'));
    const child = spawn(program, [...FLAGS, ...flags, `--user-data-dir=${home}`, 'about:blank'],
        { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] });
    const ended = new Promise(resolve => child.once('exit', resolve));
    const pipe = new Pipe(child);
    const { targetInfos } = await pipe.send('Target.getTargets');
    const { targetId } = targetInfos.find(({ type }) => type === 'page');
    const { sessionId } = await pipe.send('Target.attachToTarget', { targetId, flatten: true });
    pipe.session = sessionId;
    await Promise.all(['Page', 'Runtime', 'Log'].map(name => pipe.send(`${name}.enable`)));
    const page = new Page(pipe, async () => {
        pipe.send('Browser.close');
        await ended;
        // Its helper processes end a moment later.
        rmSync(home, { recursive: true, force: true, maxRetries: 50, retryDelay: 100 });
    });
    await page.size(1440, 1200);
    return page;
}
