// make_openapi.mjs - prints api/openapi.json, which describes the HTTP API for generators:
//
//     node web/make_openapi.mjs > web/api/openapi.json
//
// tests/live/http_openapi.py compares it with what a node does.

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

const anything = { description: 'Any JSON. A text is a string for other clients.' };
const duration = (/** @type {string} */ description) => ({
    description: `${description} Milliseconds, or a text such as 5s.`,
    oneOf: [{ type: 'integer', minimum: 0 }, { type: 'string' }],
});

const pairs = { type: 'array',
    items: { type: 'array', items: { type: 'string' }, minItems: 2, maxItems: 2 } };

/** Fields of calls. @type {Schema} */
const FIELDS = {
    path: text('A path, such as shop/tea.'),
    value: anything,
    type: text('Of the value, if it is not what its JSON says. binary: in base64.',
        { enum: ['json', 'string', 'binary', 'int64', 'double'] }),
    selector: text('Which topics: + is any one segment, ** at the end all that is below.'),
    filter: text("Which sessions, such as: tier is 'gold'. all: every one."),
    session: text('The id of one session.'),
    room: text('A path that users are in.'),
    properties: { type: 'object', additionalProperties: { type: 'string', nullable: true },
        description: 'New values. null removes a property.' },
    keys: text('Which properties to read, joined by commas.'),
    sort: text('The property to sort by.'),
    reason: text('What the client of the session is told.'),
    after: text('Only entries that sort after this path, principal or session ID. For sessions, ' +
        'an empty string requests the first page.'),
    before: text('Only messages before the one with this version.'),
    limit: number('The most entries.'),
    last: number('So many messages of each path.'),
    expectMax: number('Nothing is changed anywhere if more sessions match.'),
    age: duration('No older messages.'),
    timeout: duration('For the answer of the handler, at most 5 minutes.'),
    wait: duration('For a handler, if there is none yet, at most 5 minutes.'),
    authors: flag('Messages say who published them.'),
    dryRun: flag('Only counts the sessions that match.'),
    ifAbsent: flag('Only if there is no such topic.'),
    ifVersion: text('Only if the topic still has this version.'),
    add: { type: 'array', items: { type: 'string' }, description: 'Roles to add.' },
    remove: { type: 'array', items: { type: 'string' }, description: 'Roles to remove.' },
    ttl: duration('Removes the value after this time; 0: never. Each set replaces it, and append ' +
        'applies it only to a new topic. An emitted message is discarded if still undelivered.'),
    version: text('The version of a retained message.'),
    principal: text('Only the record of this principal.'),
    records: { ...listOf('GrantRecord'), minItems: 1, maxItems: 1000 },
    headers: { description: 'Names and values; a list of pairs allows repeated names. The value ' +
        'of :correlation is base64.',
    oneOf: [{ type: 'object', additionalProperties: { type: 'string' } }, pairs] },
    delivery: { type: 'integer', minimum: 0, maximum: 2, default: 1,
        description: '0: at most once. 1: at least once. 2: subscribers deduplicate it.' },
    retain: flag("Also stores the value as the path's topic value; without a value, removes it."),
    writes: { ...listOf('Write'), minItems: 1, maxItems: 1000 },
};

const version = text('Changes with each value.');
const EXAMPLE_VERSION = '3-6731a0c19e02b7d4-17';
const amendment = object({ version: text('Of the amendment, which is a message of its own.') });
const dropped = number('Subscribers whose inbox was full.');
const changed = object({
    matched: number('Sessions that match.'), applied: number('Those that were changed.'),
    failed: number('Those that were not.'),
    isComplete: flag('Every live node answered. Only a dry run can have false.'),
    nodes: listOf('NodeAnswer'),
});

