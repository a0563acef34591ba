// _bridge_limits.mjs FOLDER - the bridge's links heed a Receive Maximum and a message's expiry.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';

const [folder] = process.argv.slice(2);
const { Link } = await import(`${folder}/link.mjs`);
const { generate, parser } = createRequire(`${folder}/link.mjs`)('mqtt-packet');
const V5 = { protocolVersion: 5 }, RECEIVE_MAXIMUM = 2;
const MESSAGE = { cmd: 'publish', topic: 't', payload: 'x', qos: 1, retain: false };

// Timers below `hastenedMs` run a hundred times as fast, and move the clock forward.
let hastenedMs = 0, skewMs = 0;
const realNow = performance.now.bind(performance), realTimeout = setTimeout;
Object.defineProperty(performance, 'now', { value: () => realNow() + skewMs });
globalThis.setTimeout = (run, ms) => (ms >= hastenedMs ? realTimeout(run, ms) : realTimeout(() => {
    skewMs += ms;
    run();
}, ms / 100));

/** Connects a link to a broker that withholds its acknowledgements until `release`. */
async function connect() {
    const events = new EventEmitter(), term = new AbortController(), accepted = [], held = [];
    let socket, isReleased = false;
    const send = packet => socket.write(generate(packet, V5));
    const release = () => {
        isReleased = true;
        for (const messageId of held.splice(0)) send({ cmd: 'puback', messageId, reasonCode: 0 });
    };
    const answer = packet => {
        if (packet.cmd === 'connect')
            send({ cmd: 'connack', reasonCode: 0,
                properties: { receiveMaximum: RECEIVE_MAXIMUM } });
        if (packet.cmd === 'pingreq') send({ cmd: 'pingresp' });
        if (packet.cmd !== 'publish') return;
        accepted.push(packet);
        assert.ok(held.push(packet.messageId) <= RECEIVE_MAXIMUM, 'the Receive Maximum holds');
        if (isReleased) release();
    };
    const server = createServer(incoming => {
        const reader = parser(V5).on('packet', answer);
        socket = incoming.on('data', data => reader.parse(data)).on('error', () => {});
    }).listen(0, '127.0.0.1').unref();
    await once(server, 'listening');
    hastenedMs = 0;
    const urls = [`mqtt://127.0.0.1:${server.address().port}`];
    const link = new Link({ label: 'remote', urls, options: V5 }, {}, term,
        packet => void events.emit('message', packet), event => events.emit(event));
    await link.opened;
    return { link, term, events, accepted, send, release };
}

{ // The messages that a broker never acknowledges keep their places until the connection ends.
    const { link, term } = await connect();
    hastenedMs = Infinity;
    for (let i = 0; i < 3; i++) link.publish({ ...MESSAGE });
    await once(term.signal, 'abort');
    assert.match(term.signal.reason.message, /has not acknowledged 2 messages/);
}

{ // A late acknowledgement frees the place.
    const { link, term, events, release } = await connect();
    hastenedMs = 10000;
    events.once('throttled', release);
    await Promise.all([1, 2, 3].map(() => link.publish({ ...MESSAGE })));
    term.abort();
}

{ // The time since a message was received counts against its expiry.
    const { link, term, events, accepted, send, release } = await connect();
    release();
    send({ ...MESSAGE, messageId: 1, properties: { messageExpiryInterval: 3600 } });
    const [packet] = await once(events, 'message');
    skewMs += 1800 * 1000;
    await link.publish(packet);
    const left = accepted[0].properties.messageExpiryInterval;
    assert.ok(left > 1700 && left <= 1800, `${left} s are left`);
    skewMs += 1800 * 1000;
    await assert.rejects(link.publish(packet), /expired/);
    assert.equal(accepted.length, 1);
    term.abort();
}
