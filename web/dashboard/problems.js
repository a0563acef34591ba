// problems.js - what is wrong, the worst first: the first thing that an operator sees.
import { to } from './address.js';
import { el, get, say, show } from './dom.js';
import { age, count, duration, percent, rareCount, some } from './format.js';
import { ofSync } from './sync.js';

const LATE_US = 100000, FULL_PERCENT = 90, MANY_FAIL = 0.01, NAMES = 3;
const UNSAVED_ERROR_S = 60, EVICTION_RECENT_S = 3600; // as in `weftctl check cluster --storage`
const DAY_S = 86400;
const HANDSHAKES_MIN = 10; // in a minute; scanners cause a few on any public port
/** The counters NAME and NAME_max, and the setting behind them. */
const LIMITS = [['subscription_bytes', 'memory.subscriptions'], ['grant_bytes', 'memory.grants'],
    ['history_bytes', 'memory.history'], ['descriptors', 'its file descriptors']];
/** The views that show more about a condition. */
const VIEWS = new Map([['inbox-nearly-full', () => to('sessions', '', { sort: '$Inbox' })],
    ['messages-dropped', () => to('trace')]]);

/**
 * @typedef {import('./nodes.js').Node} Node
 * @typedef {import('../client/weft.js').StatusRow} StatusRow
 * @typedef {{ level: 'error' | 'warn', what: string, more?: string, command?: string,
 *             address?: string }} Problem
 * @typedef {{ nodes: Node[], status: StatusRow[], served: import('./handlers.js').Served[],
 *             behind: { count: number, isMore: boolean }, lost: number, gone: string[],
 *             counters: import('./rates.js').Counters, lately?: (name: string) => number }} State
 *             lost: requests a second for which there is no handler; gone: paths that had one
 */

/** @param {import('./handlers.js').Served} served @returns {Problem[]} */
function ofWorkers({ path, load, refusalRate }) {
    /** @type {Problem[]} */
    const problems = [];
    if (load && refusalRate > 0) problems.push({ level: 'warn', command: 'weftctl handler load',
        what: `The workers of ${path} are overloaded`,
        more: `Requests are refused, ${rareCount(refusalRate)} per second, and `
            + `${count(load.waiting)} are waiting. Add workers.` });
    if (load?.failing) problems.push({ level: 'warn', command: 'weftctl handler stats -o wide',
        what: `${some(load.failing, 'worker')} of ${path} ${load.failing === 1 ? 'is' : 'are'} `
            + 'failing',
        more: 'Requests go to the other workers. To see the errors:' });
    return problems;
}

/** @param {Node} node @returns {Problem | null} */
function ofNode({ name, state, isLinkFailed, lagUs }) {
    const command = `weftctl node why ${name}`;
    if (state === 'dead')
        return { level: 'error', what: `${name} is dead`,
            more: 'Clients that know other nodes fail over. To see why:', command };
    if (state === 'suspect')
        return { level: 'warn', what: `${name} is not responding`, command };
    if (isLinkFailed)
        return { level: 'warn', what: `The link to ${name} is down`,
            more: 'Other nodes reach it.', command };
    return lagUs <= LATE_US ? null : { level: 'warn', what: `${name} is overloaded`,
        more: `Its event loop lags by up to ${duration(lagUs)}.` };
}

/** Reports failed links between other nodes; ofNode reports those of the connected one.
 *  @param {State} state @returns {Problem[]} */
function ofLinks({ nodes, counters }) {
    const ends = Object.keys(counters).filter(node => counters[node].links_failed > 0);
    return ends.length === 0 || nodes.some(node => node.isLinkFailed) ? [] : [{ level: 'warn',
        what: `Links have failed on ${ends.join(', ')}`,
        more: 'The lines with link-failed in their logs name the port and the direction.' }];
}

/** Lists each of the nodes' conditions once, with the details of the first node that has it.
 *  @param {State} state @returns {Problem[]} */
function ofConditions({ status }) {
    const all = status.flatMap(({ node, conditions }) =>
        conditions.filter(({ isPending }) => !isPending).map(each => ({ ...each, node })))
        .sort((a, b) => a.node.localeCompare(b.node));
    return [...new Set(all.map(({ name }) => name))].map(name => {
        const same = all.filter(each => each.name === name);
        const { summary, detail, remedy, isCritical } = same[0];
        const nodes = same.slice(0, NAMES).map(({ node }) => node).join(', ')
            + (same.length > NAMES ? ' and more' : '');
        return { level: isCritical ? 'error' : 'warn', what: summary, address: VIEWS.get(name)?.(),
            more: `Reported by ${nodes} as ${name}: ${detail}. ${remedy}` };
    });
}

