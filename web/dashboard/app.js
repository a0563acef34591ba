// app.js - weft's dashboard: shows the view that the address names, and looks at the mesh again and
// again while somebody looks at the page.
import { here } from './address.js';
import { get, say } from './dom.js';
import { Emit } from './emit.js';
import { showEvents, tell } from './events.js';
import { Handlers } from './handlers.js';
import { listenToKeys } from './keys.js';
import { login } from './login.js';
import { showMap, showNodes } from './nodes.js';
import { findProblems, showProblems, showVerdict } from './problems.js';
import { Rates, showRates } from './rates.js';
import { Room, Rooms } from './rooms.js';
import { Session } from './session.js';
import { Sessions } from './sessions.js';
import { followSync } from './sync.js';
import { Topic } from './topic.js';
import { Topics } from './topics.js';
import { Trace } from './trace.js';
import { Traffic } from './traffic.js';

const LOOK_MS = 1000, LIST_MS = 2000;
// Questions that take long are asked less often: so a page keeps no node busy. But not too seldom:
// answers also wait for nodes that hang, and then somebody looks here to see how they are.
const PAUSE = 20, SELDOM = 5;

/**
 * @typedef {ReturnType<typeof here>} Place
 * @typedef {{ show: () => Promise<unknown>, enter?: (place: Place) => void,
 *             leave?: () => void }} View
 */

/** @type {import('../client/weft.js').Client} */
let weft;
const client = () => weft;
const sessions = new Sessions(client), handlers = new Handlers(), rates = new Rates();
/** @type {import('../client/weft.js').StatusRow[]} */
let status = [];
/** @type {Record<string, View>} */
const views = {
    overview: { show: () => showEvents(weft) },
    sessions,
    session: new Session(client, handlers),
    topics: new Topics(client),
    topic: new Topic(client),
    emit: new Emit(client),
    traffic: new Traffic(client),
    trace: new Trace(client),
    rooms: new Rooms(client),
    room: new Room(client),
};
/** @type {View | undefined} */
let view;
/** How far each address was scrolled. @type {Map<string, number>} */
const places = new Map();

/** Shows the view that the address names. @param {HashChangeEvent} [event] */
function turn(event) {
    const place = here(), name = Object.hasOwn(views, place.view) ? place.view : 'overview';
    const isFirst = view === undefined, next = views[name];
    if (event) places.set(new URL(event.oldURL).hash, scrollY);
    if (view !== next) view?.leave?.();
    view = next;
    for (const section of document.querySelectorAll('main > section'))
        /** @type {HTMLElement} */ (section).hidden = section.id !== `view-${name}`;
    for (const link of document.querySelectorAll('header nav a')) {
        const isHere = link.getAttribute('data-views')?.split(' ').includes(name);
        if (isHere) link.setAttribute('aria-current', 'page');
        else link.removeAttribute('aria-current');
    }
    next.enter?.(place);
    const title = document.querySelector(`#view-${name} h2`);
    document.title = `${place.what || title?.textContent} · weft`;
    showView();
    if (isFirst) return;
    scrollTo(0, places.get(location.hash) ?? 0);
    /** @type {HTMLElement | null} */ (title)?.focus({ preventScroll: true });
}

/** Why questions of each sort failed last. @type {Map<string, string>} */
const failures = new Map();

/** Says that a question failed, or that it is answered again. @param {string} sort
 *  @param {import('../client/weft.js').WeftError} [error] */
function report(sort, error) {
    // What the operator may not see is missed only in the view that shows it.
    const isMissed = sort === 'view' || error?.code !== 'ACCESS_DENIED';
    if (error && isMissed && weft.state === 'open') failures.set(sort, error.message);
    else failures.delete(sort);
    say(get('failure'), [...new Set(failures.values())].join('\n'));
}

/** Asks something, and never fails. @param {string} sort @param {() => Promise<unknown>} what */
function ask(sort, what) {
    return what().then(() => report(sort), error => report(sort, error));
}

