// app.tsx - sign-in, the list of channels with unread counts, and the readings of devices.
import { StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { useConnection, useEmitted, useTopics, WeftProvider } from 'weft-client/react';
import { Channel } from './channel.js';

interface Site {
    urls: string[];
    /** The team of each user. */
    teams: Record<string, string>;
}

const lastSegment = (path: string) => path.slice(path.lastIndexOf('/') + 1);

class SignedOut extends Error {}

async function fetchToken() {
    const response = await fetch(`/token${location.search}`);
    if (response.status === 401) throw new SignedOut();
    if (!response.ok) throw new Error(response.statusText);
    return response.text();
}

function App({ teams }: Site) {
    const { principal, failure, error } = useConnection();
    if (failure?.cause instanceof SignedOut) return <SignIn teams={teams} />;
    if (error || !principal)
        return <main><p>{(error ?? failure)?.message ?? 'Connecting …'}</p></main>;
    return <Team team={teams[principal]} user={principal} />;
}

function SignIn({ teams }: Pick<Site, 'teams'>) {
    return <main>
        <h2>Please sign in</h2>
        {Object.entries(teams).map(([user, team]) =>
            <a key={user} href={`?user=${user}`}>{user} ({team})</a>)}
    </main>;
}

function Team({ team, user }: { team: string; user: string }) {
    const { state, node } = useConnection(), [current, setCurrent] = useState('general');
    // The backend keeps one count for each membership, so these topics also list the channels.
    const unread = useTopics<number>(`teams/${team}/unread/${user}/+`);
    const counts = new Map([...unread.values].map(([path, count]) => [lastSegment(path), count]));
    return <>
        <nav>
            <h2>{team}</h2>
            {state === 'open' ? <p><small>{user} on node {node}</small></p>
                : <p role="alert">Reconnecting …</p>}
            {[...counts].sort().map(([name, count]) =>
                <button key={name} aria-current={name === current} onClick={() => setCurrent(name)}>
                    #{name} {count > 0 && name !== current && <b>{count}</b>}
                </button>)}
            <h4>Devices</h4>
            <Devices team={team} />
        </nav>
        <Channel key={current} team={team} name={current} unread={counts.get(current) ?? 0} />
    </>;
}

function Devices({ team }: { team: string }) {
    const { latest } = useEmitted<number>(`teams/${team}/devices/+`);
    if (latest.size === 0) return <small>No readings yet</small>;
    return [...latest].map(([path, { value }]) =>
        <p key={path}>{lastSegment(path)}: {value} °C</p>);
}

void fetch('/site').then(response => response.json()).then((site: Site) =>
    createRoot(document.getElementById('app')!).render(<StrictMode>
        <WeftProvider urls={site.urls} options={{ credentials: fetchToken }}>
            <App {...site} />
        </WeftProvider>
    </StrictMode>));
