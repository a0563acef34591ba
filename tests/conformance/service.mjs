// service.mjs - the scenarios' service in JavaScript. README.md lists its commands and events.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, typed } from '../../web/client/weft.js';

const WORK_MS = 300, PATIENT = { timeout: 120000 }, ONE = typed('int64', 1);
const { SERVICE_NAME: name, SERVICE_USER: principal, SERVICE_RETRY: retry } = process.env;
const weft = await connect(process.argv[2].split(','),
    { principal, name, expiry: name && 60000, retry: !!retry, wait: true });
const outcome = call => call.then(() => 'OK', error => error.code);
const topics = new Map(), stops = new Map(), held = [];
let deadLetters = 0;

const commands = {
    async handle(path) {
        const stop = await weft.handle(path, async (value, request) => {
            const verb = request.path.split('/').at(-1);
            if (verb === 'stop') await stop().then(() => console.log('stopped'));
            if (['slow', 'large', 'store'].includes(verb)) await sleep(WORK_MS);
            if (verb === 'store') await weft.set('stored', ONE, PATIENT);
            return new Uint8Array(verb === 'large' ? Number(value) : 0);
        });
        console.log('handling');
    },
    async create(path) {
        await weft.handleMissing(path, ({ selector }) => weft.set(selector, ONE, PATIENT));
        console.log('handling');
    },
    call(path, count, size) {
        for (let i = 0; i < count; i++)
            outcome(weft.request(path, typed('int64', Number(size)), PATIENT))
                .then(code => console.log('called', code));
    },
    async set(path) {
        console.log('setting');
        console.log('set', await outcome(weft.set(path, ONE, PATIENT)));
    },
    async work(path, how, when) {
        const leave = () => weft[how]().then(() => console.log('left'));
        if (when === 'lost') weft.on('disconnect', leave);
        await weft.subscribe(path, () => {
            process.kill(process.pid, 'SIGSTOP');
            if (when === 'job') queueMicrotask(leave);
        }, { emitted: true, delivery: 2 });
        console.log('handling');
    },
    async hold(path, level, group, attempts) {
        const deadLetter = (update, error) => {
            console.log('dead', update.value, error);
            if (++deadLetters === 1) throw new Error('the first dead letter fails');
        };
        stops.set(path, await weft.subscribe(path, (value, update) => {
            if (update.missed) return;
            if (Number(value) < 0) {
                update.nack('negative');
            } else {
                held.push(update);
                console.log('held', value);
            }
        }, {
            emitted: true, delivery: Number(level), manualAck: true, ...group !== '-' && { group },
            ...attempts !== '0' && { maxAttempts: Number(attempts), deadLetter },
        }));
        console.log('handling');
    },
    ack(index) {
        held[index].ack();
        console.log('settled');
    },
    nack(index) {
        held[index].nack(index);
        console.log('settled');
    },
    drop: path => stops.get(path)(),
    watch: selector => weft.subscribe(selector,
        (value, { path, gone }) => topics.set(path, gone ? 0 : Number(value))),
    sum: () => console.log(`sum ${[...topics.values()].reduce((sum, each) => sum + each, 0)}`),
};

console.log('open', weft.node, weft.id);
weft.on('connect', () => console.log('open', weft.node, weft.id));
weft.on('disconnect', () => console.log('lost'));
weft.on('close', ({ error }) => console.log('closed', error?.reason ?? error?.code.toLowerCase()));
for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(' ');
    commands[command](...words);
}
await weft.close();
