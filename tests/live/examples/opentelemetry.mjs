// opentelemetry.mjs - examples/opentelemetry/ with OpenTelemetry's own packages: an HTTP call, the
// TypeScript service and the Python worker export one trace, in which each span has its parent.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { buffer, json } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const EXAMPLE = join(ROOT, 'examples/opentelemetry');
const FOLDER = join(process.env.WEFT_BUILD, 'opentelemetry');
const CALLER = '00f067aa0ba902b7', GOOD = 'a1'.repeat(16), BAD = 'b2'.repeat(16);
const KINDS = { 1: 'internal', 2: 'server', 3: 'client' }, ERROR = 2;
const PYTHON = join(FOLDER, 'env/bin/python');
const DECODE = `import sys
from google.protobuf.json_format import MessageToJson
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
export = ExportTraceServiceRequest.FromString(sys.stdin.buffer.read())
print(MessageToJson(export, use_integers_for_enums=True))`;

/** Decodes an export. Python sends Protocol Buffers, whose JSON form has the IDs in base64. */
async function decode(request) {
    if (request.headers['content-type'].includes('json')) return json(request);
    const text = execFileSync(PYTHON, ['-c', DECODE], { input: await buffer(request) });
    return JSON.parse(text, (key, value) =>
        (key.endsWith('Id') ? Buffer.from(value, 'base64').toString('hex') : value));
}

/** Receives spans as an OTLP collector does. */
async function collect(spans) {
    const server = createServer(async (request, response) => {
        for (const { resource, scopeSpans } of (await decode(request)).resourceSpans ?? []) {
            const { value } = resource.attributes.find(({ key }) => key === 'service.name');
            for (const span of scopeSpans.flatMap(scope => scope.spans))
                spans.push({ ...span,
                    label: `${value.stringValue} ${KINDS[span.kind]} ${span.name}` });
        }
        response.end();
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
        `    prices server prices${failed}`, '      prices client discount',
        '        prices server discount', `      prices internal look up ${item}${failed}`,
        '      prices internal look up tea'];
}

if (!existsSync(join(FOLDER, 'installed.txt'))) skip('_opentelemetry_install.py has not run');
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
        run(collector, PYTHON, '-B', 'worker.py', b.url)]);
    await until(async () => (await probe.control.handlers()).some(
        ({ path }) => path === 'prices'), 'the worker is known');
    const [good, bad] = await Promise.all(
        [order(a, GOOD, ['tea', 'rice']), order(a, BAD, ['tea', 'gold'])]);
    assert.deepEqual(good.value, { cents: 580 }, JSON.stringify(good));
    assert.match(JSON.stringify(bad), /the stream is incomplete after 1 pieces/);
    assert.match(JSON.stringify(bad), /"appCode":"UNKNOWN_ITEM"/);
    await Promise.all(stops.map(stop => stop()));
    assert.deepEqual(tree(spans, GOOD), expected('rice', ''));
    assert.deepEqual(tree(spans, BAD), expected('gold', ', failed'));
    assert.equal(spans.length, 2 * expected('rice', '').length, 'no span is in another trace');
    console.log(tree(spans, GOOD).join('\n'));
});