/** @param {State} state @returns {Problem[]} */
function ofStatus({ status, counters }) {
    /** @type {Problem[]} */
    const problems = [];
    const torn = status.find(({ configVersions }) => configVersions.length > 1);
    const refusing = status.filter(node => node.isConfigRefused).map(({ node }) => node);
    const full = Math.max(0, ...status.map(({ topicsFull }) => topicsFull));
    const starting = status.filter(({ isReady }) => !isReady).map(({ node }) => node)
        .filter(node => !counters[node]?.sync_active);
    if (torn) problems.push({ level: 'warn',
        what: `Configurations ${torn.configVersions.join(' and ')} conflict`,
        more: 'Only permissions granted by all of them apply. To resolve:',
        command: 'weftctl config pull >f && vi f && weftctl config push f' });
    else if (refusing.length > 0) problems.push({ level: 'warn',
        what: `The shared configuration is not applied on ${refusing.join(', ')}`,
        more: 'To see why:', command: 'weftctl events --past | grep shared-refused' });
    if (full >= FULL_PERCENT) problems.push({ level: 'warn',
        what: `Topic memory is ${full} % full`, address: to('topics'),
        more: 'Remove topics, or raise memory.topics or topics.max on all nodes.' });
    if (starting.length > 0) problems.push({ level: 'warn',
        what: `${starting.join(', ')} is not ready`, more: 'It is starting or draining.' });
    return problems;
}

/** @param {string} node @param {Record<string, number>} counters @returns {Problem[]} */
function ofDisk(node, counters) {
    const { topics_file_unsaved_seconds: unsaved = 0, topics_file_copies: copies = 0 } = counters;
    /** @type {Problem[]} */
    const problems = [];
    if (unsaved > 0) problems.push({ level: unsaved >= UNSAVED_ERROR_S ? 'error' : 'warn',
        what: `${node} is not saving topics`,
        more: `Changes of the last ${age(unsaved)} are not on its disk, which is full, failing or `
            + 'slow. To see why:', command: 'weftctl events --past' });
    if (copies > 0) problems.push({ level: 'warn',
        what: `${node} has set aside ${copies === 1 ? 'a topics file' : `${copies} topics files`}`,
        more: 'It could not use all of the data, and kept a copy beside topics.file. Remove the '
            + 'copy after inspecting it:', command: 'weftd --verify FILE' });
    return problems;
}

/** Reports all nodes together, because they store the same history.
 *  @param {State['counters']} counters @returns {Problem[]} */
function ofHistory(counters) {
    const ages = Object.values(counters).map(each => each.history_eviction_age_seconds ?? 0);
    const latest = Math.min(...ages.filter(seconds => seconds > 0));
    return latest > EVICTION_RECENT_S ? [] : [{ level: 'warn', what: 'History was evicted',
        more: `History entries were last dropped ${age(latest)} ago. Keep fewer, or raise `
            + 'memory.history on all nodes.' }];
}

/** @param {State} state @returns {Problem[]} */
function ofMessages({ lately = () => 0 }) {
    const skipped = lately('emit_dropped_queue') + lately('emit_dropped_link')
        + lately('mqtt_messages_oversized');
    const refused = lately('limit_refusals'), handshakes = lately('tls_handshakes_failed');
    const rejected = lately('mqtt_messages_rejected'), address = to('trace');
    /** @type {Problem[]} */
    const problems = [];
    if (skipped > 0) problems.push({ level: 'warn', address,
        what: 'Subscribers are losing messages',
        more: `At least ${count(skipped)} in the last minute came too fast or were too large.` });
    if (rejected > 0) problems.push({ level: 'warn', address, what: 'MQTT publishes are refused',
        more: `${count(rejected)} in the last minute. MQTT 3.1.1 acknowledges them anyway.` });
    if (lately('emit_retain_failed') > 0) problems.push({ level: 'warn', address,
        what: 'Retained messages are not stored', more: 'Their paths keep older values.' });
    if (refused > 0) problems.push({ level: 'warn', address, what: 'Clients have reached a limit',
        more: `${some(refused, 'refusal')} in the last minute.` });
    if (handshakes >= HANDSHAKES_MIN) problems.push({ level: 'warn', address,
        what: 'TLS handshakes are failing', more: `${count(handshakes)} in the last minute.` });
    return problems;
}

/** @param {State} state @returns {Problem[]} */
function ofSessions({ nodes, counters }) {
    const [unhosted, unreplicated, hints] = ['sessions_unhosted', 'sessions_unreplicated', 'hints']
        .map(name => Object.values(counters).reduce((sum, each) => sum + (each[name] ?? 0), 0));
    /** @type {Problem[]} */
    const problems = [];
    if (unhosted > 0) problems.push({ level: 'error',
        what: `${some(unhosted, 'session has', 'sessions have')} no host`,
        more: 'Add a node, or raise sessions.max and memory.inboxes.' });
    if (hints > 0) problems.push({ level: 'warn',
        what: `${some(hints, 'message waits', 'messages wait')} for unreachable sessions` });
    if (unreplicated > 0 && nodes.length > 1) problems.push({ level: 'warn',
        what: `${some(unreplicated, 'session has', 'sessions have')} no replica`,
        more: 'Check the other nodes, their memory.inboxes, and copies.number.' });
    return problems;
}

