// long_append.mjs - a text of 20,000 pieces to 1,000 pages: what leaves is little more than it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withMesh } from '../helpers/_mesh.mjs';
import { writeText } from './_texts.mjs';

test('20,000 pieces to 1,000 pages', () => withMesh(async mesh => {
    const begin = Date.now(), { bytes, all, still } = await writeText(mesh, 1000, 20000);
    console.log(`${bytes} bytes in ${(Date.now() - begin) / 1000} s; left for each byte: `
        + `${all.toFixed(3)}, and ${still.toFixed(3)} for pages that only read`);
    assert.ok(all < 1.3, `${all}`);
}));
