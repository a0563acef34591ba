// channel.tsx - one channel: its messages, older pages, edits and who is typing. Every change is a
// request to the backend, which checks it, saves it and then publishes it.
import { useEffect, useRef, useState } from 'react';
import type { Value } from 'weft-client';
import { useConnection, useEmitted, useMessages, useWeft } from 'weft-client/react';

interface Post {
    /** The row in the backend's database. */
    row: number;
    text: string;
}

const TYPING_MS = 3000;

export function Channel({ team, name, unread }: { team: string; name: string; unread: number }) {
    const weft = useWeft()!, { principal: user, state } = useConnection();
    const path = `teams/${team}/ch/${name}`;
    const [editing, setEditing] = useState<Post>(), [problem, setProblem] = useState('');
    const { status, error, messages, hasOlder, loadOlder, olderError } = useMessages<Post>(path, {
        pageSize: 10,
        fetchOlder: ({ before, limit, signal }) =>
            weft.request(`${path}/older`, { before: before?.value.row, limit }, { signal }),
    });
    useEffect(() => {
        if (unread > 0 && state === 'open') weft.request(`${path}/read`, {}).catch(() => {});
    }, [weft, path, unread, state]);

    /** Resolves with whether the backend has accepted the change. */
    function send(action: string, value: Value) {
        setProblem('');
        return weft.request(`${path}/${action}`, value, { wait: '5s' }).then(() => true, why => {
            setProblem(why.message);
            return false;
        });
    }

    async function submit(text: string) {
        const isSent = await send(editing ? 'edit' : 'post', { ...editing, text });
        // The user may have begun another edit while the answer was on its way.
        if (isSent) setEditing(current => current === editing ? undefined : current);
        return isSent;
    }

    if (status === 'denied') return <main><h2>#{name}</h2><p>This channel is private.</p></main>;
    const alert = problem || (error ?? olderError)?.message;
    return <main>
        <header>
            <h2>#{name}</h2>
            {name === 'leads' && user === 'ada' && <span>
                <button onClick={() => send('invite', { user: 'bob' })}>Add bob</button>
                <button onClick={() => send('remove', { user: 'bob' })}>Remove bob</button>
            </span>}
        </header>
        <section><div>
            {hasOlder && <button onClick={loadOlder}>Load older</button>}
            {status === 'empty' && <p>No messages yet.</p>}
            {messages.map(({ id, principal, value, amendedAt }) => <article key={id}>
                <b>{principal}</b> <span>{value.text}</span> {amendedAt && <small>(edited)</small>}
                {principal === user && <>
                    <button onClick={() => setEditing(value)}>Edit</button>
                    <button onClick={() => send('erase', value)}>Delete</button>
                </>}
            </article>)}
        </div></section>
        {alert && <p role="alert">{alert}</p>}
        <Typing path={path} />
        <Composer key={editing?.row} path={path} initial={editing?.text ?? ''} submit={submit}
            cancel={() => setEditing(undefined)} />
    </main>;
}

function Typing({ path }: { path: string }) {
    const [typists, setTypists] = useState<string[]>([]);
    useEmitted(`${path}/typing`, { skipOwn: true, onMessage: (_, { principal }) => {
        if (!principal) return;
        setTypists(names => [...names, principal]);
        setTimeout(() => setTypists(names => names.slice(1)), TYPING_MS);
    } });
    return <small>{[...new Set(typists)].map(name => `${name} is typing … `)}&nbsp;</small>;
}

function Composer({ path, initial, submit, cancel }:
    { path: string; initial: string; submit(text: string): Promise<boolean>; cancel(): void }) {
    const weft = useWeft()!, [text, setText] = useState(initial), typedAt = useRef(0);
    function change(next: string) {
        setText(next);
        if (weft.state !== 'open' || Date.now() - typedAt.current < TYPING_MS / 2) return;
        typedAt.current = Date.now();
        void weft.emit(`${path}/typing`, null, { withSender: true });
    }
    return <form onSubmit={async event => {
        event.preventDefault();
        setText('');
        if (!await submit(text)) setText(draft => `${text} ${draft}`.trim());
    }}>
        <input autoFocus required aria-label="Message" placeholder="Message" value={text}
            onChange={event => change(event.target.value)}
            onKeyDown={event => event.key === 'Escape' && cancel()} />
    </form>;
}
