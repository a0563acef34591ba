// testing.ts - uses the helper for tests as a TypeScript application does. It is only compiled.
import { createReadStream } from 'node:fs';
import test from 'node:test';
import { startCluster } from 'weft-client/testing';

interface Api { file: { request: string; piece: Uint8Array } }

test('a typed client', async t => {
    const cluster = await startCluster(t, { nodes: 3, settings: { mqtt: { port: 0 } } });
    const weft = await cluster.connect<Api>({ node: cluster.nodes[0], retry: true });
    await weft.handle('file', name => createReadStream(name));
    // @ts-expect-error: no such path
    weft.stream('files', 'a');
    await using other = await startCluster();
    await (await other.connect()).request('anything');
    // @ts-expect-error: a number of nodes
    await startCluster(t, { nodes: ['a'] });
});
