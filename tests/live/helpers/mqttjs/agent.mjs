// agent.mjs HOST PORT - runs MQTT.js clients for _mqtt_soak.py, which describes the commands on
// standard input and the reports on standard output.
import { createInterface } from 'node:readline';
import mqtt from 'mqtt';

const [host, port] = process.argv.slice(2), RECONNECT_MS = 300;
const report = (...words) => process.stdout.write(`${JSON.stringify(words)}\n`);

class Agent {
    #name;
    #client;
    #isConnected = false;
    #isWanted = false;
    #isDialing = false;
    #reconnects = false;

    constructor(name, { version, persistent, keepalive }) {
        this.#name = name;
        this.#client = mqtt.connect({
            host, port: Number(port), clientId: name, protocolVersion: version, keepalive,
            clean: !persistent, manualConnect: true, reconnectPeriod: 0, resubscribe: false,
            connectTimeout: keepalive * 1000, reschedulePings: false,
            ...(version === 5 && persistent && { properties: { sessionExpiryInterval: 3600 } }),
        });
        this.#client.on('connect', ({ sessionPresent }) => {
            this.#isConnected = true;
            report('connected', name, sessionPresent);
        });
        this.#client.on('message', (_, payload) => report('message', name, `${payload}`));
        this.#client.on('error', () => this.#client.stream.destroy());
        this.#client.on('close', () => this.#closed());
    }

    #closed() {
        if (this.#isConnected) {
            this.#isWanted &&= this.#reconnects;
            report('closed', this.#name);
        }
        this.#isConnected = this.#isDialing = false;
        setTimeout(() => this.#dial(), RECONNECT_MS);
    }

    #dial() {
        if (!this.#isWanted || this.#isDialing) return;
        this.#isDialing = true;
        this.#client.connect();
    }

    open(will, reconnects) {
        if (will)
            this.#client.options.will = { topic: `will/${this.#name}`, payload: will, qos: 2 };
        this.#isWanted = true;
        this.#reconnects = reconnects;
        this.#dial();
    }

    subscribe(filter) {
        this.#client.subscribe(filter, { qos: 2 },
            error => error || report('subscribed', this.#name));
    }

    publish(topic, payload, qos) {
        if (!this.#isConnected) return;
        report('published', this.#name, payload);
        this.#client.publish(topic, payload, { qos },
            error => error || report('acked', this.#name, payload));
    }

    /** end() would discard the client's session state, so this sends the packet itself. */
    disconnect() {
        this.#isWanted = false;
        if (this.#isConnected) this.#client.stream.end(Buffer.from([0xe0, 0]));
        else this.drop();
    }

    drop() {
        this.#isWanted = false;
        this.#client.stream?.destroy();
    }
}

const agents = new Map();
for await (const line of createInterface({ input: process.stdin })) {
    const [verb, name, ...words] = JSON.parse(line);
    if (verb === 'create') agents.set(name, new Agent(name, ...words));
    else agents.get(name)[verb](...words);
}
process.exit();
