// advice.mjs - the dashboard warns of the same mistakes in filters as weftctl does.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { findWarnings } from '../../web/dashboard/advice.js';

const read = path => readFileSync(new URL(path, import.meta.url), 'utf8');

test('it warns as the table says', () => {
    for (const line of read('../unit/mesh/filter/advice.tsv').trim().split('\n')) {
        const [filter, expected] = line.split('\t');
        assert.deepEqual(findWarnings(filter).map(warning => warning.includes(expected)),
            expected === '-' ? [] : [true], filter);
    }
});

test('it knows every fixed key', () => {
    const keys = [...read('../../mesh/filter/subject.h').matchAll(/X\(\w+, "(\$\w+)"\)/g)];
    assert.ok(keys.length >= 16);
    for (const [, key] of keys) assert.deepEqual(findWarnings(`has ${key}`), []);
});
