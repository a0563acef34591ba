// event_sources.mjs - opens a page in Chromium, and in it an EventSource for each further URL.
// Prints a line of JSON for each event, [URL, type, data], until SIGTERM. See ../clients.py.
import { setTimeout as sleep } from 'node:timers/promises';
import { openBrowser } from '../../helpers/_browser.mjs';

const [site, ...urls] = process.argv.slice(2);
const stop = new AbortController();
process.on('SIGTERM', () => stop.abort());
const page = await openBrowser('chromium', '--ignore-certificate-errors');
try {
    await page.open(site);
    await page.until(`location.href === '${site}' && document.readyState === 'complete'`);
    await page.run(`window.events = [];
        window.sources = ${JSON.stringify(urls)}.map(url => {
            const source = new EventSource(url);
            for (const type of ['open', 'ready', 'message', 'missed', 'error'])
                source.addEventListener(type, ({ data }) => events.push(
                    [url, source.readyState === source.CLOSED ? 'closed' : type, data]));
            return source;
        }); 0`);
    while (!stop.signal.aborted) {
        for (const event of await page.run('events.splice(0)')) console.log(JSON.stringify(event));
        await sleep(100);
    }
} finally {
    await page.close();
}