const showView = () => ask('view', () => view?.show() ?? Promise.resolve());

/** Does something again and again while the page is seen.
 *  @param {() => Promise<unknown>} what @param {number} least in ms */
async function repeat(what, least) {
    for (;;) {
        const begin = performance.now();
        if (!document.hidden && weft.state === 'open') await what();
        const pause = Math.min((performance.now() - begin) * PAUSE, least * SELDOM);
        await new Promise(resolve => setTimeout(resolve, Math.max(least, pause)));
    }
}

async function look() {
    const [members, counters, serving, loads] = await Promise.all([weft.control.members(),
        weft.control.counters(), weft.control.handlers(), weft.control.handlerLoad()]);
    const now = performance.now();
    rates.note(counters, now);
    const nodes = members.filter(({ state }) => state !== 'left').map(node =>
        ({ ...node, requests: rates.of('requests_received', node.name) }));
    handlers.show(serving, loads, now);
    const problems = findProblems({ nodes, status, served: handlers.served,
        behind: sessions.behind, lost: rates.of('requests_no_handler') ?? 0,
        gone: handlers.gone, counters, lately: name => rates.lately(name) });
    showVerdict(nodes, problems);
    if (view === views.overview) {
        showProblems(problems);
        showMap(nodes);
        showNodes(nodes);
    }
    const { count, isMore } = sessions.behind;
    const there = nodes.filter(({ state }) => state === 'alive');
    showRates([
        { name: 'Sessions', value: there.reduce((sum, node) => sum + node.sessions, 0) },
        { name: 'Requests/s', value: rates.of('requests_received') ?? 0 },
        { name: 'Updates sent/s', value: rates.of('topic_updates_told') ?? 0 },
        { name: 'Emitted/s', value: rates.of('emit_accepted') ?? 0 },
        { name: 'Failed requests', value: rates.failed, isShare: true },
        { name: 'Slow consumers', value: count, isWarning: true, more: isMore ? '+' : '' },
    ]);
}

async function lookClosely() {
    status = await weft.control.status();
    const versions = [...new Set(status.flatMap(node => node.configVersions))];
    say(get('config'), versions.length === 1 ? `configuration ${versions[0]}` : '');
}

/** @param {import('../client/weft.js').State} state */
function showState({ state, error }) {
    document.body.classList.toggle('lost', state !== 'open');
    say(get('via'), state === 'open' ? `Connected to node ${weft.node}` : '');
    if (state === 'open') return;
    say(get('verdict'), state === 'closed' ? `${error?.message ?? 'Signed out'}: reload the page`
        : `No connection to ${weft.node}, trying again`);
    get('verdict').className = 'warn';
}

/** Logs in. A node refuses that while it synchronizes, so its progress is shown until then. */
async function loginWhenSynced() {
    for (;;) {
        try {
            return await login();
        } catch (error) {
            const hasWaited = await followSync(problem => {
                showVerdict([], [problem]);
                say(get('failure'), problem.more ?? '');
            });
            say(get('failure'), '');
            if (!hasWaited) throw error;
        }
    }
}

async function begin() {
    weft = await loginWhenSynced();
    weft.on('state', showState);
    weft.on('ended', ({ what, error }) =>
        tell('warn', `This page's ${what}`, `ended: ${error?.message}`));
    showState({ state: 'open' });
    say(get('mesh'), weft.mesh === 'weft' ? '' : weft.mesh); // not "weft weft"
    listenToKeys();
    addEventListener('hashchange', turn);
    turn();
    repeat(() => ask('status', lookClosely), LIST_MS);
    repeat(() => ask('behind', () => sessions.countBehind()), LIST_MS);
    repeat(() => ask('look', look), LOOK_MS);
    repeat(showView, LIST_MS);
}

begin().catch(error => {
    say(get('verdict'), error.message);
    get('verdict').className = 'error';
});
