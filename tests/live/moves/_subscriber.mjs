// _subscriber.mjs - prints what a level 1 subscription receives, as `weftctl topic sub` does.
import { WebSocket } from '../helpers/_mesh.mjs';
import { connect } from '../../../web/client/weft.js';

const weft = await connect(process.argv.slice(2), { WebSocket, inOrder: true });
await weft.subscribe('jobs/+', (value, { path, missed, isUnknown: unknown }) =>
    console.log(JSON.stringify({ path, value, missed, unknown })), { emitted: true, delivery: 1 });
console.error('ready');
