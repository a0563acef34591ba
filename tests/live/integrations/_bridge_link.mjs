// _bridge_link.mjs FOLDER URL - the bridge's links find a message that causes DISCONNECT.
//
// This reconnects and resends as the bridge in FOLDER does, but without its seconds of standby.
import assert from 'node:assert/strict';
import { once } from 'node:events';

const [folder, url] = process.argv.slice(2);
const { Link } = await import(`${folder}/link.mjs`);
const login = { protocolVersion: 5, username: 'device', password: 'secret' };

/** Returns the outcomes of four messages, or nothing if the connection ends. */
async function send(broker, qos, messageExpiryInterval) {
    const term = new AbortController(), ended = once(term.signal, 'abort');
    const link = new Link(broker, { clientId: 'probe', clean: false }, term, () => {});
    const good = { cmd: 'publish', topic: 'probe', payload: 'x', qos: 1, retain: false };
    // A repeated property is a protocol error that the link does not check for.
    const bad = { ...good, qos, properties: { contentType: ['a', 'b'], messageExpiryInterval } };
    const long = { ...good, topic: 'x'.repeat(65536) };
    const outcomes = await Promise.race([ended, Promise.all([good, bad, long, good].map(
        packet => link.publish(packet).then(() => 'sent', error => error.message)))]);
    if (term.signal.aborted) return undefined;
    term.abort();
    return outcomes;
}

for (const qos of [1, 0]) {
    const broker = { label: 'local', urls: [url], options: login };
    // It takes three connections, or more if a TCP reset overtakes a DISCONNECT.
    let outcomes;
    for (let left = 20; left > 0 && !outcomes; left--) outcomes = await send(broker, qos, left);
    assert.deepEqual(outcomes, ['sent', 'the broker answers it with DISCONNECT and the code 130',
        'its topic exceeds 65535 bytes with the prefix', 'sent']);
}
