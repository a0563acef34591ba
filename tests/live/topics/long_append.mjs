// long_append.mjs - a text of many pieces reaches many pages. The goal is to send little more than
// the text. Appends are batched by time, so a slower writer causes more frames for the same text.
import { test } from 'node:test';
import { goal, sized, withMesh } from '../helpers/_mesh.mjs';
import { writeText } from './_texts.mjs';

const PAGES = sized(300, 1000), PIECES = sized(5000, 20000);

test(`${PIECES} pieces to ${PAGES} pages`, () => withMesh(async mesh => {
    const begin = Date.now(), { bytes, all, still } = await writeText(mesh, PAGES, PIECES);
    console.log(`${bytes} bytes in ${(Date.now() - begin) / 1000} s; left for each byte: `
        + `${all.toFixed(3)}, and ${still.toFixed(3)} for pages that only read`);
    goal('sent to a page for each byte of text', all, 'bytes', { atMost: 1.3 });
}));
