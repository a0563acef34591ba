// _durable.mjs - the JavaScript publisher and subscriber of _node_losses.py, which describes them.
import { WebSocket } from './_mesh.mjs';
import { connect } from '../../../web/client/weft.js';

const INTERVAL_MS = 50;
const [role, servers, path, name, seconds] = process.argv.slice(2);
const weft = await connect(servers.split(','), { WebSocket, retry: true, wait: true });
let isStopped = false;
const stopped = new Promise(resolve => process.on('SIGTERM', () => resolve(isStopped = true)));

if (role === 'publish') {
    const pending = new Set(), options = seconds ? { timeout: `${seconds}s` } : {};
    for (let n = 1; !isStopped; n++) {
        const call = weft.publish(path, `${name} ${n}`, options)
            .then(() => `ack ${n}`, error => `fail ${n} ${error.code}: ${error.message}`)
            .then(line => {
                console.log(line);
                pending.delete(call);
            });
        pending.add(call);
        await new Promise(resolve => setTimeout(resolve, INTERVAL_MS));
    }
    await Promise.all(pending);
} else {
    await weft.subscribe(path, (value, update) => console.log(update.missed
        ? `missed ${update.path} ${update.missed}`
        : `message ${update.path} ${update.number} ${value}`), { last: 0 });
    console.log('ready');
    await stopped;
}
await weft.close();
