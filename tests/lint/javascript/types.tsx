// types.tsx - uses the React hooks as a TypeScript application does. It is only compiled.
import type { Client } from 'weft-client';
import { useConnection, useMessages, useRoomState, useTopicState,
    WeftProvider } from 'weft-client/react';

function Price() {
    const price = useTopicState<number>('prices/tea');
    // @ts-expect-error: there may be no value
    price.value.toFixed(2);
    if (price.status === 'denied' || price.status === 'error') return <p>{price.error.code}</p>;
    return <p>{price.status === 'ready' && price.value.toFixed(2)}</p>;
}

function Chat() {
    const { messages, loadOlder } = useMessages<{ text: string }>('chat/7', { pageSize: 20 });
    const { users } = useRoomState('chat/7', { name: useConnection().principal });
    return <button onClick={loadOlder} title={users[0]?.principal}>
        {messages.map(({ id, value }) => <p key={id}>{value.text.trim()}</p>)}
    </button>;
}

export const own =
    <WeftProvider options={{ token: async () => 'a' }}><Price /><Chat /></WeftProvider>;
export const given = (weft?: Client) => <WeftProvider client={weft}><Price /></WeftProvider>;
// @ts-expect-error: either a client or addresses
export const both = (weft: Client) => <WeftProvider client={weft} urls="/weft" />;
