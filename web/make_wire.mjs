// make_wire.mjs - prints client/wire.js, generated from the tables in docs/reference/:
//
//     node web/make_wire.mjs > web/client/wire.js
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const PAGES = ['protocol/sessions.md', 'protocol/requests.md', 'protocol/topics.md',
    'protocol/emit.md', 'protocol/login.md', 'protocol/control.md', 'protocol/grants.md',
    'errors.md'];
// Pages load the tables, so these are short, and those that the client never reads are left out.
export const UNUSED_TABLES = ['node_address', 'setting_row', 'verdict_row', 'explanation',
    'backup_page', 'shared_document', 'shared_change'];
const LETTERS = { uint: 'u', bool: 'f', id: 'i', text: 't', bytes: 'b', groups: 'b' };
const BITS = { 255: 8, 65535: 16, '2^32-1': 32, '2^64-1': '' };

/** Finds each message's number and the name of its fields' table, and the tables. */
function readMessages(text) {
    const kinds = {}, tables = {};
    let kind, table;
    for (const line of text.split('\n')) {
        const heading = line.match(/^#+ (?:([A-Z_]+) \((\d+)\)$)?/);
        if (heading) {
            kind = heading[1];
            table = undefined;
            if (kind) kinds[kind] = { number: Number(heading[2]), table: '' };
        }
        const named = line.match(/Fields `(\w+)`:/);
        const borrowed = line.match(/[Ff]ields(?: and flags are)? as in ([A-Z]+)/);
        if (named) {
            table = tables[named[1]] = [];
            if (kind) kinds[kind].table = named[1];
        } else if (borrowed && kind && kinds[kind].table === '') {
            kinds[kind].table = kinds[borrowed[1]].table;
        }
        const row = line.match(/^\| (\d+) \| `(\w+)` \| (\w+) \| ([\w ]*?) ?\| ([\d^-]*) ?\|/);
        if (row && table) table.push(row.slice(1));
    }
    return { kinds, tables };
}

/** The client never writes the rows of a listing, so it needs no limits for them. */
function describe(table, rows) {
    return rows.map(([tag, name, type, need, limit], at) => {
        const isNext = Number(tag) === Number(rows[at - 1]?.[0] ?? 0) + 1;
        const mark = { required: '!', 'must understand': '?' }[need] ?? '';
        const most = table.endsWith('_row') ? '' : BITS[limit] ?? ` ${limit}`;
        return `${isNext ? '' : `${tag} `}${name}${mark} ${LETTERS[type]}${most}`.trim();
    }).join('\n');
}

/** Reads the `| number | `name` | .. |` rows below a heading. */
function readNumbers(text, heading) {
    const section = text.split(`\n${heading}\n`)[1].split('\n#')[0];
    return [...section.matchAll(/^\| (\d+) \| `(\w+)` \|/gm)].map(([, number, name]) =>
        `    ${number}: '${name}',`);
}

/** Reads the verbs of COMMAND: `| number NAME | .. |`. */
function readVerbs(text) {
    return [...text.matchAll(/^\| (\d+) ([A-Z_]+) \|/gm)].map(([, number, name]) =>
        `    ${name}: ${number},`);
}

function print(name, comment, entries) {
    return `\n/** ${comment} */\nexport const ${name} = {\n${entries.join('\n')}\n};\n`;
}

export function makeWire() {
    const text = PAGES.map(page =>
        readFileSync(new URL(`../docs/reference/${page}`, import.meta.url), 'utf8')).join('\n');
    const { kinds, tables } = readMessages(text);
    return '// wire.js - the tables in docs/reference/. Made by make_wire.mjs, not to be edited.\n'
        + print('KINDS', 'Kinds of messages: their numbers, and the tables of their fields.',
            Object.entries(kinds).map(([name, { number, table }]) =>
                `    ${name}: [${number}${table && `, '${table}'`}],`))
        + print('TABLES', 'A field per line: [tag] name type[bits of its limit] [limit]. The tag '
            + 'defaults to the next one.\n *  !: required; ?: must be understood.\n'
            + ' *  u: integer; f: flag; i: id; t: text; b: bytes or groups.',
        Object.entries(tables).filter(([name]) => !UNUSED_TABLES.includes(name))
            .map(([name, rows]) => `    ${name}: \`\\\n${describe(name, rows)}\`,`))
        + print('VERBS', 'What a COMMAND does.', readVerbs(text))
        + print('ERRORS', 'Outcomes and errors.', readNumbers(text, '## Outcomes and errors'))
        + print('REASONS', 'Why a session was closed.', readNumbers(text, '## Close reasons'));
}

if (process.argv[1] === fileURLToPath(import.meta.url))
    process.stdout.write(makeWire());
