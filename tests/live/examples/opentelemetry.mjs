// opentelemetry.mjs - examples/opentelemetry/ with OpenTelemetry's own packages: an HTTP call, the
// TypeScript service and the Python worker export one trace, in which each span has its parent.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const EXAMPLE = join(ROOT, 'examples/opentelemetry');
const FOLDER = join(process.env.WEFT_BUILD, 'opentelemetry');
const CALLER = '00f067aa0ba902b7', GOOD = 'a1'.repeat(16), BAD = 'b2'.repeat(16);
const KINDS = { 1: 'internal', 2: 'server', 3: 'client' }, ERROR = 2;
const hasPython = existsSync(join(FOLDER, 'installed.txt'));

/** Receives spans as an OTLP collector does. */
async function collect(spans) {
    const server = createServer(async (request, response) => {
        for (const { resource, scopeSpans } of (await json(request)).resourceSpans ?? []) {
            const { value } = resource.attributes.find(({ key }) => key === 'service.name');
            for (const span of scopeSpans.flatMap(scope => scope.spans))
                spans.push({ ...span,
                    label: `${value.stringValue} ${KINDS[span.kind]} ${span.name}` });
        }
        response.setHeader('Content-Type', 'application/json').end('{}');
    }).listen(0, '127.0.0.1').unref();
    await once(server, 'listening');
    return `http://127.0.0.1:${server.address().port}`;
}

/** Starts a program of the example. Returns a function that stops it. */
async function run(collector, program, ...words) {
    const child = spawn(program, words, { cwd: FOLDER, stdio: ['ignore', 'pipe', 'inherit'], env: {
        ...process.env, OTEL_EXPORTER_OTLP_ENDPOINT: collector,
        OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json', PYTHONPATH: join(ROOT, 'python'),
    } });
    const ended = once(child, 'exit');
    process.once('exit', () => child.kill('SIGKILL'));
    assert.match(String(await Promise.race([once(child.stdout, 'data'), ended])), /^serving/);
    return async () => {
        child.kill();
        assert.deepEqual(await ended, [0, null]);
    };
}

/** Replaces the Python worker. It reports the context that it receives as its span. */
async function standIn(weft, spans) {
    await weft.handle('prices', function* (items, { headers }) {
        const [, traceId, parentSpanId] = new Map(headers).get('traceparent').split('-');
        const code = items.includes('gold') ? ERROR : 0;
        spans.push({ label: 'prices server prices', traceId, parentSpanId, status: { code } });
        yield 410;
        yield code ? assert.fail('no price') : 170;
    });
    return () => weft.close();
}

const order = (node, traceId, value) => fetch(`${node.page}api/request`, {
    method: 'POST', body: JSON.stringify({ path: 'orders', value, timeout: 60000 }),
    headers: { traceparent: `00-${traceId}-${CALLER}-01`, 'Content-Type': 'application/json' },
}).then(response => response.json());

/** Returns the spans of a trace as indented lines, each below its parent. */
function tree(spans, traceId, parent = CALLER, indent = '') {
    return spans.filter(span => span.traceId === traceId && span.parentSpanId === parent)
        .sort((one, other) => one.label.localeCompare(other.label))
        .flatMap(({ label, spanId, status }) => [
            `${indent}${label}${status?.code === ERROR ? ', failed' : ''}`,
            ...spanId ? tree(spans, traceId, spanId, `${indent}  `) : []]);
}

function expected(item, failed) {
    return [`orders server orders${failed}`, `  orders client prices${failed}`,
        `    prices server prices${failed}`, ...hasPython ? [
            '      prices client discount', '        prices server discount',
            `      prices internal look up ${item}${failed}`, '      prices internal look up tea',
        ] : []];
}

if (!existsSync(join(FOLDER, 'installed.json'))) skip('_opentelemetry_install.py has not run');
cpSync(EXAMPLE, FOLDER, { recursive: true, filter: path => !/package|node_modules|env/.test(
    path.slice(EXAMPLE.length)) });
cpSync(join(ROOT, 'web/client'), join(FOLDER, 'node_modules/weft-client'), { recursive: true });

// The guide's code is that of the example.
const guide = readFileSync(join(ROOT, 'docs/guides/opentelemetry.md'), 'utf8');
for (const [, type, code] of guide.matchAll(/^```(ts|python)\n([^]*?)^```$/gm))
    assert.ok(readFileSync(join(EXAMPLE, `tracing.${type === 'ts' ? 'ts' : 'py'}`), 'utf8')
        .includes(code), code);

await withMesh(async mesh => {
    const a = await mesh.start('a', '--set', 'web.api=true'), b = await mesh.start('b');
    const spans = [], collector = await collect(spans), probe = await mesh.connect(a);
    const stops = await Promise.all([run(collector, process.execPath, 'service.ts', a.url),
        hasPython ? run(collector, join(FOLDER, 'env/bin/python'), '-B', 'worker.py', b.url)
            : standIn(await mesh.connect(b), spans)]);
    await until(async () => (await probe.control.handlers()).some(
        ({ path }) => path === 'prices'), 'the worker is known');
    const [good, bad] = await Promise.all(
        [order(a, GOOD, ['tea', 'rice']), order(a, BAD, ['tea', 'gold'])]);
    assert.deepEqual(good.value, { cents: 580 }, JSON.stringify(good));
    assert.match(JSON.stringify(bad), /the stream is incomplete after 1 pieces/);
    await Promise.all(stops.map(stop => stop()));
    assert.deepEqual(tree(spans, GOOD), expected('rice', ''));
    assert.deepEqual(tree(spans, BAD), expected('gold', ', failed'));
    assert.equal(spans.length, 2 * expected('rice', '').length, 'no span is in another trace');
    console.log(tree(spans, GOOD).join('\n'));
    if (!hasPython) console.log('python_worker: SKIPPED: its packages could not be installed');
});
