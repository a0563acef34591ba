// page.jsx - the page of ../react.mjs. It renders each hook's result as JSON, under StrictMode, and
// records every status that was committed.
import { StrictMode, useEffect } from 'react';
import { createRoot } from 'react-dom/client';
import { useConnection, useEmitted, useMessages, useRoomState, useTopics, useTopicState,
    WeftProvider } from 'weft-client/react';
import { App } from './guide.jsx';

const HOOKS = { useConnection, useEmitted, useMessages, useRoomState, useTopics, useTopicState };
const root = createRoot(document.body.appendChild(document.createElement('main')));
window.results = {};
window.statuses = {};

function Probe({ id, hook, words }) {
    const result = HOOKS[hook](...words), status = result.status ?? result.state;
    useEffect(() => {
        window.results[id] = result;
        const seen = window.statuses[id] ??= [];
        if (seen.at(-1) !== status) seen.push(status);
    });
    const { value, messages, users, hasOlder, node, principal, error } = result;
    return <pre id={id}>{JSON.stringify({
        status, value, values: messages?.map(message => message.value), hasOlder, node, principal,
        users: users?.map(user => user.principal).sort(), error: error?.code,
        failure: result.failure?.code, olderError: result.olderError?.cause?.message,
        topics: result.values && Object.fromEntries(result.values),
        latest: result.latest && [...result.latest.values()].map(update => update.value),
    })}</pre>;
}

/** probes: by id, the name of a hook and its arguments. */
window.show = (urls, { secret, ...options }, probes) => root.render(<StrictMode>
    <WeftProvider urls={urls} options={{ ...options, credentials: () => secret }}>
        {Object.entries(probes).map(([id, [hook, ...words]]) =>
            <Probe key={id} id={id} hook={hook} words={words} />)}
    </WeftProvider>
</StrictMode>);
window.showGuide = (urls, token) =>
    root.render(<StrictMode><App urls={urls} fetchToken={() => token} /></StrictMode>);
window.unmount = () => root.render(null);
