// _shop.mjs - runs examples/shop/ for its test and its picture.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '../../../web/client/weft.js';
import { openBrowser } from './_browser.mjs';
import { WebSocket } from './_mesh.mjs';

const SHOP = fileURLToPath(new URL('../../../examples/shop', import.meta.url));
const element = selector => `document.querySelector(${JSON.stringify(selector)})`;

/** A user with a browser. */
class Visitor {
    constructor(page, site) {
        Object.assign(this, { page, site });
    }

    async logIn(name) {
        await this.page.clear();
        await this.page.open(this.site);
        await this.page.until(`${element('#login')}?.action`);
        await this.page.run(`${element('[name=name]')}.value = '${name}';
            ${element('[name=password]')}.value = 'tea'; ${element('#login')}.submit()`);
        await this.shows('#user, #who', name);
    }

    text(selector) {
        return this.page.run(`${element(selector)}.textContent`);
    }

    shows(selector, text) {
        return this.page.until(
            `${element(selector)}.textContent.includes(${JSON.stringify(text)})`);
    }

    lacks(selector, text) {
        return this.page.until(
            `!${element(selector)}.textContent.includes(${JSON.stringify(text)})`);
    }

    /** Clicks the button in the first such element that has this text. */
    click(selector, text = '') {
        return this.page.until(`(() => {
            const found = [...document.querySelectorAll(${JSON.stringify(selector)})]
                .find(each => each.textContent.includes(${JSON.stringify(text)}));
            const button = found.closest('button') ?? found.querySelector('button');
            return !button.disabled && (button.click(), true);
        })()`);
    }

    async write(chat, text) {
        await this.page.until(`${element(`${chat} input`)}.value = ${JSON.stringify(text)}`);
        await this.click(`${chat} form`);
    }
}

class Shop {
    #data = mkdtempSync(join(tmpdir(), 'weft-shop-'));
    #ends = [];
    #port;
    #output = '';

    #words(file, ...more) {
        return ['/usr/bin/python3', [join(SHOP, file), ...more],
            { env: { ...process.env, SHOP_DATA: this.#data, SHOP_PORT: this.#port } }];
    }

    get site() {
        return `http://127.0.0.1:${this.#port}`;
    }

    /** Opens the shop on free ports. */
    async open() {
        for (;;) {
            this.#port = 20000 + 40 * Math.floor(Math.random() * 250);
            this.#output = '';
            const child = spawn(...this.#words('start.py'));
            const closed = new Promise(resolve => child.once('close', () => resolve(false)));
            const opened = new Promise(resolve => [child.stdout, child.stderr].forEach(stream =>
                stream.on('data', text => {
                    this.#output += text;
                    if (this.#output.includes('is open')) resolve(true);
                })));
            this.#ends.push(() => child.kill('SIGTERM') && closed);
            if (await Promise.race([opened, closed])) return; // it has a time limit of its own
            assert.match(this.#output, /already in use/);
        }
    }

    run(...command) {
        return promisify(execFile)(...this.#words(...command));
    }

    log(program) {
        return readFileSync(join(this.#data, `${program}.log`), 'utf8');
    }

    async visit() {
        const page = await openBrowser('/usr/bin/chromium');
        this.#ends.push(() => page.close());
        return new Visitor(page, this.site);
    }

    /** Logs in as a page does, and connects without one. */
    async connect(name) {
        const { headers } = await fetch(`${this.site}/login`, { method: 'POST', redirect: 'manual',
            body: `name=${name}&password=tea` });
        const credentials = headers.get('set-cookie').match(/shop=([^;]+)/)[1];
        const { nodes } = await (await fetch(`${this.site}/me`)).json();
        const weft = await connect(Object.values(nodes), { credentials, WebSocket, wait: true });
        this.#ends.push(() => weft.close());
        return weft;
    }

    printLogs() {
        console.log(this.#output);
        for (const file of readdirSync(this.#data).filter(name => name.endsWith('.log')))
            console.log(`--- ${file}\n${this.log(file.slice(0, -4)).slice(-1500)}`);
    }

    async close() {
        for (const end of this.#ends.reverse()) await end();
        rmSync(this.#data, { recursive: true, force: true });
    }
}

/** Runs a function with an open shop. Ends all that it started; on a failure prints the logs. */
export async function withShop(then) {
    const shop = new Shop();
    try {
        await shop.open();
        await then(shop);
    } catch (error) {
        shop.printLogs();
        throw error;
    } finally {
        await shop.close();
    }
}
