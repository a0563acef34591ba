// testing.mjs - nodes for tests under Node.js, on free loopback ports and without files.
//
// Each node is the child of a guard: a shell that reads the names of signals from a pipe, and sends
// them to the node. However this process ends, the pipe closes, and the guard kills the node. The
// guard has its own process group, so a signal for the test's group cannot end it first.
//
// The file's ending keeps it out of the pages that a node serves.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { mistake } from './errors.js';
import { checkOptions } from './options.js';
import { connect } from './weft.js';

const WAIT_MS = 60000; // for a node to start; a loaded machine needs seconds
const LOG_LINES = 100; // of each node, in a failure's report
// The node reads its settings from descriptor 3. Only the node keeps the log open, until it exits.
const GUARD = `"$@" <&3 >/dev/null & node=$!
exec 2>/dev/null 3<&-
while read -r signal; do kill -s "$signal" $node; done
kill -s KILL $node
wait $node`;

/** @typedef {import('./testing.mjs').ClusterOptions} ClusterOptions */

/** @param {string} file */
function isProgram(file) {
    try {
        accessSync(file, constants.X_OK);
        return statSync(file).isFile();
    } catch {
        return false;
    }
}

function findWeftd() {
    const { WEFT_BIN: given, PATH = '' } = process.env;
    const found = (given ? [given] : PATH.split(delimiter).filter(Boolean))
        .map(folder => join(folder, 'weftd')).find(isProgram);
    if (found) return found;
    throw new Error(given ? `WEFT_BIN is ${given}, which is not a directory with the program weftd`
        : 'weftd was not found: add its directory to PATH, or set WEFT_BIN to it');
}

class Node {
    address = '';
    gossip = '';
    http = '';
    websocket = '';
    /** @type {string | undefined} */ mqtt;
    log = '';
    isRunning = true;
    /** Called when the log has grown. */ #onLog = () => {};
    /** @type {Promise<unknown>} */ #ended;
    #guard;

    /** @param {string} name @param {string[]} command @param {string} settings */
    constructor(name, command, settings) {
        // A variable such as WEFT_SEEDS would configure the node for the developer's own cluster.
        const env = Object.fromEntries(Object.entries(process.env)
            .filter(([key]) => !key.startsWith('WEFT_') && key !== 'NOTIFY_SOCKET'));
        this.name = name;
        this.#guard = spawn('/bin/sh', ['-c', GUARD, 'sh', ...command, `--name=${name}`,
            '--config=-'], { env, detached: true, stdio: ['pipe', 'ignore', 'pipe', 'pipe'] });
        const [signals, , log, config] = /** @type {any[]} */ (this.#guard.stdio);
        for (const pipe of [signals, config]) pipe.on('error', () => {}); // `#ended` reports it
        config.end(settings).resume();
        log.setEncoding('utf8').on('data', (/** @type {string} */ text) => {
            this.log += text;
            this.#onLog();
        }).on('end', () => {
            this.isRunning = false;
            signals.end();
        });
        this.#ended = once(this.#guard, 'close').then(([code]) => code, error => error);
        this.#keepProcess('unref'); // a test that forgets its cluster still ends
    }

    /** @param {'ref' | 'unref'} how */
    #keepProcess(how) {
        for (const handle of [this.#guard, ...this.#guard.stdio])
            /** @type {any} */ (handle)?.[how]();
    }

    /** Returns the fields of a log event. Rejects if the node exits first. @param {string} event
     *  @param {AbortSignal} signal ends the wait @returns {Promise<Record<string, string>>} */
    async waitFor(event, signal) {
        const pattern = new RegExp(`^\\S+ +info +${event}((?: .*)?)\\n`, 'm');
        /** @type {PromiseWithResolvers<string>} */
        const { promise, resolve, reject } = Promise.withResolvers();
        const fail = (/** @type {string} */ why) => reject(new Error(`${why}:\n${this.log}`));
        const timer = setTimeout(fail, WAIT_MS,
            `${this.name} is not ${event} after ${WAIT_MS / 1000} s`);
        signal.addEventListener('abort', () => reject(signal.reason));
        void this.#ended.then(code => fail(`weftd has exited with ${code}`));
        this.#onLog = () => {
            const found = pattern.exec(this.log);
            if (found) resolve(found[1]);
        };
        this.#onLog();
        try {
            return Object.fromEntries((await promise).split(' ').map(pair => pair.split('=')));
        } finally {
            this.#onLog = () => {};
            clearTimeout(timer);
        }
    }

    /** @param {Record<string, string>} listening @param {boolean} isEncrypted */
    setAddresses({ clients, gossip, web, mqtt }, isEncrypted) {
        const rest = `${isEncrypted ? 's' : ''}://${web}`;
        Object.assign(this, { address: clients, gossip, mqtt },
            web && { http: `http${rest}`, websocket: `ws${rest}/weft` });
    }

    /** @param {'TERM' | 'KILL'} signal */
    async #end(signal) {
        this.#keepProcess('ref');
        if (this.isRunning) this.#guard.stdin?.write(`${signal}\n`);
        await this.#ended;
    }

    stop() {
        return this.#end('TERM');
    }

    kill() {
        return this.#end('KILL');
    }
}

