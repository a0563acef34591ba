// problems.mjs - the problems that the dashboard derives from the nodes' counters.
import assert from 'node:assert/strict';
import test from 'node:test';
import { findProblems } from '../../web/dashboard/problems.js';
import { toSelector } from '../../web/dashboard/search.js';

const found = (counters, more) => findProblems({ nodes: [], status: [], served: [], lost: 0,
    behind: { count: 0 }, gone: [], counters, ...more })
    .map(({ level, what }) => `${level}: ${what}`);

test('healthy nodes have none', () => {
    assert.deepEqual(found({ a: { topics_file_unsaved_seconds: 0, topics_file_copies: 0,
        history_eviction_age_seconds: 0 } }), []);
});

test('a failing disk is an error after a minute, and then comes first', () => {
    assert.deepEqual(found({ a: { topics_file_unsaved_seconds: 59, topics_file_copies: 2 },
        b: { topics_file_unsaved_seconds: 60 } }), ['error: b is not saving topics',
        'warn: a is not saving topics', 'warn: a has set aside 2 topics files']);
});

test('a failed link is one problem, whether or not the connected node is one of its ends', () => {
    const counters = { a: { links_failed: 1 }, b: { links_failed: 1 }, c: { links_failed: 0 } };
    const nodes = [{ name: 'b', state: 'alive', lagUs: 0, isLinkFailed: true }];
    assert.deepEqual(found(counters), ['warn: Links have failed on a, b']);
    assert.deepEqual(found(counters, { nodes }), ['warn: The link to b is down']);
});

test('evictions are one problem, for an hour', () => {
    const after = (...ages) => found(ages.map(age => ({ history_eviction_age_seconds: age })));
    assert.deepEqual([after(0, 3600, 9000), after(1, 1), after(0, 3601)],
        [['warn: History was evicted'], ['warn: History was evicted'], []]);
});

test('refused MQTT publishes are a problem', () => {
    assert.deepEqual(found({}, { lately: name => +(name === 'mqtt_messages_rejected') }),
        ['warn: MQTT publishes are refused']);
});

test('missing hosts and replicas, near limits and expiring files are problems', () => {
    const nodes = ['a', 'b'].map(name => ({ name, state: 'alive', lagUs: 0 }));
    assert.deepEqual(found({
        a: { sessions_unhosted: 1 },
        b: { sessions_unreplicated: 2, capacity_permille: 900, revocation_list_ends_s: 1,
            descriptors: 95, descriptors_max: 100, client_ca_ends_s: 0 },
    }, { nodes }), ['error: 1 session has no host', 'error: A revocation list has expired',
        'warn: 2 sessions have no replica', 'warn: b uses 90 % of sessions.max or memory.inboxes',
        'warn: b uses 95 % of its file descriptors']);
});

test('a condition is one problem unless it is pending', () => {
    const summary = 'Acknowledged messages are dropped';
    const having = (...conditions) => ({ status: ['a', 'b'].map(node =>
        ({ node, isReady: true, configVersions: [], topicsFull: 0, conditions })) });
    assert.deepEqual(found({}, having({ name: 'later', summary: 'Of a later release' },
        { name: 'messages-dropped', summary, isCritical: true },
        { name: 'sessions-stranded', summary: 'Stranded', isPending: true })),
    [`error: ${summary}`, 'warn: Of a later release']);
});

test('MQTT filters become selectors', () => {
    assert.deepEqual(['#', 'a/+/#', '/a//#', 'a#', 'a/', ''].map(text => toSelector(text)),
        ['**', 'a/+/**', '#e/a/#e/**', 'a#', 'a/', '']);
});

test('a node that synchronizes is one problem, and an error if it cannot catch up', () => {
    const c = { sync_active: 1, sync_received_bytes: 9, sync_receive_rate: 2, sync_write_rate: 1 };
    const status = [{ node: 'c', isReady: false, configVersions: [], topicsFull: 0,
        conditions: [] }];
    assert.deepEqual(found({ c }, { status }), ['warn: c is synchronizing']);
    assert.deepEqual(found({ c: { ...c, sync_behind: 1 } }), ['error: c cannot catch up']);
    assert.deepEqual(found({ c: {} }, { status }), ['warn: c is not ready']);
});
