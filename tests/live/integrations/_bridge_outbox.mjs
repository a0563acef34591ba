// _bridge_outbox.mjs FOLDER - the bridge's outbox and pacer against brokers, in virtual time.
import assert from 'node:assert/strict';

const { Outbox } = await import(`${process.argv[2]}/outbox.mjs`);
const { Pacer } = await import(`${process.argv[2]}/pacer.mjs`);
const QUOTA = Object.assign(new Error('quota'), { code: 0x97 }), SILENCE = Symbol('silence');
const DENIED = Object.assign(new Error('denied'), { code: 0x87 });

let now = 0, timers = [];
performance.now = () => now;
globalThis.setTimeout = (run, ms) => {
    const at = now + Math.max(1, ms);
    timers.splice(timers.findLastIndex(timer => timer.at <= at) + 1, 0, { at, run });
};

/** Publishes the values 0, 1, .. to the topics, and runs until nothing is left to do.
 *  `decide` returns a refusal or SILENCE for a message, or nothing to accept it. */
async function simulate(topics, decide, { rate, ackMs = 50, pingMs = 50, limitS = 1000 } = {}) {
    now = 0;
    timers = [];
    const run = { accepted: [], outcomes: [], settledAt: [], reports: [], sent: 0 };
    run.pacer = new Pacer(rate);
    const outbox = run.outbox = new Outbox({
        window: () => 100,
        ping: () => new Promise(resolve => setTimeout(resolve, pingMs)),
        report: event => run.reports.push(event),
        send(packet, done) {
            const error = decide(packet);
            let isAbandoned = false;
            run.sent++;
            if (!error) run.accepted.push([packet.topic, packet.value]);
            if (error !== SILENCE)
                setTimeout(() => (isAbandoned ? outbox.noteLateAcknowledgement() : done(error)),
                    ackMs);
            return () => isAbandoned = true;
        },
    }, run.pacer);
    topics.forEach((topic, value) => outbox.publish({ topic, value, qos: 1, retain: true })
        .then(() => 'sent', error => error.message).then(outcome => {
            run.outcomes[value] = outcome;
            run.settledAt[value] = now;
        }));
    while (timers.length > 0 && now < limitS * 1000) {
        const timer = timers.shift();
        now = timer.at;
        timer.run();
        await new Promise(setImmediate);
    }
    return run;
}

function expectComplete({ accepted, outcomes }, topics) {
    assert.deepEqual(outcomes, topics.map(() => 'sent'));
    assert.equal(new Set(accepted.map(([, value]) => value)).size, topics.length);
    assert.deepEqual(new Map(accepted), new Map(topics.map((topic, value) => [topic, value])));
}

/** A token bucket that holds one second's worth. */
function limitTo(rate, excess) {
    let credit = rate, at = 0;
    return () => {
        credit = Math.min(rate, credit + (now - at) * rate / 1000);
        at = now;
        return credit < 1 ? excess : void credit--;
    };
}

const many = Array.from({ length: 3000 }, (_, at) => `t${at % 30}`), few = many.slice(0, 300);
for (const excess of [QUOTA, SILENCE]) {
    for (const [limit, topics] of [[100, many], [10, many.slice(0, 1000)]]) {
        const run = await simulate(topics, limitTo(limit, excess));
        expectComplete(run, topics);
        assert.ok(now < 2000 * topics.length / limit, `half of ${limit}/s is used: ${now} ms`);
        assert.deepEqual(run.settledAt, [...run.settledAt].sort((a, b) => a - b),
            'no message is acknowledged before an earlier one');
        now += 301000;
        assert.equal(run.pacer.rate, Infinity, 'the limit is forgotten');
    }
    let run = await simulate(few, limitTo(100, excess), { rate: 100 });
    expectComplete(run, few);
    assert.deepEqual([run.sent, run.reports], [few.length, []], 'the setting avoids throttling');

    // An outage, and one message that is refused while newer values of its topic pass.
    expectComplete(await simulate(few, () => now < 20000 && excess || undefined), few);
    expectComplete(await simulate(few, ({ value }) => !value && now < 20000 && excess || undefined),
        few);

    run = await simulate(few, ({ value }) => value === 5 && excess || undefined);
    assert.deepEqual(run.outcomes.flatMap((outcome, at) => (outcome === 'sent' ? [] : at)), [5]);
    assert.ok(run.settledAt[5] > 120000 && run.settledAt[299] < 15000,
        'a message that is always refused is retried for two minutes, and blocks no others');
}

let run = await simulate(['a', 'b'], () => SILENCE);
assert.deepEqual(run.outcomes, [], 'a broker that acknowledges nothing gets nothing set aside');
assert.ok(run.outbox.failingMs > 30000, 'and fails the health check');

run = await simulate(['a', 'b'], ({ value }) => (value ? undefined : DENIED));
assert.deepEqual([run.outcomes, run.sent], [['denied', 'sent'], 2]);

run = await simulate(few, () => DENIED, { rate: 5 });
assert.ok(run.outbox.failingMs > 30000, 'a minute of refusals fails the health check');
run = await simulate(few, ({ value }) => (value < 299 ? DENIED : undefined), { rate: 5 });
assert.equal(run.outbox.failingMs, 0, 'until a message is accepted');
run = await simulate(['a'], () => DENIED);
now += 60000;
assert.equal(run.outbox.failingMs, 0, 'a single refusal does not');

run = await simulate(few, () => undefined, { ackMs: 60000, pingMs: 60000 });
assert.deepEqual([run.sent, run.reports], [few.length, []], 'a slow upload is not repeated');

run = await simulate(few, () => undefined, { ackMs: 10000 });
expectComplete(run, few);
assert.ok(run.sent < 2 * few.length, `a slow broker earns patience: ${run.sent}`);
