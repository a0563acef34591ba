// types.paths.ts - what a map from paths to types accepts and refuses. It is compiled, never run.
import { typedHooks, useRoom, useTopic, WeftProvider } from '../../web/client/react.js';
import type * as hooks from '../../web/client/react.js';
import { connect, typed, WeftError } from '../../web/client/weft.js';
import type * as weft from '../../web/client/weft.js';

interface Order { id: number; item: string }
interface Shop {
    'orders': { request: { since: string }; response: Order[] };
    'orders/new': { request: { item: string; count?: number }; response: Order };
    'orders/export': { request: number; piece: Order };
    [path: `carts/${string}`]: { request: string; response: { items: string[] } };
    [path: `stock/${number}`]: { response: number };
    [path: `stock/${number}/state`]: { response: 'sold' | 'left' };
    'health': { response: { state: 'up' | 'down' } };
    'ping': { response: void };
    [path: `prices/${string}`]: { value: number };
    [path: `rooms/${string}/chat`]: { value: { text: string } };
    [path: `rooms/${string}/title`]: { value: string };
    'news': { value: string };
}
type Api = Shop & { 'carts/count': { response: number }; 'prices/unit': { value: 'EUR' } };
type Client = weft.TypedClient<Api>;

type Same<A, B> =
    (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? [] : [never];
/** `exactly<T>()(value)` compiles only if the value has that type, and so never for `any`. */
declare function exactly<T>(): <V>(value: V, ...same: Same<T, V>) => void;

export async function connecting(desk: { desk: string }) {
    await using client = await connect<Api>('ws://127.0.0.1:1', { properties: desk });
    exactly<Client>()(client);
    exactly<weft.Client>()(await connect<typeof desk>({ properties: desk }));
    exactly<Promise<weft.Client>>()({} as ReturnType<typeof connect>);
    await (client as weft.Client).request('anything');
    // @ts-expect-error: a misspelled field
    await connect<{ a: { request: string; respons: string } }>();
}

export async function callers(client: Client, id: string, number: number) {
    exactly<Order>()(await client.request('orders/new', { item: 'tea' }, { timeout: '2s' }));
    exactly<{ items: string[] }>()(await client.request(`carts/${id}`, 'tea'));
    exactly<number>()(await client.request('carts/count'));
    exactly<number>()((await client.call(`stock/${number}`)).value);
    exactly<'sold' | 'left'>()(await client.request('stock/7/state', undefined, { wait: '1s' }));
    for await (const order of client.stream('orders/export', 5)) exactly<Order>()(order);
    for await (const count of client.stream('stock/7')) exactly<number>()(count);
    const { parts } = await client.requestMatching('all', 'stock/7', undefined,
        { onPart: part => exactly<number | undefined>()(part.value) });
    exactly<number | undefined>()(parts[0].value);
    // @ts-expect-error: no such path
    await client.request('order/new', { item: 'tea' });
    // @ts-expect-error: any string
    await client.request(id, { item: 'tea' });
    // @ts-expect-error: not the pattern
    await client.request('stock/tea');
    // @ts-expect-error: the value is missing
    await client.request('orders/new');
    // @ts-expect-error: a wrong type
    await client.request('orders/new', { item: 7 });
    // @ts-expect-error: a misspelled field
    await client.request('orders/new', { item: 'tea', cuont: 2 });
    // @ts-expect-error: the value of another path
    await client.request('orders/new', { since: 'May' });
    // @ts-expect-error: it takes no value
    await client.request('ping', 1);
    // @ts-expect-error: a stream
    await client.request('orders/export', 5);
    // @ts-expect-error: a topic
    await client.request('news');
    // @ts-expect-error: a wrong type
    client.stream('orders/export', '5');
}

export async function handlers(client: Client, order: Order) {
    await using stop = await client.handle('orders/new', async ({ item }, { deadline }) =>
        ({ id: deadline, item }), { concurrency: 2 });
    exactly<Promise<void>>()(stop());
    await client.handle('orders', query => (exactly<{ since: string }>()(query), [order]));
    await client.handle('orders/export', async function* (count) {
        yield { id: count, item: 'tea' };
    });
    await client.handle('orders/export', async () => [order].values());
    await client.handle('carts/ada', item => ({ items: [item] }));
    await client.handle('carts', item => (item === null ? 7 : { items: [item] }));
    await client.handle('stock', (none, { path }) =>
        (exactly<null>()(none), path.endsWith('/state') ? 'sold' : typed('double', 7)));
    await client.handle('health', async () => ({ state: 'up' }));
    await client.handle('stock/7/state', () => 'left');
    await client.handle('ping', () => {});
    // @ts-expect-error: no such path
    await client.handle('cart', () => 7);
    // @ts-expect-error: a topic
    await client.handle('prices', () => 7);
    // @ts-expect-error: a field is missing
    await client.handle('orders/new', async ({ item }) => ({ item }));
    // @ts-expect-error: a wrong type
    await client.handle('orders/new', (_: string) => order);
    // @ts-expect-error: no response
    await client.handle('orders/new', () => {});
    // @ts-expect-error: its callers take no stream
    await client.handle('orders/new', async function* () { yield order; });
    // @ts-expect-error: a wrong piece
    await client.handle('orders/export', async function* () { yield 'tea'; });
    // @ts-expect-error: an array is one value
    await client.handle('orders/export', () => [order]);
    // @ts-expect-error: it also serves carts/count, which has no value
    await client.handle('carts', (item: string) => ({ items: [item] }));
}

export async function topics(client: Client, id: string) {
    type Chat = { text: string };
    await using _ = await client.subscribe('prices/tea', price =>
        exactly<number | undefined>()(price));
    await client.subscribe('prices/**', price => exactly<number | 'EUR' | undefined>()(price));
    await client.subscribe('rooms/+/chat', chat => exactly<Chat | undefined>()(chat), { last: 5 });
    await client.subscribe(`rooms/${id}/+`, one => exactly<Chat | string | undefined>()(one));
    await client.subscribe('news/**', text => exactly<string | undefined>()(text));
    await using loop = client.subscribe(`rooms/${id}/chat`, { last: 5 });
    for await (const { value } of loop) exactly<Chat | undefined>()(value);
    exactly<string>()((await client.fetch('rooms/+/title')).topics[0].value);
    exactly<Chat | undefined>()((await client.history('rooms/7/chat'))[0].value);
    await client.set('prices/tea', typed('double', 4.2), { ifValue: 4 });
    await client.set('prices/unit', 'EUR');
    await client.replace('news', await client.publish('news', 'a'), 'b');
    await client.append('news', 'c');
    await client.emit('news', 'd', { delivery: 1 });
    await client.emit('news', undefined, { retain: true });
    // @ts-expect-error: the topic may be gone
    await client.subscribe('prices/tea', price => price.toFixed());
    // @ts-expect-error: no such path
    await client.subscribe('price/tea', () => {});
    // @ts-expect-error: it selects nothing
    await client.subscribe('rooms/+', () => {});
    // @ts-expect-error: requests only
    client.subscribe('orders/**');
    // @ts-expect-error: a wrong type
    await client.set('prices/tea', '4.2');
    // @ts-expect-error: likewise
    await client.set('prices/tea', typed('string', '4.2'));
    // @ts-expect-error: likewise
    await client.publish('rooms/7/chat', 'hello');
    // @ts-expect-error: a number cannot grow
    await client.append('prices/tea', '0');
    // @ts-expect-error: the value is missing
    await client.emit('news');
}

export function errors(error: WeftError, part: weft.Part) {
    exactly<string | undefined>()(error.appCode ?? part.appCode);
    // @ts-expect-error: a misspelled code
    if (error.code === 'NO_HANDLERS') return;
    // @ts-expect-error: likewise
    if (part.outcome === 'TIME_OUT') return;
    // @ts-expect-error: that is an appCode
    if (error.code === 'TIMEOUT') throw new WeftError('OUT_OF_STOCK');
    throw new WeftError('REJECTED', 'no tea', { appCode: 'OUT_OF_STOCK', cause: error });
}

export function components(client: Client) {
    const { useWeft, useTopicState, useTopics, useEmitted, useMessages } = typedHooks<Api>();
    WeftProvider({ client });
    useRoom(client, 'lobby');
    exactly<Client | undefined>()(useWeft());
    exactly<number | undefined>()(useTopic(client, 'prices/tea'));
    exactly<number | undefined>()(useTopicState('prices/tea').value);
    exactly<ReadonlyMap<string, string>>()(useTopics('rooms/+/title').values);
    exactly<{ text: string }>()(useMessages('rooms/7/chat').messages[0].value);
    useEmitted('news', { onMessage: text => exactly<string>()(text) });
    // @ts-expect-error: no such path
    useTopicState('price/tea');
}

/** The names of the options that refuse undefined under exactOptionalPropertyTypes. */
type Strict<T> = T extends unknown
    ? { [K in keyof T]-?: Record<K, undefined> extends Pick<T, K> ? never : K }[keyof T] : never;
export const strict = (name: Strict<weft.Options | Omit<weft.Will, 'path'> | weft.StreamOptions
    | weft.RequestMatchingOptions | weft.HandleOptions | weft.EmitOptions | weft.SubscribeOptions
    | weft.PublishOptions | weft.AmendOptions | weft.Keeping | weft.HistoryOptions | weft.SetOptions
    | weft.AppendOptions | weft.FetchOptions | weft.RoomsOptions | weft.WatchOptions
    | weft.DisconnectOptions | weft.ListOptions | weft.SessionOptions | weft.GrantsOptions
    | weft.LogOptions | weft.TraceOptions | weft.RoleChange | weft.WeftErrorOptions
    | weft.Allowance | hooks.EmittedOptions | hooks.MessagesOptions>): never => name;
