// make_openapi.mjs - prints api/openapi.json, which describes the HTTP API for generators:
//
//     node web/make_openapi.mjs > web/api/openapi.json
//
// tests/live/http/openapi.py compares it with what a node does.

/** @typedef {{ [name: string]: any }} Schema */

/** @param {string} description @param {Schema} [more] @returns {Schema} */
const text = (description, more = {}) => ({ type: 'string', description, ...more });
/** @param {string} description @returns {Schema} */
const number = description => ({ type: 'integer', format: 'int64', minimum: 0, description });
/** @param {string} description @returns {Schema} */
const flag = description => ({ type: 'boolean', description });
/** @param {string} name @returns {Schema} */
const ref = name => ({ $ref: `#/components/schemas/${name}` });
/** @param {string} name @returns {Schema} */
const listOf = name => ({ type: 'array', items: ref(name) });
/** @param {Schema} properties @param {string[]} [required] @returns {Schema} */
const object = (properties, required = Object.keys(properties)) =>
    ({ type: 'object', properties, ...(required.length > 0 && { required }) });

const anything = { description: 'Any JSON value. A JSON string gets the wire type string.' };
const duration = (/** @type {string} */ description) => ({
    description: `${description} Milliseconds, or a string such as 5s.`,
    oneOf: [{ type: 'integer', minimum: 0 }, { type: 'string' }],
});

const pairs = { type: 'array',
    items: { type: 'array', items: { type: 'string' }, minItems: 2, maxItems: 2 } };

const responseHeaders = { ...pairs, description: "The headers of the handler's response." };

/** Fields of calls. @type {Schema} */
const FIELDS = {
    path: text('A path, such as shop/tea.'),
    value: anything,
    type: text('Overrides the wire type of the value. A binary value is given in base64.',
        { enum: ['json', 'string', 'binary', 'int64', 'double'] }),
    selector: text('A path pattern: + matches one segment, and a final ** everything below.'),
    filter: text("A session filter, such as `tier is 'gold'`. `all` matches every session."),
    session: text('A session ID.'),
    room: text('The path of a presence room.'),
    properties: { type: 'object', additionalProperties: { type: 'string', nullable: true },
        description: 'New values. null removes a property.' },
    keys: text('The properties to return, as one string with commas, such as `tier,$Principal`.'),
    sort: text('The property by which each node sorts its own sessions. Not with `after`.'),
    reason: text('The explanation that the client receives.'),
    after: text('Only entries that sort after this path, principal or session ID. For sessions, ' +
        'an empty string requests the first page.'),
    before: text('Only messages before the one with this version.'),
    limit: number('The maximum number of results. For sessions without `after`, it applies to ' +
        'each node.'),
    last: number('The number of most recent messages per path.'),
    expectMax: number('Nothing is changed anywhere if more sessions match.'),
    age: duration('The maximum age of stored messages.'),
    untilComplete: flag('Repeats a change by filter until one attempt has reached every matching ' +
        'session, or fails with 504 when `timeout` ends. Not with expectMax.'),
    isConflated: flag('Whether updates that wait for the client are merged.'),
    fireWill: flag('Emits the will, as if the connection had been lost.'),
    timeout: duration('How long to wait for the response, or for each piece of a streamed one; ' +
        'at most 5 minutes.'),
    stream: flag('Takes a streamed response, as lines of JSON. Not with filter or an ' +
        'Idempotency-Key.'),
    raw: flag('Takes a streamed response, as the bytes of its pieces.'),
    totalTimeout: duration('With stream or raw: the limit of the whole response.'),
    window: { ...number('With stream or raw: how many bytes the handler may run ahead; 0 means ' +
        '65536.'), maximum: 4194304 },
    wait: duration('How long to wait for a handler to register or reconnect, at most 5 minutes.'),
    idempotent: flag('The request is safe to execute twice, so it is retried on another handler ' +
        'if the first one is lost.'),
    authors: flag('Records the author of each message.'),
    dryRun: flag('Only counts the sessions that match.'),
    ifAbsent: flag('Writes only if the topic does not exist.'),
    ifVersion: text('Writes only if the topic still has this version.'),
    add: { type: 'array', items: { type: 'string' }, description: 'Roles to add.' },
    remove: { type: 'array', items: { type: 'string' }, description: 'Roles to remove.' },
    ttl: duration('Removes the value after this time; 0: never. Each set replaces it, and append ' +
        'applies it only to a new topic. An emitted message is discarded if still undelivered.'),
    version: text('The version of a stored message.'),
    principal: text('Only the record of this principal.'),
    records: { ...listOf('GrantRecord'), minItems: 1, maxItems: 1000 },
    headers: { description: 'Names and values; a list of pairs allows repeated names. In emit, ' +
        'the value of :correlation is base64. In request, names that begin with : or weft- are ' +
        'reserved.',
    oneOf: [{ type: 'object', additionalProperties: { type: 'string' } }, pairs] },
    affinity: text('Requests with the same key and path reach the same worker. At most 256 ' +
        'bytes; not with session or filter.'),
    delivery: { type: 'integer', minimum: 0, maximum: 2, default: 1,
        description: '0: at most once. 1: at least once. 2: subscribers deduplicate it.' },
    retain: flag("Also stores the value as the path's topic value; without a value, removes it."),
    author: text('The principal that a rule with `authors` records. Requires publish_as.'),
    notify: flag('Notifies subscribers even if the message is no longer retained.'),
    withSender: flag('Subscribers receive the authenticated principal of the caller.'),
    writes: { ...listOf('Write'), minItems: 1, maxItems: 1000 },
};

