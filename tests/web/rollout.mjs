// rollout.mjs - the handler options `share` and `version`.
import assert from 'node:assert/strict';
import test from 'node:test';
import { start } from './_workers.mjs';

for (const [share, sent] of [[0.1, 1000], [0.07, 700], [1, 10000], [1e-9, 1], [0, undefined]])
    test(`a share of ${share} reaches the node`, async context => {
        const { fields } = await start(context, { share });
        assert.deepEqual([fields.has_share, fields.share], [true, sent]);
    });

test('a version needs no share', async context => {
    const { fields } = await start(context, { version: '2.1' });
    assert.deepEqual(fields, { kind: 1, path: 'a', version: '2.1' });
});

test('both are registered again at the next node', async context => {
    const { mesh, fields } = await start(context, { share: 0.25, version: '2.1' });
    mesh.welcome = { ...mesh.welcome, node: 'b', epoch: 1 };
    mesh.cut();
    assert.deepEqual((await mesh.done('REGISTER')).fields, fields);
});

test('bad ones are refused', async context => {
    const { mesh, client } = await start(context);
    for (const [options, message] of [
        [{ share: 10 }, /for 10%, write 0\.1$/], [{ share: '7%' }, /for 7%, write 0\.07$/],
        [{ share: -0.1 }, /from 0 to 1/], [{ share: NaN }, /from 0 to 1/],
        [{ share: true }, /from 0 to 1/], [{ share: 0.1, direct: true }, /direct/],
        [{ version: 0 }, /must be a string/], [{ version: 'ü'.repeat(33) }, /66 bytes/],
        [{ version: '2', direct: true }, /direct/],
    ])
        await assert.rejects(client.handle('b', () => 1, options),
            { code: 'INVALID_ARGUMENT', message });
    assert.deepEqual(await mesh.all('REGISTER'), []);
});
