// codec.mjs - the JavaScript codec against all vectors of proto/vectors.json that clients need, and
// its tables against the protocol reference.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { decodeFrame, encodeMessage, makeFrame, readGroups, readPack, writeGroups }
    from '../../web/client/codec.js';
import { makeWire, UNUSED_TABLES } from '../../web/make_wire.mjs';

const read = path => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
const vectors = JSON.parse(read('proto/vectors.json'));
const ours = list => list.filter(vector => vector.channel === 'client');
const toBytes = text => Uint8Array.from(Buffer.from(text, 'hex'));
const toHex = bytes => Buffer.from(bytes).toString('hex');

/** Fields as the vectors write them: bytes as text, integers comparable, absent ones left out. */
function normal(fields) {
    return Object.fromEntries(Object.entries(fields).map(([name, value]) => {
        if (value instanceof Uint8Array) return [name, toHex(value)];
        const isInteger = typeof value === 'number' || /^0x/.test(value);
        return [name, isInteger ? BigInt(value) : value];
    }).filter(([, value]) => value !== undefined && value !== false && value !== ''
        && value !== 0n && value !== '0000000000000000-0000000000000000'));
}

function checkMessage(message, vector) {
    assert.equal(message.kind, vector.kind);
    assert.equal(message.flags, vector.flags);
    assert.equal(BigInt(message.correlation), BigInt(vector.correlation));
    assert.equal(toHex(message.body), vector.body_hex);
    assert.deepEqual(normal(message.fields), normal(vector.fields));
}

function checkGroups(bytes, { of, list }) {
    if (UNUSED_TABLES.includes(of)) return;
    const rows = readGroups(bytes, of);
    assert.deepEqual(rows.map(normal), list.map(normal));
    assert.equal(toHex(writeGroups(rows, of)), toHex(bytes));
}

for (const vector of ours(vectors.valid)) {
    test(`valid: ${vector.name}`, () => {
        const [message, ...more] = decodeFrame(toBytes(vector.hex));
        assert.equal(more.length, 0);
        checkMessage(message, vector);
        assert.equal(toHex(makeFrame([encodeMessage(message)])), vector.hex);
        if (vector.groups) checkGroups(message.body, vector.groups);
        for (const [field, groups] of Object.entries(vector.groups_in ?? {}))
            checkGroups(message.fields[field], groups);
        if (vector.values) assert.deepEqual(readPack(message).map(toHex), vector.values);
    });
}

for (const vector of ours(vectors.accepted))
    test(`accepted: ${vector.name}`, () =>
        checkMessage(decodeFrame(toBytes(vector.hex))[0], vector));

for (const vector of ours(vectors.batches)) {
    test(`batch: ${vector.name}`, () => {
        const messages = decodeFrame(toBytes(vector.hex));
        assert.deepEqual(messages.map(message => message.kind), vector.kinds);
        assert.deepEqual(messages.map(message => BigInt(message.correlation)),
            vector.correlations.map(BigInt));
        assert.equal(toHex(makeFrame(messages.map(encodeMessage))), vector.hex);
    });
}

for (const vector of ours(vectors.invalid)) {
    test(`invalid: ${vector.name}`, () => {
        assert.throws(() => {
            const [message] = decodeFrame(toBytes(vector.hex));
            assert.equal(vector.part, 'body', 'a frame that can\'t be read was read');
            if (/^RE(QUEST|SPONSE)S$/.test(message.kind)) readPack(message);
            else readGroups(message.body, 'property');
        }, { code: vector.error });
    });
}

test('wire.js is what make_wire.mjs makes of the protocol reference', () => {
    assert.equal(read('web/client/wire.js'), makeWire(),
        'run: node web/make_wire.mjs > web/client/wire.js');
});

test('a bad field is named', () => {
    const request = fields => () => encodeMessage({ kind: 'REQUEST', fields });
    assert.throws(request({ path: 'a', type: 1, to: 'x' }), /x is not a session id/);
    assert.throws(request({ path: 'a\0b', type: 1 }), /path has 3 bytes or a NUL/);
    assert.throws(request({ path: 'a', type: 1, timeout_ms: 1.5 }), /timeout_ms can't be 1.5/);
    assert.throws(request({ path: 'a', type: 1, timeout_ms: 300001 }), /timeout_ms can't be/);
});