const version = text('The version, which identifies this value or message.');
const EXAMPLE_VERSION = '3-6731a0c19e02b7d4-17';
const amendment = object({ version: text('The version of the amendment itself.') });
const dropped = number('Subscribers whose inbox was full.');
const presumedCrashed = { type: 'array', items: { type: 'string' },
    description: 'Recently lost nodes that count as crashed because they refuse connections.' };
const silentNodes = { type: 'array', items: { type: 'string' },
    description: 'Lost nodes that may only be frozen or cut off. Their sessions were missed.' };
const strandedNodes = { type: 'array', items: { type: 'string' },
    description: 'Absent nodes with the only copies of durable sessions, which were missed.' };
const changed = object({
    matched: number('Sessions that match.'), applied: number('Sessions that were changed.'),
    failed: number('Sessions that could not be changed.'),
    isComplete: flag('Every live node responded. It can be false only in a dry run.'),
    presumedCrashed, silentNodes, nodes: listOf('NodeAnswer'),
}, ['matched', 'applied', 'failed', 'isComplete', 'nodes']);

/** @type {Schema} */
const SCHEMAS = {
    Reason: object({
        code: text('The error code, such as NO_HANDLER.'), message: text('An explanation.'),
        appCode: text("With REJECTED or HANDLER_ERROR: the handler's own code, if it gave one."),
        mayHaveRun: flag('Whether the call may have been executed.'),
        retryAfter: number('With LIMIT_REACHED: milliseconds until the rate limit allows a retry.'),
        line: number('With INVALID_FILTER: the line of the syntax error, from 1.'),
        column: number('With INVALID_FILTER: the column of the syntax error, from 1.'),
    }, ['code', 'message', 'mayHaveRun']),
    Error: object({ error: ref('Reason'), headers: responseHeaders }, ['error']),
    StreamLine: object({ value: anything, type: text('binary: the value is in base64.'),
        headers: { ...pairs, description: "The response's headers: so far in the first line, and " +
            'all in the last.' },
        isComplete: flag('Only the last line has it, and no value.'),
        pieces: number('In the last line: the number of lines before it.'), error: ref('Reason'),
    }, []),
    Update: object({
        path: text('The path.'), value: anything, type: text('binary: the value is in base64.'),
        version, number: number('The sequence number of a message within its path.'),
        time: number('When the message was published, in Unix milliseconds.'),
        principal: text('The author of the message, if its retention rule has `authors`.'),
        session: text('The publishing session, if the retention rule has `authors`.'),
        isLate: flag('The message is older than an earlier event; only in streams with `late`.'),
        ttl: number('Milliseconds until a fetched value expires.'),
        amendedAt: number('In history: when the message was last replaced, in ms since 1970.'),
        amends: text('The version of the message that this one replaces or erases; only in ' +
            'streams with `amendments`.'),
        isErased: flag('With `amends`: that message is erased, and `value` is null.'),
    }, ['path', 'value', 'version']),
    Emitted: object({
        path: text('The path.'), value: anything,
        principal: text('The authenticated sender, if the message was emitted `withSender`.'),
        type: text('binary: the value is in base64.'), headers: pairs,
        isRetained: flag('It was emitted with `retain`. Without `value`, it removed the topic.'),
    }, ['path']),
    Write: object({
        op: text('The call whose fields this write has.',
            { enum: ['set', 'append', 'publish', 'emit', 'remove'] }),
        ...Object.fromEntries(['path', 'value', 'type', 'ifAbsent', 'ifVersion', 'ttl', 'headers',
            'delivery', 'retain', 'selector', 'author', 'withSender']
            .map(name => [name, FIELDS[name]])),
    }, ['op']),
    WriteResult: object({ version, dropped, removed: number('Topics removed.'),
        error: ref('Reason') }, []),
    GrantRecord: object({
        principal: text('The user.'),
        revision: { ...number('The highest revision wins. At most 2^52, or the stored one plus 1.'),
            minimum: 1 },
        grants: { type: 'object',
            additionalProperties: { type: 'array', items: { type: 'string' } },
            description: 'All values of each variable. An empty object revokes everything.' },
    }),
    StaleRecord: object({ principal: text('The user.'),
        revision: number('The stored revision, which is higher.') }),
    Part: object({ session: text('The responding session.'), value: anything,
        name: text('Its name, such as an MQTT client identifier. Needs view_session.'),
        principal: text('Its principal, unless it is anonymous. Needs view_session.'),
        type: text('binary: the value is in base64.'), error: ref('Reason'),
        headers: responseHeaders }, ['session']),
    Rule: object({ selector: text('The paths that the rule covers.'),
        last: number('The number of messages retained per path.'),
        age: number('The maximum age in ms.'), authors: flag('Authors are recorded.') },
    ['selector', 'last', 'authors']),
    Member: object({ name: text('The node name.'), zone: text('Its zone.'),
        version: text('Its software version.'), address: text('Its address for other nodes.'),
        state: text('alive, suspect, dead or left.'), sessions: number('Its session count.'),
        isSelf: flag('It is the node that served this call.') }),
    Handler: object({ kind: text('request, authentication, missing-topic or direct.'),
        path: text("Its path, or an authentication handler's name."),
        node: text('The node that hosts its session.'), session: text('The session ID.'),
        inFlight: number('Requests that it is serving.'),
        requests: number('Requests that were delivered to it.'),
        errors: number('Those that did not succeed.'),
        meanUs: number('The mean time to respond, in microseconds.'),
        p99Us: number('The 99th percentile of that time.'),
        lastError: text('The latest error and its message; empty if there was none.'),
        isSilent: flag('It is connected, but answers not even a ping.'),
        share: { type: 'number', minimum: 0, maximum: 1,
            description: "The share of its path's requests that it has registered with, if any." },
        version: text('The version that its program gives; empty if there is none.'),
        principal: text('Its principal; empty if it is anonymous, and without view_session.'),
        address: text("Its client's address; empty without view_session.") },
    ['kind', 'path', 'node', 'session', 'inFlight', 'requests', 'errors', 'meanUs', 'p99Us',
        'lastError', 'isSilent', 'version', 'principal', 'address']),
    Session: object({ id: text('The session ID.'), state: text('active or disconnected.'),
        node: text('The node that hosts it.'),
        properties: { type: 'object', additionalProperties: { type: 'string' },
            description: 'A named session has $Name.' },
        inboxMessages: number('Emitted messages that it has not acknowledged.'),
        inboxBytes: number('Their size.'),
        peakCalls: number('The calls in its busiest second.'),
        received: number('Messages and values from its client, since it came to this node.'),
        sent: number('Those sent to it.'), dropped: number('Those that it has lost.'),
        inFlight: number('Messages that were sent but not acknowledged.'),
        lastActivity: number('When its client last sent something, in ms since 1970.'),
        disconnectReason: text('Why its last connection ended, if one has.'),
        expiry: number('For a durable session: how many ms it outlives its connection; while ' +
            'disconnected, how many are left.'),
    }, ['id', 'state', 'node', 'properties']),
    NodeAnswer: object({ node: text('The node name.'), isOk: flag('The node executed the command.'),
        matched: number('Its matching sessions.'), applied: number('Its changed sessions.'),
        code: text('OK, or an error code.'),
        message: text('Why the node failed, or why a session that still exists was not changed.'),
    }, ['node', 'isOk', 'matched', 'applied', 'code']),
    User: object({ principal: text('The user.'), session: text('Identifies an anonymous user.'),
        sessions: number('The number of sessions of this user in the room.'), data: anything,
        type: text('binary: the data is in base64.') }, ['sessions']),
    Room: object({ room: text('Its path.'), users: number('The number of users.') }),
};

