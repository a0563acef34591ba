// types.ts - what the client's declarations accept and refuse. It is compiled, never run.
import { useRoom } from '../../web/client/react.js';
import {
    connect, type Client, type HandleOptions, type Options, type Version,
} from '../../web/client/weft.js';

interface Message { text: string; tags?: readonly string[]; replies: Message[] }
interface Desk { desk: string; floor?: string }

export async function accepted(message: Message, desk: Desk, options: Options, old: Version) {
    const weft = await connect('ws://127.0.0.1:1', { properties: desk, retry: true });
    await weft.subscribe('a', (_, { isLate, isUnknown }) => isLate || isUnknown, { late: true });
    await Promise.all([connect(), connect(options), connect({ properties: { desk: 'eu' } })]);
    await weft.publish('a', message);
    await weft.set('a', [message] as const, { ifValue: { message } });
    await weft.request('a', message);
    await weft.requestMatching('all', 'a', message);
    await weft.room('a').enter(message);
    await weft.room('a').update(message);
    await weft.control.setProperties(weft.id, desk);
    await weft.handleLogins('shop', login => login.allow({ properties: desk }));
    await weft.append('a', 'x', { ifVersion: '3-6731a0c19e02b7d4-17' });
    await weft.history('a', { before: { term: 1, instance: 2n, n: old.n } });
    await weft.set('a', 1, { ttl: '5m' });
    await weft.erase('a', await weft.replace('a', old, message));
    await weft.subscribe('a', (_, one) => one.isErased && one.amends, { amendments: true });
    await weft.control.setGrants([{ principal: 'ada', revision: 1, grants: { room: ['7', 9] } }]);
    await weft.control.setGrants((await weft.control.grants({ after: 'ada' })).records);
    await weft.handleLogins('shop', login => login.allow({ claims: { team: 'a', desks: [1, 2] } }));
    return useRoom(weft, 'a', message);
}

export function refused(weft: Client, message: Promise<Message>, version: Version) {
    // @ts-expect-error: a missing await
    weft.publish('a', message);
    // @ts-expect-error: JSON would be {}
    weft.publish('a', new Map());
    // @ts-expect-error: a function
    weft.publish('a', () => 1);
    // @ts-expect-error: no value
    weft.set('a', undefined);
    // @ts-expect-error: remove() takes no condition
    weft.remove('a', { ifVersion: version });
    // @ts-expect-error: messages have no TTL
    weft.publish('a', 1, { ttl: '5m' });
    // @ts-expect-error: grants are lists
    weft.control.setGrants([{ principal: 'ada', revision: 1, grants: { channel: '7' } }]);
    // @ts-expect-error: properties are strings
    weft.control.setProperties(weft.id, { floor: 3 });
}

export async function workers(weft: Client): Promise<string | undefined> {
    const options: HandleOptions = { concurrency: 4, sticky: true };
    await weft.handle('carts', (_, request) => {
        request.responseHeaders = { cart: request.affinity };
        request.responseHeaders.push(...request.headers);
    }, options);
    await weft.handleLogins('shop', login => login.deny(), { concurrency: 8 });
    const { parts } = await weft.requestMatching('all', 'a', 1, { headers: [['trace', '7']] });
    // @ts-expect-error: a filter chooses the handlers
    await weft.requestMatching('all', 'a', 1, { affinity: 'ada' });
    // @ts-expect-error: values are strings
    await weft.request('carts', 1, { headers: { trace: new Uint8Array(1) } });
    const { value, headers } = await weft.call<string>('carts', 1,
        { affinity: 'ada', headers: parts[0].headers });
    return new Map(headers).get(value);
}

export async function streams(): Promise<string> {
    const weft = await connect({
        aroundRequest(call, next) {
            call.headers = { ...Object.fromEntries(call.headers), trace: call.path };
            return next();
        },
        aroundHandler: (request, next) => next().finally(() => console.log(request.path)),
    });
    await weft.handle('rows', async function* () { yield 'a'; }, { share: 0.1, version: '2' });
    // @ts-expect-error: a share is a fraction
    await weft.handle('rows', () => 1, { share: '10%' });
    // @ts-expect-error: only streams have a window
    await weft.request('rows', 1, { window: 1 });
    const rows = weft.stream<string>('rows', 1, { totalTimeout: '1h', window: 1024 });
    for await (const row of rows) return row + rows.headers.length;
    return '';
}

export async function emitted(): Promise<number> {
    const weft = await connect({
        name: 'worker', expiry: '1h', deltas: false,
        will: { path: 'state/worker', value: 'offline', retain: true, delay: '5s' },
    });
    await weft.subscribe('jobs/**', (job, { headers, isRedelivery }) =>
        console.log(job, new Map(headers).get('trace'), isRedelivery),
    { emitted: true, group: 'workers', delivery: 1, replay: 'if_new' });
    await weft.emit('jobs/1', undefined, { retain: true, headers: [['trace', '7']] });
    // @ts-expect-error: there are three levels
    await weft.emit('jobs/1', 1, { delivery: 3 });
    await weft.dropStaleSubscriptions();
    await weft.detach();
    return (await weft.emit('jobs/1', { id: 1 }, { headers: { trace: '7' }, delivery: 2 })).dropped;
}
