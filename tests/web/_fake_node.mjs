// _fake_node.mjs - a node without a socket, for tests of the client. The test says its words.
//
//     const mesh = new FakeMesh();
//     const client = await mesh.connect();          // HELLO is answered with WELCOME
//     const { correlation } = await mesh.heard('REQUEST');
//     mesh.say({ kind: 'RESPONSE', correlation, fields: { outcome: 1, message: 'no' } });
import './_clock.mjs';
import { decodeFrame, encodeMessage, makeFrame } from '../../web/client/codec.js';
import { connect } from '../../web/client/weft.js';

export const SESSION = '1111111111111111-2222222222222222';
export const text = value => new TextEncoder().encode(value);

/** Answers a request. */
export const answer = ({ correlation }, value) =>
    ({ kind: 'RESPONSE', correlation, fields: { outcome: 0, type: 2 }, body: text(value) });

/** Lets all that is ready run. */
export const turn = () => new Promise(resolve => setImmediate(resolve));

export async function until(condition, what) {
    for (let tries = 0; tries < 500; tries++) {
        const value = condition();
        if (value) return value;
        await new Promise(resolve => setTimeout(resolve, 10));
    }
    throw new Error(`waited 5 s for ${what}`);
}

/** Waits until the virtual clock has advanced by this much. */
export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

export class FakeMesh {
    sockets = [];
    frames = []; // lists of messages, as they came
    messages = [];
    welcome = { version: 1, session: SESSION, token: new Uint8Array(32).fill(7), node: 'a',
        reconnect_ms: 60000 };
    /** Answers HELLO. */
    greet = () => ({ kind: 'WELCOME', correlation: 1, fields: this.welcome });

    constructor() {
        const mesh = this;
        this.WebSocket = class {
            readyState = 0;

            constructor(url) {
                this.url = url;
                mesh.sockets.push(this);
                const delay = mesh.delayOf?.(url);
                (delay ? then => setTimeout(then, delay) : setImmediate)(() => {
                    if (this.readyState !== 0) return;
                    if (mesh.isDown?.(url)) return this.onerror({});
                    this.readyState = 1;
                    this.onopen();
                });
            }

            send(frame) {
                const messages = decodeFrame(frame);
                for (const message of messages) message.socket = this;
                mesh.frames.push(messages);
                mesh.messages.push(...messages);
                if (messages[0].kind === 'HELLO')
                    setImmediate(() => mesh.sayTo(this, mesh.greet(messages[0])));
                if (messages[0].kind === 'GOODBYE')
                    setImmediate(() =>
                        mesh.sayTo(this, { kind: 'GOODBYE', fields: { reason: 1 } }));
            }

            close() {
                this.readyState = 3;
                setImmediate(() => this.onclose({ reason: '' }));
            }
        };
    }

    get socket() {
        return this.sockets.at(-1);
    }

    connect(options = {}, urls = 'ws://127.0.0.1:1/weft') {
        return connect(urls, { WebSocket: this.WebSocket, ...options });
    }

    say(...messages) {
        this.sayTo(this.socket, ...messages);
    }

    sayTo(socket, ...messages) {
        const frame = makeFrame(messages.map(encodeMessage));
        if (socket.readyState === 1) socket.onmessage({ data: frame.buffer });
    }

    /** Breaks the connection off. */
    cut(event = { reason: '' }) {
        this.socket.readyState = 3;
        this.socket.onclose(event);
    }

    /** Returns the next message of this kind that was not returned yet. */
    heard(kind) {
        return until(() => {
            const at = this.messages.findIndex(message => message.kind === kind);
            return at >= 0 && this.messages.splice(at, 1)[0];
        }, `a ${kind}`);
    }

    /** Returns all messages of this kind that were not returned yet, once the client is idle. */
    async all(kind) {
        await sleep(1);
        const found = this.messages.filter(message => message.kind === kind);
        this.messages = this.messages.filter(message => message.kind !== kind);
        return found;
    }

    /** Answers the next message of this kind with DONE. */
    async done(kind) {
        const message = await this.heard(kind);
        this.say({ kind: 'DONE', correlation: message.correlation });
        return message;
    }
}
