// config.mjs - reads and validates the bridge's arguments and configuration.
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { parseArgs } from 'node:util';
import { LOG_FORMATS } from './log.mjs';

/**
 * @typedef {{ label: string, urls: string[], options: import('mqtt').IClientOptions,
 *             rate?: number }} Broker
 * @typedef {{ filter: string, produces: string, from: string, to: string }} Rule
 *     The prefix `from` is replaced by `to`, so topics that match `filter` then match `produces`.
 * @typedef {{ name: string, local: Broker, remote: Broker, outbound: Rule[], inbound: Rule[],
 *             refusedFile: string }} Config
 */

const FILTER = /^(([^/+#]*|\+)\/)*([^/+#]*|\+|#)$/;

/** Returns whether some topic matches both filters. Either one can also be a topic.
 *  @param {string} first @param {string} second */
export function overlaps(first, second) {
    if (first.startsWith('$') !== second.startsWith('$')) return false;
    const a = first.split('/'), b = second.split('/');
    for (let at = 0; at < Math.max(a.length, b.length); at++) {
        if (a[at] === '#' || b[at] === '#') return true;
        if (at === a.length || at === b.length) return false;
        if (a[at] !== b[at] && a[at] !== '+' && b[at] !== '+') return false;
    }
    return true;
}

/** @param {unknown} holds @param {string} problem */
function check(holds, problem) {
    if (!holds) throw new Error(problem);
}

/** @param {unknown} value */
const typeOf = value => (Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value);

/** @param {string} label @param {any} given @param {Record<string, string>} types */
function checkKeys(label, given, types) {
    check(typeOf(given) === 'object', `${label} must be an object`);
    for (const [key, value] of Object.entries(given)) {
        check(Object.hasOwn(types, key),
            `${label} has the unknown key "${key}"; use ${Object.keys(types).join(', ')}`);
        check(typeOf(value) === types[key], `"${key}" of ${label} must be a JSON ${types[key]}`);
    }
}

/** Reads a text file, without a byte order mark. @param {string} file */
const readText = file => new TextDecoder('utf-8', { fatal: true }).decode(readFileSync(file));

/** @param {string} label @param {any} given @param {string} folder @returns {Broker} */
function readBroker(label, given, folder) {
    checkKeys(label, given, { urls: 'array', username: 'string', password_file: 'string',
        ca_file: 'string', cert_file: 'string', key_file: 'string',
        ...label === 'remote' && { version: 'string', rate: 'number' } });
    const { urls = [], username, version = '5', rate = Infinity } = given;
    const [password, ca, cert, key] = ['password_file', 'ca_file', 'cert_file', 'key_file']
        .map(name => given[name] && readText(resolve(folder, given[name])));
    check(urls.length > 0, `${label} needs "urls"`);
    for (const url of urls) {
        check(typeof url === 'string' && /^(mqtt|ws)s?:\/\/[^@?]+$/.test(url) && URL.canParse(url),
            `${label} needs URLs such as mqtts://host:8883, without credentials or a query`);
        check(!(ca || cert) || /^(mqtts|wss):/.test(url),
            `${label} has certificates, but ${url} does not use TLS`);
    }
    check(['5', '3.1.1'].includes(version), `"version" of ${label} can be "5" or "3.1.1"`);
    check(rate >= 1, `"rate" of ${label} must be at least 1 message per second`);
    check(username || password === undefined, `"password_file" of ${label} requires "username"`);
    check(ca?.includes('CERTIFICATE-----') ?? true, `"ca_file" of ${label} has no PEM certificate`);
    check(!cert === !key, `"cert_file" and "key_file" of ${label} require each other`);
    if (cert) createSecureContext({ cert, key }); // throws unless they match
    return { label, urls, rate, options: { username, password: password?.replace(/[\r\n]+$/, ''),
        ca, cert, key, protocolVersion: version === '5' ? 5 : 4 } };
}

/** @param {any[]} given @param {boolean} isOutbound @returns {Rule[]} */
function readRules(given, isOutbound) {
    const rules = given.map(rule => {
        checkKeys('a rule', rule,
            { topic: 'string', local_prefix: 'string', remote_prefix: 'string' });
        const { topic = '', local_prefix: local = '', remote_prefix: remote = '' } = rule;
        check(topic && FILTER.test(topic), `the topic "${topic}" of a rule is not an MQTT filter`);
        for (const prefix of [local, remote]) {
            check(/^([^+#]*\/)?$/.test(prefix),
                `the prefix "${prefix}" must end with "/", and have no wildcard`);
            check(!/^\$(share|bridge)\//.test(prefix + topic), `"${prefix + topic}" is reserved`);
        }
        const [from, to] = isOutbound ? [local, remote] : [remote, local];
        return { filter: from + topic, produces: to + topic, from, to };
    });
    rules.forEach((a, at) => rules.slice(at + 1).forEach(b => check(!overlaps(a.filter, b.filter),
        `the rules for "${a.filter}" and "${b.filter}" overlap; a topic can have only one`)));
    return rules;
}

/** Throws an error that shows the usage, or names a wrong value. @param {string[]} args */
export function readArguments(args) {
    const { values, positionals } = parseArgs({ args, strict: false,
        options: { 'monitor': { type: 'string' }, 'log-format': { type: 'string' } } });
    const { monitor = process.env.WEFT_MONITOR, 'log-format': format = process.env.WEFT_LOG_FORMAT,
        ...unknown } = values;
    check(positionals.length === 1 && Object.keys(unknown).length === 0,
        'node bridge.mjs [--monitor HOST:PORT] [--log-format text|json] CONFIG; '
        + 'see docs/guides/bridge.md');
    const [, ipv6, host = ipv6, port] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(`${monitor}`) ?? [];
    check(!monitor || +port > 0 && +port < 65536, '--monitor or WEFT_MONITOR needs HOST:PORT');
    const logFormat = format ? `${format}` : undefined;
    check(!logFormat || LOG_FORMATS.includes(logFormat),
        '--log-format or WEFT_LOG_FORMAT can be text or json');
    const [file] = positionals;
    return { file, logFormat, monitor: monitor ? { host, port: +port } : undefined };
}

/** Throws an error that names the first problem. @param {string} file @returns {Config} */
export function readConfig(file) {
    const given = JSON.parse(readText(file)), folder = dirname(file);
    check(given?.rate === undefined, '"rate" belongs in "remote"');
    checkKeys('the configuration', given, { name: 'string', local: 'object', remote: 'object',
        out: 'array', in: 'array', refused_file: 'string' });
    check(/^[\w.:-]+$/.test(given.name ?? ''), '"name" needs ASCII letters, digits or _.:-');
    const outbound = readRules(given.out ?? [], true), inbound = readRules(given.in ?? [], false);
    check(outbound.length + inbound.length > 0, '"out" or "in" must have a rule');
    for (const a of outbound)
        for (const b of inbound)
            check(!overlaps(a.produces, b.filter) && !overlaps(b.produces, a.filter),
                `the rules out "${a.filter}" and in "${b.filter}" would loop, because one receives `
                + 'what the other sends; give each direction its own topics');
    return {
        name: given.name, outbound, inbound, local: readBroker('local', given.local, folder),
        remote: readBroker('remote', given.remote, folder),
        refusedFile: resolve(folder, given.refused_file ?? 'refused.jsonl'),
    };
}
