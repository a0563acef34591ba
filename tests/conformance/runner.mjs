// runner.mjs - the conformance test's runner for the JavaScript client.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { connect, typed, WeftError } from '../../web/client/weft.js';

/** A step's value as the client takes it. */
function read(value) {
    const [[type, data]] = Object.entries(value);
    return typed(type, type === 'binary' ? Uint8Array.from(Buffer.from(data, 'hex')) : data);
}

/** A value of the client's as answers have it. Its type counts where the client tells one. */
function write(value, type) {
    if (value instanceof Uint8Array) return { binary: Buffer.from(value).toString('hex') };
    if (type === undefined && typeof value === 'number')
        return { [Number.isInteger(value) ? 'int64' : 'double']: value };
    return { [type ?? (typeof value === 'string' ? 'string' : 'json')]: value };
}

/** What was heard and not asked for yet. */
class Heard {
    #items = [];
    #waiting = () => {};

    add(item) {
        this.#items.push(item);
        this.#waiting();
    }

    async take(count) {
        while (this.#items.length < count)
            await new Promise(resolve => {
                this.#waiting = resolve;
            });
        return this.#items.splice(0, count);
    }
}

const clients = new Map();

const print = line => void process.stdout.write(`${JSON.stringify(line)}\n`);

/** Converts what both kinds of subscription report. */
function writeUpdate(value, { path, type, gone, missed, isSnapshot = false, isResync }) {
    return {
        path, missed, is_replay: isSnapshot, is_resync: isResync,
        ...(gone ? { ended: gone } : !missed && { value: write(value, type) }),
    };
}

function writeError(error) {
    if (!(error instanceof WeftError)) throw error;
    const { code, message, mayHaveRun, appCode } = error;
    return { error: code, text: message, may_have_run: mayHaveRun, app_code: appCode };
}

/** The stream of a handler whose `answer` has pieces. */
async function* produce(client, { pieces, end, headers, app_code: appCode }, request) {
    client.openStreams++;
    try {
        request.responseHeaders = headers;
        do yield* pieces.map(read);
        while (end === 'repeat');
        if (end === 'never' && !request.signal.aborted) await once(request.signal, 'abort');
        if (end === 'fail') throw new Error('no paper');
        if (end === 'reject') throw new WeftError('REJECTED', 'out of stock', { appCode });
    } finally {
        client.openStreams--;
    }
}

/** What a step does: the function of its name. */
const steps = {
    async open(client, { client: name, web, other_webs: others, properties, ...step }) {
        const urls = [web, ...others].map(address => `ws://${address}/weft`);
        const weft = await connect(urls, {
            properties, inOrder: true, name: step.name,
            retry: step.retry, timeout: step.timeout_ms,
            expiry: step.expiry_s && step.expiry_s * 1000,
            will: step.will && { path: step.will.path, value: read(step.will.value), delivery: 1 },
        });
        const sink = callback => ('id' in step
            ? { add: item => print({ client: name, callback, ...item }) } : new Heard());
        const opened = {
            weft, updates: sink('update'), events: sink('event'), requests: sink('request'),
            stops: new Map(), rooms: new Map(), openStreams: 0,
        };
        weft.on('state', ({ error }) => {
            opened.error = error;
        });
        clients.set(name, opened);
        return steps.where(opened);
    },
    where: ({ weft }) =>
        ({ session: weft.id, node: weft.node, principal: weft.principal, resumed: weft.resumed }),
    detach: async ({ weft }) => void await weft.detach(),
    close: async ({ weft }) => void await weft.close(),
    async closed(client) {
        while (!client.error) await new Promise(resolve => setTimeout(resolve, 20));
        return { reason: client.error.reason, text: client.error.message };
    },

    async handle(client, { path, answer, is_direct: direct, share, version, concurrency }) {
        const { weft, stops, requests } = client;
        stops.set(path, await weft.handle(path, (value, request) => {
            const { type } = request;
            requests.add({ path, value: write(value, type) });
            if (answer.pieces) return produce(client, answer, request);
            if (answer === 'echo') return typed(type, value);
            if (answer === 'never') return new Promise(() => {});
            const more = { appCode: answer.app_code };
            if (answer.reject) throw new WeftError('REJECTED', answer.reject, more);
            if (answer.fail) throw new WeftError('HANDLER_ERROR', answer.fail, more);
            if (answer.overloaded) throw new WeftError('OVERLOADED', answer.overloaded);
            if (answer.throw) throw new Error(answer.throw);
            if (answer.forward) return weft.request(answer.forward, typed(type, value));
            return read(answer.value);
        }, { direct, share, version, concurrency }));
    },
    unhandle: ({ stops }, { path }) => stops.get(path)(),
    stop_handler: ({ stops }, { path }) => stops.get(path)(),
    async request({ weft }, { path, value, to, timeout_ms: timeout }) {
        return { value: write(await weft.request(path, read(value), { to, timeout })) };
    },
    async stream({ weft }, { path, value, to, window, idempotent, take, ...step }) {
        const pieces = [], stream = weft.stream(path, read(value), {
            to, window, idempotent, timeout: step.timeout_ms, totalTimeout: step.total_timeout_ms,
        });
        try {
            for await (const piece of stream) if (pieces.push(write(piece)) === take) break;
        } catch (error) {
            return { ...writeError(error), pieces, incomplete: error.incomplete };
        }
        return { pieces, headers: stream.headers };
    },
    open_streams: ({ openStreams }) => ({ count: openStreams }),
    async request_matching({ weft }, { filter, path, value }) {
        const { sent, parts } = await weft.requestMatching(filter, path, read(value));
        return {
            sent, parts: parts.map(({ session, outcome, value, appCode }) => ({
                session, app_code: appCode,
                ...(outcome === 'OK' ? { value: write(value) } : { error: outcome }),
            })),
        };
    },

    async append({ weft }, { path, value, timeout_ms: timeout }) {
        await weft.append(path, read(value), { timeout });
    },

    async set({ weft }, { path, value, if_value: expected, if_absent: ifAbsent }) {
        await weft.set(path, read(value), { ifAbsent, ifValue: expected && read(expected) });
    },
    async publish({ weft }, { path, value }) {
        await weft.publish(path, read(value));
    },
    async keep({ weft }, { selector, last, authors }) {
        await weft.keep(selector, { last, authors });
    },
    async history({ weft }, { path }) {
        const messages = await weft.history(path);
        return {
            messages: messages.map(({ number, value, type }, at) =>
                ({ path: String(at + 1), number, value: write(value, type) })),
        };
    },
    remove: async ({ weft }, { selector }) => ({ removed: await weft.remove(selector) }),
    async fetch({ weft }, { selector }) {
        const { topics } = await weft.fetch(selector);
        return {
            topics: topics.map(({ path, value, type }) => ({ path, value: write(value, type) })),
        };
    },
    async subscribe({ weft, updates, stops }, { selector, last }) {
        stops.set(selector, await weft.subscribe(selector,
            (value, update) => updates.add(writeUpdate(value, update)), { last }));
    },
    unsubscribe: ({ stops }, { selector }) => stops.get(selector)(),
    updates: async ({ updates }, { count }) => ({ updates: await updates.take(count) }),

    emit: ({ weft }, { path, value, delivery, retain, headers, timeout_ms: timeout }) =>
        weft.emit(path, value && read(value), { delivery, retain, headers, timeout }),
    async subscribe_emitted({ weft, updates, stops }, { selector, group, delivery, ...step }) {
        stops.set(`${group} ${selector}`, await weft.subscribe(selector, (value, update) => {
            const { delivery = 0, headers = [] } = update;
            updates.add({ ...writeUpdate(value, update), delivery, headers });
        }, { emitted: true, group, delivery, skipOwn: step.skip_own }));
    },
    unsubscribe_emitted: ({ stops }, { selector, group }) => stops.get(`${group} ${selector}`)(),
    drop_stale: async ({ weft }) => ({ dropped: await weft.dropStaleSubscriptions() }),

    async listen_sessions({ weft, events }, { filter }) {
        await weft.control.onSessions(filter, ({ event, session }) =>
            events.add({ event, session }));
    },
    session_events: async ({ events }, { count }) => ({ events: await events.take(count) }),
    async set_properties({ weft }, { session, properties, timeout_ms: timeout }) {
        const { isComplete, applied } =
            await weft.control.setProperties(session, properties, { timeout });
        return { is_complete: isComplete, applied };
    },
    async change_roles({ weft }, { session, add }) {
        await weft.control.changeRoles(session, { add });
    },
    async get_properties({ weft }, { session, keys }) {
        const { properties } = await weft.control.session(session, { properties: keys.split(',') });
        return { properties };
    },
    async session({ weft }, { session }) {
        const { subscriptions, subscriptionsTotal, rooms } =
            await weft.control.session(session, { subscriptions: 10 });
        return { subscriptions, subscriptions_total: subscriptionsTotal, rooms };
    },
    async log({ weft }, { event }) {
        const lines = (await weft.control.log({ age: '1m' })).filter(line => line.event === event);
        return { lines: lines.map(({ node, level, fields }) => ({ node, level, fields })) };
    },
    async enter_room({ weft, rooms }, { room, data }) {
        rooms.set(room, weft.room(room));
        await rooms.get(room).enter(data);
    },
    leave_room: ({ rooms }, { room }) => rooms.get(room).leave(),
    async room_users({ weft }, { room: path }) {
        const room = weft.room(path), users = await room.users();
        return {
            count: await room.count(),
            users: users.map(({ sessions, data }) => ({ sessions, data })),
        };
    },
    rooms: ({ weft }, { selector }) => weft.control.rooms(selector),
    async list_sessions({ weft }, { filter, keys }) {
        const { rows } = await weft.control.sessions(filter, { properties: keys.split(',') });
        return {
            sessions: rows.map(({ id, node, properties }) => ({ session: id, node, properties })),
        };
    },
    async close_session({ weft }, { session, text }) {
        await weft.control.close(session, { text });
    },
    async close_matching({ weft }, { filter, expect_max: expectMax }) {
        return { matched: (await weft.control.close({ filter }, { expectMax })).matched };
    },
};

async function execute(step) {
    let answer;
    try {
        answer = await steps[step.do](clients.get(step.client), step) ?? {};
    } catch (error) {
        answer = writeError(error);
    }
    print('id' in step ? { ...answer, client: step.client, id: step.id } : answer);
}

for await (const line of createInterface({ input: process.stdin })) {
    const step = JSON.parse(line), done = execute(step);
    if (!('id' in step)) await done;
}
for (const { weft } of clients.values()) weft.close();
