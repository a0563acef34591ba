// _subscriber.mjs URL MS STYLE [BROWSER] - the slow subscriber of _subscribers.py, in JavaScript.
import { connect } from '../../../web/client/weft.js';
import { openBrowser } from '../helpers/_browser.mjs';
import { WebSocket } from '../helpers/_mesh.mjs';

/** Runs in Node.js or in a page, which can block only by spinning. */
async function follow(weft, ms, style) {
    const report = value => console.log(`${value.slice(-8)} ${value.length} ${Date.now()}`);
    const block = value => {
        report(value);
        if (globalThis.process) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
        else for (const end = Date.now() + ms; Date.now() < end;);
    };
    const wait = value => {
        report(value);
        return new Promise(resolve => setTimeout(resolve, ms));
    };
    if (style === 'pushed') {
        weft.on('pushed', ({ value }) => block(value));
        await weft.control.subscribe(weft.id, 'price');
    } else if (style.endsWith('loop')) {
        const work = style === 'loop' ? wait : block;
        for await (const { value } of weft.subscribe('price')) await work(value);
    } else {
        await weft.subscribe('price', style === 'sync' ? block : wait);
    }
}

const [url, ms, style, browser] = process.argv.slice(2);
if (browser) {
    const page = await openBrowser(browser);
    process.once('SIGTERM', () => page.close().then(() => process.exit(0)));
    await page.open(url.replace(/^ws(.*)weft$/, 'http$1'));
    await page.until("location.protocol === 'http:'");
    await page.run(`import('/weft.js').then(({ connect }) => connect())
        .then(weft => void (${follow})(weft, ${ms}, '${style}'))`);
    globalThis.setInterval(() => page.logs.splice(0).forEach(line => console.log(line)), 20);
} else {
    await follow(await connect(url, { WebSocket }), Number(ms), style);
}
