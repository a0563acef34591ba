// publish.ts NODE KEY - uses the client that a generator has made of openapi.json.
import { getHistory, keep, publish, request } from './generated';
import { client } from './generated/client.gen';

declare const process: { argv: string[] };

async function main(baseUrl: string, key: string): Promise<void> {
    client.setConfig({ baseUrl, auth: key });
    await keep({ body: { selector: 'chat/**', last: 10, age: '1h' }, throwOnError: true });
    const sent = await publish({ body: { path: 'chat/7', value: { text: 'hello' } },
        headers: { 'Idempotency-Key': 'first' }, throwOnError: true });
    const kept = await getHistory({ query: { path: 'chat/7', limit: 5 }, throwOnError: true });
    const { error } = await request({ body: { path: 'nobody' } });
    const version: string = sent.data.version;
    console.log(JSON.stringify({ version, kept: kept.data.updates, code: error?.error.code }));
}

void main(process.argv[2], process.argv[3]);
