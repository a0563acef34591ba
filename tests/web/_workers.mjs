// _workers.mjs - what the tests of handlers with the option `concurrency` share.
import { FakeMesh, sleep, text } from './_fake_node.mjs';

const URLS = ['ws://127.0.0.1:1/weft', 'ws://127.0.0.1:2/weft'];
export const request = (correlation, fields) => ({ kind: 'REQUEST', correlation,
    body: text(correlation), fields: { path: 'a', type: 2, timeout_ms: 300000, ...fields } });
export const requests = (...numbers) => numbers.map(number => request(number));
export const cancel = correlation => ({ kind: 'CANCEL', correlation });
export const outcomes = async mesh =>
    (await mesh.all('RESPONSE')).map(({ correlation, fields }) => [correlation, fields.outcome]);

/** A handler whose calls end when the test finishes them. */
class Worker {
    started = [];
    #ends = new Map();
    answer = value => new Promise(resolve => {
        this.started.push(Number(value));
        this.#ends.set(Number(value), resolve);
    });

    finish(number, result) {
        this.#ends.get(number)(result);
        return sleep(1);
    }
}

export async function start(context, options, { window, answer } = {}) {
    const mesh = new FakeMesh(), worker = new Worker(), { send } = mesh.WebSocket.prototype;
    mesh.WebSocket.prototype.send = function (frame) {
        send.call(this, frame);
        if (mesh.messages.at(-1).kind === 'PING') mesh.sayTo(this, { kind: 'PONG' });
    };
    const client = await mesh.connect({ inOrder: true, window, exposeErrors: true }, URLS);
    context.after(() => client.close());
    const [stop, { fields }] = await Promise.all(
        [client.handle('a', answer ?? worker.answer, options), mesh.done('REGISTER')]);
    return { mesh, client, worker, stop, fields };
}
