// handlers.mjs - the dashboard's share of failed requests.
import assert from 'node:assert/strict';
import test from 'node:test';
import { byPath, failedShare } from '../../web/dashboard/handlers.js';

const sum = (requests, inFlight, errors) => ({ requests, inFlight, errors });

test('timeouts count although their requests began before the interval', () => {
    assert.equal(failedShare(sum(5, 5, 0), sum(5, 0, 5)), 1);
});

test('requests in flight do not count as successes', () => {
    assert.equal(failedShare(sum(0, 0, 0), sum(100, 96, 2)), 0.5);
    assert.equal(failedShare(sum(0, 0, 0), sum(100, 100, 0)), 0);
});

test('the share stays in its range when a handler leaves with its counts', () => {
    assert.equal(failedShare(sum(100, 0, 9), sum(110, 0, 2)), 0);
    assert.equal(failedShare(sum(100, 0, 0), sum(101, 0, 2)), 1);
    assert.equal(failedShare(sum(100, 0, 0), sum(50, 0, 2)), 0);
});

test('a path whose requests wait is listed without a worker', () => {
    const load = { kind: 'request', path: 'jobs', workers: 0, waiting: 3 };
    const direct = { kind: 'direct', path: 'jobs', node: 'a', ...sum(1, 0, 0), p99Us: 0 };
    assert.deepEqual(byPath([direct], [load]).map(path => [path.kind, path.nodes, path.load]),
        [['direct', ['a'], undefined], ['request', [], load]]);
});