const TARGET_ONCE = 'session filter dryRun expectMax timeout';
const TARGET = `${TARGET_ONCE} untilComplete`;

/**
 * summary, needed fields, further ones, an example, the answer; reads: GET works, too.
 * @type {[string, string, string, string, Schema, Schema, boolean?][]}
 */
const CALLS = [
    ['set', 'Sets a topic on all nodes, and creates it if necessary.', 'path value',
        'type ifAbsent ifVersion ttl', { path: 'shop/tea', value: { stock: 12 } },
        object({ version })],
    ['append', "Appends to a topic's value, and creates it if necessary.",
        'path value', 'type ifVersion ttl', { path: 'answers/7', value: ' and so on' },
        object({ version })],
    ['publish', 'Publishes a message to the subscribers of a path.', 'path value', 'type author',
        { path: 'chat/7', value: 'hello' }, object({ version })],
    ['replace', 'Replaces the value of a stored message.', 'path version value', 'type notify',
        { path: 'chat/7', version: EXAMPLE_VERSION, value: 'hello, all' }, amendment],
    ['erase', 'Erases a stored message.', 'path version', 'notify',
        { path: 'chat/7', version: EXAMPLE_VERSION }, amendment],
    ['remove', 'Removes topics.', 'selector', '', { selector: 'shop/old/**' },
        object({ removed: number('The number of topics removed.') })],
    ['emit', 'Sends a message only to the nodes that have a subscriber.', 'path',
        'value type headers delivery retain ttl withSender',
        { path: 'sensors/7', value: 21.5, headers: { unit: 'C' } }, object({ dropped })],
    ['batch', 'Executes many writes in order. It is not a transaction.', 'writes', '',
        { writes: [{ op: 'set', path: 'shop/tea', value: { stock: 11 } },
            { op: 'emit', path: 'sales/tea', value: 1 }] },
        object({ results: { ...listOf('WriteResult'), description: 'One for each write.' },
            failed: number('Results that have `error`.') })],
    ['fetch', 'Reads topics, in the order of their paths.', 'selector', 'after limit',
        { selector: 'shop/**', limit: 10 },
        object({ total: number('Total matches.'), topics: listOf('Update') }), true],
    ['keep', 'Sets a retention rule for messages.', 'selector', 'last age authors',
        { selector: 'chat/**', last: 1000, age: '1d', authors: true }, object({})],
    ['unkeep', 'Removes a retention rule.', 'selector', '',
        { selector: 'chat/old/**' }, object({})],
    ['rules', 'Lists the retention rules.', '', '', {}, object({ rules: listOf('Rule') }), true],
    ['history', 'Reads stored messages, the oldest first.', 'path', 'before limit',
        { path: 'chat/7', limit: 50 }, object({ updates: listOf('Update') }), true],
    ['request', 'Sends a request to a handler, a session, or all matching sessions.', 'path',
        'value type timeout wait idempotent session filter affinity headers stream raw ' +
            'totalTimeout window',
        { path: 'echo', value: 'hello', timeout: '5s' },
        object({ value: anything, type: text('binary: the value is in base64.'),
            headers: responseHeaders,
            sent: number('With a filter: sessions that were sent the request.'),
            answered: number('Sessions that responded.'),
            isComplete: flag('Every matching session on the live nodes has an answer. The status ' +
                'is 200 even if this is false.'),
            silentNodes, strandedNodes,
            strandedSessions: number('The number of those sessions; requires view_session.'),
            answers: listOf('Part') }, [])],
    ['members', 'Lists the nodes.', '', '', {}, object({ members: listOf('Member') }), true],
    ['handlers', 'Lists the handlers of all nodes, with their statistics.', '', '', {},
        object({ handlers: listOf('Handler'), total: number('All registrations.'),
            isComplete: flag('Every live node answered, and all its handlers fit.') }), true],
    ['sessions', 'Lists sessions of all nodes; all of them if the filter is empty or absent.', '',
        'filter keys sort after limit',
        { filter: "tier is 'gold'", keys: 'tier', limit: 10 },
        object({ total: number('Total matches. Fewer are listed beyond `limit` or about 900 KiB.'),
            isComplete: flag('Every live node answered, even if the list was cut.'),
            next: text('The `after` of the next page; absent on the last one.'), presumedCrashed,
            silentNodes, sessions: listOf('Session') }, ['total', 'isComplete', 'sessions']), true],
    ['sessions/close', 'Closes a session, or all matching sessions.', '',
        `${TARGET} reason`,
        { filter: "tier is 'trial'", expectMax: 100, reason: 'the trial is over' }, changed],
    ['sessions/disconnect', 'Disconnects one or all matching sessions, which can resume.',
        '', `${TARGET_ONCE} reason fireWill`, { filter: "tier is 'trial'" }, changed],
    ['sessions/set', 'Changes properties of a session, or of all that match.', 'properties',
        TARGET, { filter: "tier is 'gold'", properties: { desk: '7' } },
        changed],
    ['sessions/roles', 'Adds and removes roles of a session, or of all matching sessions.', '',
        `${TARGET} add remove`, { filter: "tier is 'gold'", add: ['trader'] },
        changed],
    ['sessions/conflate', 'Turns conflation on or off for one or all matching sessions.',
        'isConflated', TARGET, { filter: "tier is 'gold'", isConflated: true }, changed],
    ['sessions/subscribe', 'Subscribes one or all matching sessions to a selector.', 'selector',
        TARGET, { filter: "tier is 'gold'", selector: 'news/gold' },
        changed],
    ['sessions/unsubscribe', 'Unsubscribes one or all matching sessions.', 'selector',
        TARGET, { filter: "tier is 'gold'", selector: 'news/gold' },
        changed],
    ['rooms', 'Lists rooms, the largest first.', '', 'selector limit',
        { selector: 'chat/**' }, object({ count: number('The total number.'),
            rooms: listOf('Room') }), true],
    ['rooms/users', 'Lists the users in a room.', 'room', '', { room: 'chat/7' },
        object({ count: number('The total number.'), users: listOf('User') }), true],
    ['rooms/count', 'Counts the users in a room.', 'room', '', { room: 'chat/7' },
        object({ count: number('The total number.') }), true],
    ['grants/set', "Replaces users' grant records on all live nodes. It is safe to repeat.",
        'records', '',
        { records: [{ principal: '42', revision: 1, grants: { channel: ['7', '9'] } }] },
        object({ applied: number('Records that are now in effect.'),
            stale: listOf('StaleRecord') })],
    ['grants', 'Lists grant records, ordered by principal.', '', 'principal after limit',
        { principal: '42' },
        object({ total: number('All records in the cluster.'),
            more: flag('More records follow; continue with `after`.'),
            records: listOf('GrantRecord') }), true],
];

