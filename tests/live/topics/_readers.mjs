// _readers.mjs URLS READERS RATE - for long_messages.py: clients that read a room, and one that
// publishes to it until SIGTERM. Then prints what the readers have seen, as JSON.
import { until, WebSocket } from '../helpers/_mesh.mjs';
import { connect } from '../../../web/client/weft.js';

const urls = process.argv[2].split(','), [readers, rate] = process.argv.slice(3).map(Number);
const pause = ms => new Promise(resolve => setTimeout(resolve, ms));
const open = () => connect(urls, { WebSocket });

class Reader {
    values = new Set();
    number = 0;
    twice = 0;
    disorder = 0;
    missed = 0;

    read(value, update) {
        if (update.missed) {
            this.missed += update.missed;
            return;
        }
        this.twice += this.values.has(value) ? 1 : 0;
        this.disorder += update.number <= this.number ? 1 : 0;
        this.values.add(value);
        this.number = update.number;
    }
}

const writer = await open();
await writer.keep('chat/**', { last: 10000 });
const all = await Promise.all(Array.from({ length: readers }, async () => {
    const reader = new Reader(), client = await open();
    await client.subscribe('chat/7', (value, update) => reader.read(value, update), { last: 0 });
    return reader;
}));
let isOver = false;
process.on('SIGTERM', () => (isOver = true));
console.log('ready');

const sent = new Map(), refused = {}, pending = []; // sent: value -> when it was acknowledged
for (let value = 1; !isOver; value++) {
    pending.push(writer.publish('chat/7', value).then(
        () => sent.set(value, Date.now() / 1000),
        ({ code }) => (refused[code] = (refused[code] ?? 0) + 1)));
    await pause(1000 / rate);
}
await Promise.all(pending);
await until(() => writer.publish('chat/7', 'end').then(() => true, () => false), 'the last one');
await until(() => all.every(reader => reader.values.has('end')), 'all readers have the last one');

const lacking = [...sent].filter(([value]) =>
    all.some(reader => reader.missed === 0 && !reader.values.has(value)));
const sum = what => all.reduce((before, reader) => before + reader[what], 0);
console.log(JSON.stringify({ sent: sent.size, refused, twice: sum('twice'),
    disorder: sum('disorder'), told: all.filter(reader => reader.missed > 0).length, lacking }));
process.exit(0);
