// A handler whose concurrent requests share one slow lookup, so that all respond at once.
import { WebSocket } from './_mesh.mjs';
import { connect } from '../../../web/client/weft.js';

const weft = await connect(process.argv[2], { WebSocket });
let loading;
await weft.handle('catalog', size => loading ??= new Promise(done => setTimeout(() => {
    loading = undefined;
    done(new Uint8Array(size));
}, 500)));
console.error('ready');
