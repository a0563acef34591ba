// _dashboard.mjs MEMBER JOINER - the browser of dashboard.py, which gets the URLs of two nodes. It
// logs `seen` when both pages have shown the progress of n2, and ends once n2 serves its page.
import { openBrowser } from '../helpers/_browser.mjs';

const LIMIT_MS = 90000;
const PROGRESS = String.raw`It has received [\d.]+ .iB, at [\d.]+ .iB/s. .* write [\d.]+ .iB/s`;

const [member, joiner] = process.argv.slice(2);
const page = await openBrowser('/usr/bin/chromium',
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.1.*');
const shows = (id, pattern) =>
    page.until(`${new RegExp(pattern)}.test(document.getElementById('${id}').innerText)`, LIMIT_MS);
try {
    await page.open(member);
    await shows('problems', `n2 (is synchronizing|cannot catch up) ${PROGRESS}`);
    await page.open(joiner);
    await shows('failure', PROGRESS);
    await shows('verdict', 'n2 cannot catch up');
    console.error('seen');
    await shows('via', 'Connected to node n2');
    await shows('verdict', 'All 3 nodes alive');
    await shows('failure', '^$');
} finally {
    await page.close();
}