/** @type {Schema} */
const SCHEMAS = {
    Reason: object({
        code: text('A name, such as NO_HANDLER.'), message: text('What to do.'),
        mayHaveRun: flag('Whether the call was perhaps carried out.'),
        retryAfter: number('Of LIMIT_REACHED: after how many ms the token may make calls again.'),
        line: number('Of INVALID_FILTER: where the mistake is, from 1.'),
        column: number('The same.'),
    }, ['code', 'message', 'mayHaveRun']),
    Error: object({ error: ref('Reason') }),
    Update: object({
        path: text('Of the topic.'), value: anything, type: text('binary: the value is in base64.'),
        version, number: number('Of a message: counts those of its path.'),
        time: number('Of a message: when it was published, in ms since 1970.'),
        principal: text('Of a message: who published it.'),
        session: text('Of a message: the same.'),
        isLate: flag('The message is older than an earlier event; only in streams with `late`.'),
        ttl: number('Of a fetched value that expires: the remaining time in ms.'),
        amendedAt: number('In history: when the message was last replaced, in ms since 1970.'),
        amends: text('The version of the message that this one replaces or erases; only in ' +
            'streams with `amendments`.'),
        isErased: flag('With `amends`: that message is erased, and `value` is null.'),
    }, ['path', 'value', 'version']),
    Emitted: object({
        path: text('Of the message.'), value: anything,
        type: text('binary: the value is in base64.'), headers: pairs,
        isRetained: flag('It was emitted with `retain`. Without `value`, it removed the topic.'),
    }, ['path']),
    Write: object({
        op: text('The call whose fields this write has.',
            { enum: ['set', 'append', 'publish', 'emit', 'remove'] }),
        ...Object.fromEntries(['path', 'value', 'type', 'ifAbsent', 'ifVersion', 'ttl', 'headers',
            'delivery', 'retain', 'selector'].map(name => [name, FIELDS[name]])),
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
    Part: object({ session: text('That answered.'), value: anything,
        type: text('binary: the value is in base64.'), error: ref('Reason') }, ['session']),
    Rule: object({ selector: text('Which paths.'), last: number('So many messages stay.'),
        age: number('For so many milliseconds.'), authors: flag('They say who published them.') },
    ['selector', 'last', 'authors']),
    Member: object({ name: text('Of the node.'), zone: text('Its zone.'),
        version: text('Of its software.'), address: text('Where other nodes reach it.'),
        state: text('alive, suspect, dead or left.'), sessions: number('That it has.'),
        isSelf: flag('It answers this call.') }),
    Session: object({ id: text('Of the session.'), state: text('active or disconnected.'),
        node: text('That has it.'),
        properties: { type: 'object', additionalProperties: { type: 'string' },
            description: 'A named session has $Name.' },
        inboxMessages: number('Emitted messages that it has not acknowledged.'),
        inboxBytes: number('Their size.'),
        expiry: number('Of a durable session: how many ms it outlives its connection; while ' +
            'disconnected, how many are left.'),
    }, ['id', 'state', 'node', 'properties']),
    NodeAnswer: object({ node: text('Its name.'), isOk: flag('It did its part.'),
        matched: number('Of its sessions.'), applied: number('Of its sessions.'),
        code: text('OK, or why not.') }),
    User: object({ principal: text('The name.'), session: text('Of a user without a name.'),
        sessions: number('That the user has in the room.'), data: anything,
        type: text('binary: the data is in base64.') }, ['sessions']),
    Room: object({ room: text('Its path.'), users: number('In it.') }),
};

/**
 * summary, needed fields, further ones, an example, the answer; reads: GET works, too.
 * @type {[string, string, string, string, Schema, Schema, boolean?][]}
 */
const CALLS = [
    ['set', 'Sets a topic on all nodes, and creates it if it is not there.', 'path value',
        'type ifAbsent ifVersion ttl', { path: 'shop/tea', value: { stock: 12 } },
        object({ version })],
    ['append', "Adds to the end of a topic's value, and creates it if it is not there.",
        'path value', 'type ifVersion ttl', { path: 'answers/7', value: ' and so on' },
        object({ version })],
    ['publish', 'Sends a message to all that subscribe to the path.', 'path value', 'type',
        { path: 'chat/7', value: 'hello' }, object({ version })],
    ['replace', 'Replaces the value of a retained message.', 'path version value', 'type',
        { path: 'chat/7', version: EXAMPLE_VERSION, value: 'hello, all' }, amendment],
    ['erase', 'Erases a retained message.', 'path version', '',
        { path: 'chat/7', version: EXAMPLE_VERSION }, amendment],
    ['remove', 'Removes topics.', 'selector', '', { selector: 'shop/old/**' },
        object({ removed: number('How many.') })],
    ['emit', 'Sends a message only to the nodes that have a subscriber.', 'path',
        'value type headers delivery retain ttl',
        { path: 'sensors/7', value: 21.5, headers: { unit: 'C' } }, object({ dropped })],
    ['batch', 'Executes many writes in order. It is not a transaction.', 'writes', '',
        { writes: [{ op: 'set', path: 'shop/tea', value: { stock: 11 } },
            { op: 'emit', path: 'sales/tea', value: 1 }] },
        object({ results: { ...listOf('WriteResult'), description: 'One for each write.' },
            failed: number('Results that have `error`.') })],
    ['fetch', 'Reads topics, in the order of their paths.', 'selector', 'after limit',
        { selector: 'shop/**', limit: 10 },
        object({ total: number('How many match.'), topics: listOf('Update') }), true],
    ['keep', 'Says which messages stay for later.', 'selector', 'last age authors',
        { selector: 'chat/**', last: 1000, age: '1d', authors: true }, object({})],
    ['unkeep', 'Removes such a rule.', 'selector', '', { selector: 'chat/old/**' }, object({})],
    ['rules', 'Reads these rules.', '', '', {}, object({ rules: listOf('Rule') }), true],
    ['history', 'Reads messages that were kept, the oldest first.', 'path', 'before limit',
        { path: 'chat/7', limit: 50 }, object({ updates: listOf('Update') }), true],
    ['request', 'Asks the handler of a path, a session, or all sessions that match.', 'path',
        'value type timeout wait session filter',
        { path: 'echo', value: 'hello', timeout: '5s' },
        object({ value: anything, type: text('binary: the value is in base64.'),
            sent: number('With a filter: sessions that were asked.'),
            answered: number('Those that answered.'), isComplete: flag('No node was lost.'),
            answers: listOf('Part') }, [])],
    ['members', 'Lists the nodes.', '', '', {}, object({ members: listOf('Member') }), true],
    ['sessions', 'Lists sessions of all nodes.', '', 'filter keys sort after limit',
        { filter: "tier is 'gold'", keys: 'tier', limit: 10 },
        object({ total: number('How many match.'), isComplete: flag('Every live node answered.'),
            next: text('The `after` of the next page; absent on the last one.'),
            sessions: listOf('Session') }, ['total', 'isComplete', 'sessions']), true],
    ['sessions/close', 'Ends a session, or all that match.', '',
        'session filter dryRun expectMax reason',
        { filter: "tier is 'trial'", expectMax: 100, reason: 'the trial is over' }, changed],
    ['sessions/set', 'Changes properties of a session, or of all that match.', 'properties',
        'session filter dryRun expectMax', { filter: "tier is 'gold'", properties: { desk: '7' } },
        changed],
    ['sessions/roles', 'Changes what a session may do, or all that match.', '',
        'session filter dryRun expectMax add remove', { filter: "tier is 'gold'", add: ['trader'] },
        changed],
    ['sessions/subscribe', 'Subscribes a session to topics, or all that match.', 'selector',
        'session filter dryRun expectMax', { filter: "tier is 'gold'", selector: 'news/gold' },
        changed],
    ['sessions/unsubscribe', 'Ends such a subscription.', 'selector',
        'session filter dryRun expectMax', { filter: "tier is 'gold'", selector: 'news/gold' },
        changed],
    ['rooms', 'Lists rooms, those with most users first.', '', 'selector limit',
        { selector: 'chat/**' }, object({ count: number('How many there are.'),
            rooms: listOf('Room') }), true],
    ['rooms/users', 'Says who is in a room.', 'room', '', { room: 'chat/7' },
        object({ count: number('How many there are.'), users: listOf('User') }), true],
    ['rooms/count', 'Says how many users are in a room.', 'room', '', { room: 'chat/7' },
        object({ count: number('How many there are.') }), true],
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
    400: 'A field is wrong. Nothing was done.',
    401: 'The token is wrong. Nothing was done.',
    403: 'The token does not allow that. Nothing was done.',
    404: 'There is no such handler, session, retained message or call. Nothing was done.',
    408: 'The request was not received in time. Nothing was done.',
    409: 'A condition does not hold, the topic has values of another type, or a revision is ' +
        'stored with other grants. Nothing was done.',
    413: 'The body has more than 1 MiB. Nothing was done.',
    422: 'The handler refused the request.',
    429: 'A limit was reached. Nothing was done.',
    431: 'The request line and headers have more than 32 KiB. Nothing was done.',
    501: 'A node of the cluster is too old for this call. Nothing was done.',
    502: 'A handler, a session or a node was lost. The call was perhaps carried out.',
    503: 'Try again, best at another node. Nothing was done.',
    504: 'No answer came in time. The call was perhaps carried out.',
};

const KEY = { name: 'Idempotency-Key', in: 'header', required: false,
    schema: text('Any text, up to 255 bytes. A call that is repeated with the same key within 10 ' +
        'minutes is not executed again, and gets the first response. For set, append, publish, ' +
        'replace and erase with a token this holds on all nodes, also within a batch that has no ' +
        'remove or retain; otherwise on one.') };

const json = (/** @type {Schema} */ schema, /** @type {any} */ example) =>
    ({ 'application/json': { schema, ...(example && { example }) } });

const responses = (/** @type {Schema} */ answer) => ({
    200: { description: 'Done.', content: json(answer, undefined) },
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

paths['/api/events'] = { get: {
    operationId: 'events',
    summary: 'Streams values, changes and messages as server-sent events.',
    parameters: [
        { name: 'selector', in: 'query', required: false,
            schema: { type: 'array', items: FIELDS.selector, maxItems: 32 } },
        { name: 'room', in: 'query', required: false,
            schema: text('A room, to hear who is there.') },
        { name: 'last', in: 'query', required: false, schema: FIELDS.last },
        { name: 'pieces', in: 'query', required: false, schema: flag(
            'Of a value that grows by append, tells only what is new, in the event `added`.') },
        { name: 'late', in: 'query', required: false, schema: flag(
            'After a network partition, also delivers older messages of the other side.') },
        { name: 'amendments', in: 'query', required: false, schema: flag(
            'Also delivers replacements and erasures of messages, which have `amends`.') },
        { name: 'emitted', in: 'query', required: false, schema: flag(
            'Also delivers emitted messages, at most once, in the event `emitted`.') },
        { name: 'lastEventId', in: 'query', required: false,
            schema: text('Last-Event-ID for clients that cannot set headers. The header wins.') },
        { name: 'Last-Event-ID', in: 'header', required: false,
            schema: text('The last id that came. The messages that followed it come first.') },
    ],
    responses: { ...responses(object({})),
        200: { description: 'Each `data` is an Update. The event `ready` ends the present ' +
            'values. With `pieces`, the event `added` has what follows the first `from` bytes of ' +
            'a value. The event `missed` has path and missed, the number of lost messages, and ' +
            'isUnknown if that is a guess. The `data` of the event `emitted` is an Emitted. ' +
            'Of a room, `data` has users and count; events: list, entered, updated, ' +
            'left. With `Accept: text/event-stream`, a stream that ends after `retry:` replaces ' +
            'the statuses 429, 502, 503 and 504.',
        content: { 'text/event-stream': { schema: { type: 'string' } } } } },
} };

const errors = Object.fromEntries(Object.entries(ERRORS).map(([status, description]) =>
    [status, { description, content: json(ref('Error'), undefined) }]));
const key = { type: 'http', scheme: 'bearer',
    description: 'A key that `weftctl apikey` made, or a token that the nodes take.' };

console.log(JSON.stringify({
    openapi: '3.0.3',
    info: { title: 'weft', version: '1',
        description: 'Calls of a weft node. See docs/guides/http-api.md in weft\'s sources.' },
    servers: [{ url: 'http://127.0.0.1:8310' }],
    security: [{ key: [] }],
    paths,
    components: { schemas: SCHEMAS, responses: errors, securitySchemes: { key } },
}, null, 1));