/** @param {string} node @param {Record<string, number>} counters @returns {Problem[]} */
function ofLimits(node, counters) {
    const uses = [
        { limit: 'sessions.max or memory.inboxes', used: counters.capacity_permille / 10 },
        ...LIMITS.filter(([name]) => counters[`${name}_max`] > 0).map(([name, limit]) =>
            ({ limit, used: 100 * counters[name] / counters[`${name}_max`] }))];
    return uses.filter(({ used }) => used >= FULL_PERCENT).map(({ limit, used }) =>
        ({ level: 'warn', what: `${node} uses ${Math.floor(used)} % of ${limit}` }));
}

/** @param {State['counters']} counters @param {string} name @param {string} subject
 *  @param {number} days @returns {Problem[]} */
function ofExpiry(counters, name, subject, days) {
    const now = Date.now() / 1000;
    const due = Object.entries(counters).filter(([, each]) =>
        each[name] > 0 && each[name] < now + days * DAY_S);
    const left = Math.min(...due.map(([, each]) => each[name])) - now;
    return due.length === 0 ? [] : [{ level: left > 0 ? 'warn' : 'error',
        what: `${subject} ${left > 0 ? `expires in ${age(left)}` : 'has expired'}`,
        more: `Renew it on ${due.map(([node]) => node).join(', ')}, or clients cannot connect.` }];
}

/** @param {State} state @returns {Problem[]} */
export function findProblems(state) {
    const { nodes, served, behind, lost, gone, counters } = state;
    /** @type {Problem[]} */
    const problems = [...nodes.map(ofNode).filter(problem => problem !== null),
        ...Object.entries(counters).flatMap(([node, each]) => ofDisk(node, each)),
        ...Object.entries(counters).flatMap(([node, each]) => ofSync(node, each)),
        ...ofLinks(state), ...ofConditions(state), ...ofMessages(state), ...ofSessions(state),
        ...Object.entries(counters).flatMap(([node, each]) => ofLimits(node, each)),
        ...ofExpiry(counters, 'certificate_ends_s', 'A server certificate', 2),
        ...ofExpiry(counters, 'client_ca_ends_s', 'An authority in mqtt.client_ca', 30),
        ...ofExpiry(counters, 'revocation_list_ends_s', 'A revocation list', 2),
        ...ofHistory(counters), ...ofStatus(state), ...served.flatMap(ofWorkers)];
    for (const { path, failing, rate, lastError } of served)
        if (failing > MANY_FAIL) problems.push({ level: 'warn',
            what: `${percent(failing)} of the requests to ${path} fail`,
            more: `${count(rate)} per second. ${lastError}` });
    if (lost >= 1) problems.push({ level: 'warn',
        what: `${count(lost)} requests per second have no handler`,
        more: gone.length > 0 ? `No longer served: ${gone.slice(0, NAMES).join(', ')}.` : '' });
    if (behind.count > 0) problems.push({ level: 'warn',
        address: to('sessions', '', { behind: '1' }),
        what: `${count(behind.count)}${behind.isMore ? ' or more' : ''} `
            + `${behind.count === 1 ? 'session falls' : 'sessions fall'} behind`,
        more: 'They read more slowly than messages arrive.' });
    return problems.sort((a, b) => Number(b.level === 'error') - Number(a.level === 'error'));
}

/** Shows the commands that a text has in backticks as code. @param {string} text */
const withCode = text => text.split(/`(weftctl [^`]*)`/)
    .map((part, at) => at % 2 ? el('code', part) : part);

/** @param {Problem[]} problems */
export function showProblems(problems) {
    show(get('problems'), problems.map(({ level, what, more, command, address }) =>
        el(`li.${level}`, { 'data-key': what }, el('b', address ? el('a', { href: address }, what)
        : what), ...withCode(more ? ` ${more}` : ''), command && ' ',
        command && el('code', command))));
}

/** Says how the mesh is in a few words, also in the page's title.
 *  @param {Node[]} nodes without those that have left @param {Problem[]} problems */
export function showVerdict(nodes, problems) {
    const alive = nodes.filter(({ state }) => state === 'alive').length, verdict = get('verdict');
    const others = problems.length > 1 ? ` · ${problems.length - 1} more` : '';
    say(verdict, problems.length > 0 ? problems[0].what + others
        : alive === 1 ? 'One node, alive' : `All ${alive} nodes alive`);
    verdict.className = problems[0]?.level ?? 'good';
    const title = document.title.replace(/^\(\d+\) /, '');
    document.title = problems.length > 0 ? `(${problems.length}) ${title}` : title;
}