/** What an error means for the caller, by its HTTP status. @type {{ [status: string]: string }} */
const ERRORS = {
    400: 'A field is invalid. The call had no effect.',
    401: 'The token is invalid. The call had no effect.',
    403: 'The token lacks the permission. The call had no effect.',
    404: 'There is no such handler, session, stored message or call. The call had no effect.',
    408: 'The request was not received in time. The call had no effect.',
    409: 'A condition does not hold, the topic has values of another type, or a revision is ' +
        'stored with other grants. The call had no effect.',
    413: 'The body has more than 1 MiB. The call had no effect.',
    422: 'The handler refused the request.',
    429: 'A limit was reached. The call had no effect.',
    431: 'The request line and headers have more than 32 KiB. The call had no effect.',
    501: 'A node of the cluster is too old for this call. The call had no effect.',
    502: 'A handler failed, or a handler, a session or a node was lost. The call may have been ' +
        'executed.',
    503: 'Temporarily unavailable, or the handler is overloaded; retry, preferably at another ' +
        'node. The call had no effect.',
    504: 'No response arrived in time. The call may have been executed.',
};

const KEY = { name: 'Idempotency-Key', in: 'header', required: false,
    schema: text('Any text, up to 255 bytes. A call that is repeated with the same key within 10 ' +
        'minutes is not executed again, and gets the first response. For set, append, publish, ' +
        'replace and erase with a token this holds on all nodes, also within a batch that has no ' +
        'remove or retain; otherwise on one.') };

