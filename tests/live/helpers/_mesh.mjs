// _mesh.mjs - real nodes for tests in JavaScript, as _mesh.py has them for tests in Python.
//
//     await withMesh(async mesh => {
//         const [a, b] = [await mesh.start('a'), await mesh.start('b')];
//         const weft = await mesh.connect(a);
//     });
import { spawn } from 'node:child_process';
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '../../../web/client/weft.js';

const BIN = process.env.WEFT_BIN ?? fail('WEFT_BIN must name the folder of the programs');
const LIMIT_MS = 30000;

function fail(text) {
    throw new Error(text);
}

export function skip(why) {
    console.log(`SKIPPED: ${why}`);
    process.exit(77);
}

/** Returns a long test's size or duration: see sized in _mesh.py. */
export const sized = (gate, full) => process.env.WEFT_SIZE === 'full' ? full : gate;

/** Prints a figure beside its goal, and fails no test: see goal in _mesh.py. */
export function goal(what, result, unit, { atMost, atLeast }) {
    const show = number => `${Number(number.toPrecision(3))} ${unit}`.trim();
    const isMet = atLeast === undefined ? result <= atMost : result >= atLeast;
    const bound = atLeast === undefined ? `at most ${show(atMost)}` : `at least ${show(atLeast)}`;
    console.log(`goal ${isMet ? 'met' : 'MISSED'}: ${what}: ${show(result)} (${bound})`);
}

/** From Debian's package of `ws`, which shows its socket, and can send headers and fragments. */
export const { WebSocket } = await import('/usr/share/nodejs/ws/wrapper.mjs')
    .catch(() => skip('node-ws is not installed'));

/** Ages a new cluster, so that it accepts retries: see outlast_cold_start in _mesh.py. */
export const outlastColdStart = () => new Promise(resolve => setTimeout(resolve, 1500));

/** Waits for a condition, and returns its first true value. */
export async function until(condition, what) {
    const end = Date.now() + LIMIT_MS;
    for (;;) {
        const value = await condition();
        if (value) return value;
        if (Date.now() > end) fail(`waited ${LIMIT_MS / 1000} s: ${what}`);
        await new Promise(resolve => setTimeout(resolve, 30));
    }
}

class Node {
    #child;
    #log;

    constructor(name, log, words) {
        this.name = name;
        this.#log = log;
        const out = openSync(log, 'a');
        this.#child = spawn(join(BIN, 'weftd'), words, { stdio: ['ignore', out, out] });
        this.ended = new Promise(resolve => this.#child.once('exit', resolve));
    }

    get pid() {
        return this.#child.pid;
    }

    get log() {
        return readFileSync(this.#log, 'utf8');
    }

    /** Waits for a line in the log. */
    says(pattern) {
        return until(() => this.log.match(pattern)
            ?? (this.#child.exitCode !== null && fail(`${this.name} ended:\n${this.log}`)),
        `${this.name} says ${pattern}`);
    }

    async begin() {
        const [, gossip, web] = await this.says(/ listening .*gossip=(\S+) .*web=(\S+)/);
        this.gossip = gossip;
        this.page = `http://${web}/`;
        this.url = `ws://${web}/weft`;
        await this.says(/ ready$/m);
    }

    /** Sends a signal, for example SIGSTOP: then the node hangs. */
    signal(name) {
        this.#child.kill(name);
    }

    async end(signal) {
        this.#child.kill(signal);
        await this.ended;
    }
}

class Mesh {
    nodes = [];
    clients = [];
    folder = mkdtempSync(join(tmpdir(), 'weft-live-'));

    /** Starts a node that knows of the first one, and waits until it is ready. */
    async start(name, ...words) {
        const seeds = this.nodes.length > 0 ? ['--seed', this.nodes[0].gossip] : [];
        const node = new Node(name, join(this.folder, `${name}.log`),
            ['--name', name, '--port', '0', '--web', '--set', 'web.port=0', ...seeds, ...words]);
        this.nodes.push(node);
        await node.begin();
        return node;
    }

    /** Opens a session at one of these nodes. */
    async connect(nodes, options = {}) {
        const weft = await connect([nodes].flat().map(node => node.url), { WebSocket, ...options });
        this.clients.push(weft);
        return weft;
    }
}

/** Runs a test. Ends all that it started; on a failure shows the nodes' logs. */
export async function withMesh(test) {
    const mesh = new Mesh();
    try {
        await test(mesh);
    } catch (error) {
        for (const node of mesh.nodes) console.log(`--- ${node.name}\n${node.log.slice(-3000)}`);
        throw error;
    } finally {
        mesh.clients.forEach(weft => weft.close());
        await Promise.all(mesh.nodes.map(node => node.end('SIGTERM')));
        rmSync(mesh.folder, { recursive: true, force: true });
    }
}
