// chat.mjs - examples/chat/ in Chromium. The offline user returns in time to resume the session.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { pathOf } from '../helpers/_react.mjs';
import { tryChat } from './_chat.mjs';

const read = file => readFileSync(pathOf(`../../../${file}`), 'utf8').replace(/^ +/gm, '');

test("the guide's recipes are taken from the example", () => {
    const example = read('examples/chat/app.tsx') + read('examples/chat/channel.tsx');
    const recipes = [...read('docs/guides/react.md').matchAll(/```tsx\n(.*?)```/gs)];
    assert.ok(recipes.length > 0);
    for (const [, code] of recipes) assert.ok(example.includes(code), code);
});

test('two users chat through failures', () => tryChat('development', 0));
