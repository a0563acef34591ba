// service.ts - serves `orders`, with prices that the Python worker streams.
//
//     node service.ts [URL]
import { NodeSDK } from '@opentelemetry/sdk-node';
import { connect } from 'weft-client';
import { tracing } from './tracing.ts';

const sdk = new NodeSDK({ serviceName: 'orders' });
sdk.start();

const weft = await connect(process.argv[2] ?? 'ws://127.0.0.1:8310/weft', { ...tracing });
await weft.handle('orders', async (items: string[]) => {
    let cents = 0;
    for await (const price of weft.stream<number>('prices', items)) cents += price;
    return { cents };
});
console.log('serving orders');

process.once('SIGTERM', () => weft.shutdown());
await weft.serveForever().finally(() => sdk.shutdown()); // exports the last spans
