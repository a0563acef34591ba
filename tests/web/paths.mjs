// paths.mjs - the index of selectors against a naive matcher, and its cost.
import assert from 'node:assert/strict';
import test from 'node:test';
import { FakeMesh, text } from './_fake_node.mjs';
import { PathMap, PathTree } from '../../web/client/paths.js';

const below = count => Math.floor(Math.random() * count); // seeded by _clock.mjs
const pick = list => list[below(list.length)];
const SEGMENTS = ['a', 'b', 'ab', '$s', 'a+', '__proto__'];
const pathOf = segments => Array.from({ length: 1 + below(4) }, () => pick(segments)).join('/');
const randomSelector = () =>
    (below(20) === 0 ? '**' : pathOf([...SEGMENTS, '+', '+']) + pick(['', '', '/**']));

function isMatch(selector, path) {
    const wanted = selector.split('/'), given = path.split('/'), isDeep = wanted.at(-1) === '**';
    if (isDeep) wanted.pop();
    return (isDeep ? given.length >= wanted.length : given.length === wanted.length)
        && wanted.every((segment, at) => segment === '+' || segment === given[at]);
}

test('a path finds the selectors that a scan finds, in the order of their addition', () => {
    const tree = new PathTree(), list = [];
    let found = 0;
    for (let step = 0, path = 'a'; step < 5000; step++) {
        if (below(300) > list.length) {
            list.push({ selector: randomSelector() });
            tree.add(list.at(-1).selector, list.at(-1));
        } else {
            const [gone] = list.splice(below(list.length), 1);
            tree.delete(gone.selector, gone);
        }
        if (below(2)) path = below(5) ? pathOf(SEGMENTS) : randomSelector(); // as in MISSED
        const expected = list.filter(({ selector }) => isMatch(selector, path));
        assert.deepEqual(tree.matching(path), expected, path);
        found += expected.length;
    }
    assert.ok(found > 10000);
});

test('a selector finds the paths that a scan finds', () => {
    const map = new PathMap();
    for (let step = 0; step < 3000; step++) {
        if (step % 1000 === 999) map.clear();
        else if (below(3)) map.set(pathOf(SEGMENTS), step);
        else map.delete(pathOf(SEGMENTS));
        const selector = randomSelector();
        assert.deepEqual(map.select(selector).filter(path => map.has(path)),
            [...map.keys()].filter(path => isMatch(selector, path)), selector);
    }
});

/** Counts the lookups and the pattern matches that a function causes. */
async function countSteps(run) {
    const counted = [[Map.prototype, 'get'], [RegExp.prototype, 'test']];
    const originals = counted.map(([owner, name]) => owner[name]);
    let steps = 0;
    counted.forEach(([owner, name], at) => {
        owner[name] = function (value) {
            steps++;
            return originals[at].call(this, value);
        };
    });
    try {
        await run();
    } finally {
        counted.forEach(([owner, name], at) => void (owner[name] = originals[at]));
    }
    return steps;
}

/** Returns the steps for one more subscription and its message. */
async function costAmong(count, emitted) {
    const mesh = new FakeMesh(), client = await mesh.connect(), seen = [];
    const add = async (from, to) => {
        const ids = Array.from({ length: to - from }, (_, at) => from + at);
        const all = ids.map(id => client.subscribe(`d/${id}/+`, () => seen.push(id), { emitted }));
        mesh.say(...(await mesh.all('SUBSCRIBE')).map(({ correlation }) =>
            ({ kind: 'DONE', correlation })));
        await Promise.all(all);
        mesh.say(...ids.map(id => ({ kind: emitted ? 'DELIVER' : 'UPDATE', body: text('x'),
            fields: { path: `d/${id}/t`, type: 2, term: 1, instance: 1, n: 1 } })));
        await mesh.all('GRANT');
    };
    await add(0, count - 20);
    await add(count - 20, count);
    const steps = await countSteps(() => add(count, count + 1));
    assert.deepEqual(seen, Array.from({ length: count + 1 }, (_, id) => id));
    await client.close();
    return steps;
}

for (const emitted of [false, true])
    test(`the cost is the same among 40 and 4,000 subscriptions, emitted: ${emitted}`, async () => {
        const few = await costAmong(40, emitted), many = await costAmong(4000, emitted);
        assert.ok(many < 1.5 * few, `${few} and ${many} steps`);
    });
