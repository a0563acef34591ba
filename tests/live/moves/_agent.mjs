// _agent.mjs - runs the matrix's JavaScript clients. _agents.py lists the commands and events.
import { createInterface } from 'node:readline';
import { connect, WeftError } from '../../../web/client/weft.js';

const PATIENT = { timeout: 120000 };

function commandsOf(report) {
    const held = [];
    let weft;

    function onUpdate(value, { path, missed, gone, isResync }) {
        if (isResync) report('resync', path);
        if (missed) report('missed', path);
        else if (gone === 'removed') report('removed', path);
        else if (!gone) report('value', path, value.slice(0, 20).trim(), value.length);
    }

    async function onRequest(value, { path }) {
        if (path.endsWith('/hold')) {
            report('holding');
            await new Promise(resolve => held.push(resolve));
        }
        return value;
    }

    return {
        async open(servers, principal, name, expiry) {
            weft = await connect(servers, {
                principal, credentials: principal, ...PATIENT,
                ...(name === '-' ? {} : { name, expiry: expiry * 1000 }),
            });
            report('open', weft.node, weft.id);
            weft.on('connect', () => report('open', weft.node, weft.id));
            weft.on('close', ({ error }) => report('failed closed', error?.message));
            weft.on('ended', ({ what, path, error }) => report('failed', what, path, error?.code));
            weft.on('pushed', update => onUpdate(update.value, update));
        },
        close: () => weft.close(),
        handle: path => weft.handle(path, onRequest, PATIENT),
        direct: path => weft.handle(path, onRequest, { direct: true, ...PATIENT }),
        missing: path =>
            weft.handleMissing(path, ({ selector }) => report('missing', selector), PATIENT),
        logins: name => weft.handleLogins(name,
            login => login.principal === name ? login.allow() : login.abstain(), PATIENT),
        sessions: principal => weft.control.onSessions(`$Principal is '${principal}'`,
            ({ event, session, sequence }) => report('session', event, session, sequence), PATIENT),
        members: () => weft.control.onMembers(
            ({ event, node, sequence }) => report('member', event, node, sequence), PATIENT),
        subscribe: path => weft.subscribe(path, onUpdate, PATIENT),
        visit: async path => (await weft.subscribe(path, () => {}, PATIENT))(),
        recover: path => weft.subscribe(path, onUpdate, { last: 1, ...PATIENT }),
        emitted: path => weft.subscribe(path, onUpdate, { emitted: true, delivery: 1, ...PATIENT }),
        enter: room => weft.room(room).enter('here', PATIENT),
        watch: room => weft.room(room).watch(({ users }) => {
            for (const { data } of users) report('value', room, data, data?.length ?? 0);
        }, PATIENT),
        own: path => weft.set(path, 'here', { removeWithSession: true, ...PATIENT }),
        call: path => weft.request(path, '', PATIENT).then(
            value => report('called OK', value.length),
            error => report('called', error.code, Number(error.mayHaveRun))),
        ask: path => weft.request(path, '', PATIENT).catch(
            error => report('unanswered', error.code)),
        release: () => held.splice(0).forEach(resolve => resolve()),
    };
}

const sessions = new Map();

async function run(label, command, ...words) {
    const report = (...event) => console.log([label, ...event].map(String).join(' '));
    if (!sessions.has(label)) sessions.set(label, commandsOf(report));
    try {
        await sessions.get(label)[command](...words);
        report('done');
    } catch (error) {
        if (!(error instanceof WeftError)) throw error;
        report('failed', command, error.code);
    }
}

for await (const line of createInterface({ input: process.stdin })) run(...line.split(' '));
process.exit();
