// _heartbeats.mjs - a client whose fake nodes answer no PING, for tests of its timeouts.
import { FakeMesh, sleep } from './_fake_node.mjs';

export const announcement = bytes => ({ kind: 'PONG', fields: { next_bytes: bytes } });

/** Connects. patience() returns after how many seconds the client closes its connection. */
export async function open(context, { urls = ['ws://a', 'ws://b'], options } = {}) {
    const mesh = new FakeMesh();
    const client = await mesh.connect({ inOrder: true, ...options }, urls);
    context.after(() => client.close());
    const patience = async () => {
        const { socket } = mesh, start = Date.now();
        while (socket.readyState === 1 || client.state !== 'open') await sleep(100);
        return Math.round((Date.now() - start) / 1000);
    };
    return { mesh, client, patience };
}