const TRACE = ['traceparent', 'tracestate'].map(name => ({ name, in: 'header', required: false,
    schema: text('W3C Trace Context. It is added to `headers` if it is valid and fits, unless ' +
        'those have their own.') }));

const json = (/** @type {Schema} */ schema, /** @type {any} */ example) =>
    ({ 'application/json': { schema, ...(example && { example }) } });

const responses = (/** @type {Schema} */ answer) => ({
    200: { description: 'Success.', content: json(answer, undefined) },
    ...Object.fromEntries(Object.keys(ERRORS).map(status =>
        [status, { $ref: `#/components/responses/${status}` }])),
});

/** @type {Schema} */
const paths = Object.fromEntries(CALLS.map(
    ([name, summary, needed, further, example, answer, reads]) => {
        const required = needed.split(' ').filter(Boolean);
        const fields = [...required, ...further.split(' ').filter(Boolean)];
        const operationId = name.replace(/\/(.)/, (_, letter) => letter.toUpperCase());
        const body = object(Object.fromEntries(fields.map(field => [field, FIELDS[field]])),
            required);
        const post = { operationId, summary, responses: responses(answer),
            ...(!reads && name !== 'grants/set' && { parameters: [KEY] }),
            requestBody: { required: true,
                content: json({ ...body, additionalProperties: false }, example) } };
        const get = { operationId: `get${operationId[0].toUpperCase()}${operationId.slice(1)}`,
            summary, responses: responses(answer),
            parameters: fields.map(field => ({ name: field, in: 'query',
                required: required.includes(field), schema: FIELDS[field] })) };
        return [`/api/${name}`, reads ? { get, post } : { post }];
    }));

