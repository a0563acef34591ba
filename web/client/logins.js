// logins.js - decides who may log in, and hears of topics that are missing.
import { milliseconds } from './durations.js';
import { mistake } from './errors.js';
import { writeClaims } from './grants.js';
import { readProperties, writeProperties } from './properties.js';
import { sleep } from './standing.js';

const TO_LOGIN = 2, TO_MISSING = 3; // kinds of handlers, as REGISTER has them
const ALLOW = 1, DENY = 2, ABSTAIN = 3;
const RETRY_LATER = 1, RETRY_FAILED = 2; // make DENY temporary
// A node takes no decision with other ones, and the login would wait for it in vain.
const KEY = /^[^\s"'()[\],]{1,128}$/, ROLE = /^(?!\*$)[^\s"'\\()[\],]{1,64}$/;
const ROLES_MAX = 32;
const MISSING_RETRIES = 5; // limited, because the client does not learn that a subscriber has left

/**
 * @typedef {import('./codec.js').Fields} Fields
 * @typedef {import('./codec.js').Incoming} Incoming
 * @typedef {import('./weft.js').CallOptions} CallOptions
 */

/** What becomes of a login. */
class Decision {
    /** @param {number} code @param {Uint8Array} [body] @param {number} [lasts] in ms
     *  @param {Uint8Array} [claims] */
    constructor(code, body, lasts = Infinity, claims = undefined) {
        this.code = code;
        this.body = body;
        this.lasts = lasts;
        this.claims = claims;
        this.retry = 0;
    }
}

/** @param {number} retry */
const temporaryDenial = retry => Object.assign(new Decision(DENY), { retry });

/** A client wants to open a session, or says anew who it is. */
class Login {
    #credentials; // no log shows it

    /** @param {Fields} fields @param {Uint8Array} body @param {number} leftMs */
    constructor(fields, body, leftMs) {
        this.name = fields.name;
        this.principal = fields.principal ?? '';
        this.session = fields.session ?? '';
        this.properties = readProperties(body);
        this.timeout = Math.min(fields.timeout_ms, Math.ceil(leftMs));
        this.#credentials = fields.credentials ?? new Uint8Array();
    }

    get credentials() {
        return this.#credentials;
    }

    get secret() {
        return new TextDecoder().decode(this.#credentials);
    }

    /** @param {import('./weft.js').Allowance} [allowance] */
    allow({ principal, roles = [], properties = {}, claims, lasts = Infinity } = {}) {
        for (const role of roles) if (!ROLE.test(role)) throw mistake(`"${role}" can't be a role`);
        for (const key of Object.keys(properties))
            if (!KEY.test(key)) throw mistake(`"${key}" can't be a property`);
        if (new Set(roles).size > ROLES_MAX)
            throw mistake(`a login can have at most ${ROLES_MAX} roles`);
        const given = { ...properties };
        if (principal !== undefined) given.$Principal = principal;
        if (roles.length > 0) given.$Roles = roles.map(role => `"${role}"`).join();
        const left = typeof lasts === 'number' ? Math.max(lasts, 0) : lasts; // a token may be over
        return new Decision(ALLOW, writeProperties(given), milliseconds(left, 'lasts'),
            writeClaims(claims ?? {}));
    }

    deny() {
        return new Decision(DENY);
    }

    abstain() {
        return new Decision(ABSTAIN);
    }

    retryLater() {
        return temporaryDenial(RETRY_LATER);
    }
}

export class Logins {
    #wire;
    #handlers;
    #jobs;

    /** @param {import('./client.js').Wire} wire
     *  @param {import('./handlers.js').Handlers} handlers
     *  @param {import('./jobs.js').Jobs} jobs */
    constructor(wire, handlers, jobs) {
        this.#wire = wire;
        this.#handlers = handlers;
        this.#jobs = jobs;
    }

    /** @param {string} name @param {(login: any) => any} decide
     *  @param {import('./weft.js').HandleLoginsOptions} [options] */
    handleLogins(name, decide, options) {
        return this.#handlers.add(
            { kind: TO_LOGIN, path: name, concurrency: options?.concurrency }, decide, options);
    }

    /** @param {string} path @param {(missing: any) => unknown} then
     *  @param {CallOptions} [options] */
    handleMissing(path, then, options) {
        return this.#handlers.add({ kind: TO_MISSING, path }, then, options);
    }

    /** Answers AUTHENTICATE. A result that is no decision denies; an error does so temporarily.
     *  @param {Incoming} message @param {import('./connection.js').Connection} connection */
    decide(message, connection) {
        const { correlation, fields, body } = message;
        const choose = () => this.#handlers.find(TO_LOGIN, fields.name); // it may have stopped
        const log = (/** @type {unknown} */ error) =>
            console.error(`weft: the login handler "${fields.name}" failed:`, error);
        this.#jobs.add(connection, `login ${correlation}`, fields.timeout_ms, {
            handler: choose(), choose, body, isLogin: true, log,
            call(leftMs) {
                return this.handler ? this.handler.answer(new Login(fields, body, leftMs))
                    : temporaryDenial(RETRY_LATER);
            },
            decline: () => this.#respond(message, connection, temporaryDenial(RETRY_LATER)),
            respond: decision => this.#respond(message, connection, decision),
            fail: error => {
                log(error);
                this.#respond(message, connection, temporaryDenial(RETRY_FAILED));
            },
        });
    }

    /** @param {Incoming} message @param {import('./connection.js').Connection} connection
     *  @param {unknown} decision */
    #respond({ correlation, fields }, connection, decision) {
        const { code, body: properties, lasts, claims, retry } = decision instanceof Decision
            ? decision : new Decision(DENY);
        // The wire has the time plus 1: 0 is a login that does not end.
        const end = lasts < Infinity ? { lasts_ms: Math.floor(lasts) + 1 } : {};
        const reply = (/** @type {Partial<import('./codec.js').Outgoing>} */ said) =>
            this.#wire.reply(connection, { kind: 'DECISION', correlation, ...said });
        try {
            reply({ fields: { code, ...end, claims, retry }, body: properties });
        } catch (error) {
            console.error(`weft: the login handler "${fields.name}" can't respond:`, error);
            reply({ fields: { code: DENY } });
        }
    }

    /** Takes MISSING_TOPIC. @param {Incoming} message */
    missing({ fields, body }) {
        const { selector, session, nodes = '', coalesced = 0 } = fields;
        this.#wire.hold(this.#notify({
            selector, session, properties: readProperties(body), coalesced,
            nodes: nodes.split(',').filter(Boolean),
        }, 0));
    }

    /** Calls the handler of a notice, and again later if it fails.
     *  @param {Fields} notice @param {number} failures */
    async #notify(notice, failures) {
        if (this.#wire.isClosed()) return;
        try {
            await this.#handlers.find(TO_MISSING, notice.selector)?.answer(notice);
        } catch (error) {
            if (this.#wire.isClosed()) return;
            console.error(`weft: the handler for the missing "${notice.selector}" failed:`, error);
            if (failures < MISSING_RETRIES)
                void sleep(1000 * 2 ** failures).then(() => this.#notify(notice, failures + 1));
        }
    }
}