class Cluster {
    /** @type {Node[]} */ nodes = [];
    /** @type {import('./weft.js').Client[]} */ #clients = [];
    #closed = new AbortController();
    /** @type {Record<string, any>} */ #settings;
    #command;

    /** @param {ClusterOptions['settings']} settings */
    constructor(settings) {
        // A node whose seed has ended must not join the test that gets the seed's port next.
        this.#settings = { cluster: `test-${randomBytes(6).toString('hex')}`, ...settings };
        const level = this.#setting('log', 'level') === 'debug' ? 'debug' : 'info';
        this.#command = [findWeftd(), '--port=0', `--log-level=${level}`, '--set=log.json=false',
            '--set=web.port=0'];
        if (this.#setting('web', 'api') === undefined) this.#command.push('--set=web.api=true');
    }

    /** @param {string} group @param {string} key */
    #setting(group, key) {
        return this.#settings[`${group}.${key}`] ?? this.#settings[group]?.[key];
    }

    get #running() {
        return this.nodes.filter(node => node.isRunning);
    }

    get servers() {
        return this.#running.map(node => node.websocket);
    }

    /** Starts nodes, and returns the last one when all are ready. @param {number} count */
    async start(count) {
        const expect = `--expect=${this.#running.length + count}`, started = [];
        const done = new AbortController();
        const signal = () => AbortSignal.any([done.signal, this.#closed.signal]);
        try {
            while (started.length < count) {
                this.#closed.signal.throwIfAborted();
                const seeds = this.#running.map(node => node.gossip).filter(Boolean).slice(0, 3);
                const node = new Node(`node-${this.nodes.length + 1}`,
                    [...this.#command, expect, `--seed=${seeds}`], JSON.stringify(this.#settings));
                this.nodes.push(node);
                started.push(node);
                node.setAddresses(await node.waitFor('listening', signal()),
                    !!this.#setting('web', 'certificate'));
            }
            await Promise.all(started.map(node => node.waitFor('ready', signal())));
        } finally {
            done.abort();
        }
        return started[count - 1];
    }

    addNode() {
        return this.start(1);
    }

    /** @param {import('./testing.mjs').ConnectOptions} [options] */
    async connect({ node, ...options } = {}) {
        this.#closed.signal.throwIfAborted();
        const others = this.servers.filter(url => url !== node?.websocket);
        const client = await connect(node ? [node.websocket, ...others] : others,
            { inOrder: !!node, connectTimeout: WAIT_MS, ...options });
        if (this.#closed.signal.aborted) await client.close();
        this.#clients.push(client);
        return client;
    }

    logs() {
        return this.nodes.flatMap(({ name, log }) =>
            log.trimEnd().split('\n').slice(-LOG_LINES).map(line => `${name}: ${line}`)).join('\n');
    }

    async close() {
        this.#closed.abort(new Error('the cluster is closed'));
        await Promise.allSettled(this.#clients.splice(0).map(client => client.close()));
        await Promise.all(this.nodes.map(node => node.kill()));
    }

    [Symbol.asyncDispose]() {
        return this.close();
    }
}

/** @param {any} [first] a test's context, or the options @param {ClusterOptions} [second] */
export async function startCluster(first, second) {
    const test = typeof first?.after === 'function' ? first : undefined;
    const options = test || first === undefined ? second : first;
    checkOptions('startCluster()', options, ['nodes', 'settings']);
    const { nodes = 1, settings } = options ?? {};
    if (!Number.isInteger(nodes) || nodes < 1)
        throw mistake(`nodes is ${nodes}, and must be a whole number of at least 1`);
    if (settings !== undefined && typeof settings !== 'object')
        throw mistake("settings must be an object, such as { 'mqtt.port': 0 }");
    const cluster = new Cluster(settings);
    test?.after(() => {
        if (test.passed === false) test.diagnostic(cluster.logs());
        return cluster.close();
    });
    try {
        await cluster.start(nodes);
    } catch (error) {
        await cluster.close();
        throw error;
    }
    return cluster;
}