for (const name of ['emit', 'batch', 'request'])
    paths[`/api/${name}`].post.parameters.push(...TRACE);

const streamed = paths['/api/request'].post.responses[200];
streamed.description = 'Success, or with `stream` or `raw` the first piece. A stream that fails ' +
    'later lacks the last chunk of HTTP, so that its transfer fails.';
streamed.content['application/x-ndjson'] = { schema: ref('StreamLine') };
streamed.content['application/octet-stream'] = { schema: { type: 'string', format: 'binary' } };

paths['/api/events'] = { get: {
    operationId: 'events',
    summary: 'Streams values, changes and messages as server-sent events.',
    parameters: [
        { name: 'selector', in: 'query', required: false,
            schema: { type: 'array', items: FIELDS.selector, maxItems: 32 } },
        { name: 'room', in: 'query', required: false,
            schema: text('A room whose presence events are streamed.') },
        { name: 'last', in: 'query', required: false, schema: FIELDS.last },
        { name: 'pieces', in: 'query', required: false, schema: flag(
            'Sends only the new part of an appended value, in the event `added`.') },
        { name: 'late', in: 'query', required: false, schema: flag(
            'After a network partition, also delivers older messages of the other side.') },
        { name: 'amendments', in: 'query', required: false, schema: flag(
            'Also delivers replacements and erasures of messages, which have `amends`.') },
        { name: 'emitted', in: 'query', required: false, schema: flag(
            'Also delivers emitted messages, at most once, in the event `emitted`.') },
        { name: 'lastEventId', in: 'query', required: false,
            schema: text('Last-Event-ID for clients that cannot set headers. The header wins.') },
        { name: 'Last-Event-ID', in: 'header', required: false,
            schema: text('The last event ID received. Later messages are replayed first.') },
    ],
    responses: { ...responses(object({})),
        200: { description: 'Each `data` is an Update. The event `ready` follows the initial ' +
            'values. With `pieces`, the event `added` has what follows the first `from` bytes of ' +
            'a value. The event `missed` has path and missed, the number of lost messages, and ' +
            'isUnknown if that is a guess. The `data` of the event `emitted` is an Emitted. ' +
            'For a room, `data` has users and count; events: list, entered, updated, ' +
            'left. With `Accept: text/event-stream`, a stream that ends after `retry:` replaces ' +
            'the statuses 429, 502, 503 and 504.',
        content: { 'text/event-stream': { schema: { type: 'string' } } } } },
} };

const errors = Object.fromEntries(Object.entries(ERRORS).map(([status, description]) =>
    [status, { description, content: json(ref('Error'), undefined) }]));
const key = { type: 'http', scheme: 'bearer',
    description: 'An API key from `weftctl apikey`, or a token that the nodes accept.' };

console.log(JSON.stringify({
    openapi: '3.0.3',
    info: { title: 'weft', version: '1',
        description: 'The HTTP API of weft. See docs/guides/http-api.md in weft\'s sources.' },
    servers: [{ url: 'http://127.0.0.1:8310' }],
    security: [{ key: [] }],
    paths,
    components: { schemas: SCHEMAS, responses: errors, securitySchemes: { key } },
}, null, 1));
