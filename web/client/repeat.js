// repeat.js - repeats a command by filter until one attempt has reached every matching session, or
// the timeout ends. client/lib/api/until_complete.c has the same rules, and explains the times.
import { TIMEOUT_MS } from './calls.js';
import { readGroups } from './codec.js';
import { milliseconds, pause } from './durations.js';
import { WeftError, errorName } from './errors.js';
import { VERBS } from './wire.js';

const PAUSE_MS = 100, PAUSE_MAX_MS = 1000, ATTEMPT_MIN_MS = 200, ATTEMPT_MAX_MS = 10000;
const GRACE_MS = 500; // the node's result at the deadline has the better explanation
const TRANSIENT = ['OVERLOADED', 'TIMEOUT', 'SESSION_CLOSED', 'CLUSTER_ROUTING', 'OUTCOME_UNKNOWN',
    'NOT_READY', 'LIMIT_REACHED'];
const STRING_OR_PARENTHESIS = /'(?:\\.|[^'\\])*'?|"(?:\\.|[^"\\])*"?|[()]/g;

/** @param {import('./codec.js').Fields} row */
const isEarly = row => errorName(row.code) === 'OUTCOME_UNKNOWN';

/** Returns why an attempt may have missed a session, or '' if it has not.
 *  @param {import('./calls.js').Answer} answer */
function obstacleOf({ fields: { is_complete: isComplete, failed = 0, ended = 0 }, body }) {
    const row = readGroups(body, 'node_answer').find(row => row.code || (row.failed && row.text));
    if (row) return `${row.node}: ${row.text}`;
    return isComplete && failed <= ended ? '' : 'sessions may have been missed';
}

/** A close spares the caller's session, which the next attempt needs.
 *  @param {import('./client.js').Wire} wire @param {import('./codec.js').Fields} fields */
function attemptFilter(wire, { verb, filter }) {
    if (verb !== VERBS.CLOSE || wire.isClosed()) return filter;
    let depth = 0; // the parentheses that are added below would make `A) or (B` valid
    for (const [token] of String(filter).matchAll(STRING_OR_PARENTHESIS)) {
        depth += Number(token === '(') - Number(token === ')');
        if (depth < 0) throw new WeftError('INVALID_FILTER', "the filter has an unmatched ')'");
    }
    const id = wire.sessionId();
    if (!id) throw new WeftError('NOT_READY', 'the client is not connected');
    return `(${filter}) and $SessionId ne '${id}'`;
}

/** Returns the answer to the successful attempt, with the counts of all.
 *  @param {import('./client.js').Wire} wire @param {import('./codec.js').Fields} fields
 *  @param {Uint8Array | undefined} body @param {import('./weft.js').CallOptions} options */
export async function repeat(wire, fields, body, { timeout = TIMEOUT_MS, signal }) {
    const end = performance.now() + milliseconds(timeout, 'timeout');
    let total = 0, obstacle = '';
    let early; // a node has overtaken the caller's writes, which no further attempt can repair
    for (let wait = PAUSE_MS, left; (left = end - performance.now()) > 0; wait *= 2) {
        const ms = Math.ceil(Math.min(left, ATTEMPT_MAX_MS));
        try {
            const filter = attemptFilter(wire, fields);
            const answer = await wire.call('COMMAND', { ...fields, filter, timeout_ms: ms }, body,
                { timeout: ms + GRACE_MS, signal });
            const { matched = 0, applied = 0 } = answer.fields;
            total = fields.verb === VERBS.CLOSE ? total + applied : Math.max(total, applied);
            Object.assign(answer.fields, { applied: total, matched: matched + total - applied });
            early ??= readGroups(answer.body, 'node_answer').find(isEarly);
            obstacle = obstacleOf(answer);
            if (!obstacle && !early) return answer;
        } catch (cause) {
            const error = /** @type {WeftError} */ (cause);
            if (wire.isClosed() || !TRANSIENT.includes(error.code)) {
                if (!obstacle) throw error;
                // An earlier attempt may have run.
                throw wire.isClosed() || signal?.aborted
                    ? Object.assign(error, { mayHaveRun: true })
                    : new WeftError('OUTCOME_UNKNOWN', error.message, { cause });
            }
            obstacle = error.message;
        }
        if (early && !obstacle) {
            throw new WeftError('OUTCOME_UNKNOWN', `${early.node}: ${early.text}`);
        }
        const spare = end - ATTEMPT_MIN_MS - performance.now();
        if (spare <= 0) break;
        await pause(Math.min(wait, PAUSE_MAX_MS, spare), signal);
    }
    throw new WeftError('TIMEOUT', `the command is still incomplete: ${obstacle}`);
}
