// dashboard.mjs - makes the manual's pictures of the dashboard, and that of the shop example:
//
//     WEFT_BIN=build/release/bin node docs/pictures/dashboard.mjs
//
// It needs Chromium, node-ws, mosquitto_sub and Paho, and pngquant for small files. Run it on an
// idle machine, because the pictures show latencies.
import { spawnSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { openBrowser } from '../../tests/live/helpers/_browser.mjs';
import { withMesh } from '../../tests/live/helpers/_mesh.mjs';
import { withShop } from '../../tests/live/helpers/_shop.mjs';
import { openShop, parkTracker } from './shop.mjs';

const HERE = dirname(fileURLToPath(import.meta.url));
const WIDE = [1280, 800], SHORT = [1280, 650];
const CURVES_S = 40; // so that the curves of the rates have a shape

const pause = seconds => new Promise(resolve => setTimeout(resolve, seconds * 1000));

async function save(page, file) {
    await pause(3); // for the next answers, and the end of what lights up
    await page.shot(file);
    const { error } = spawnSync('pngquant', ['--force', '--ext', '.png', '--speed', '1', file]);
    if (error) console.log(`${file}: pngquant is not installed, so the picture is large`);
}

async function shoot(page, name, address, { size = WIDE, isDark = false } = {}) {
    await page.size(...size);
    await page.dark(isDark);
    await page.run(`location.hash = ${JSON.stringify(address)}`);
    await save(page, join(HERE, `dashboard-${name}.png`));
}

await withMesh(async mesh => {
    const { nodes, close } = await openShop(mesh);
    const page = await openBrowser('/usr/bin/chromium');
    try {
        await page.open(nodes[0].page);
        await pause(CURVES_S);
        await shoot(page, 'light', '#/');
        await shoot(page, 'dark', '#/', { isDark: true });
        const tracker = await parkTracker(mesh);
        await shoot(page, 'session', `#/session/${tracker.id}`, { size: SHORT });
        if (page.logs.length > 0) throw new Error(page.logs.join('\n'));
    } finally {
        close();
        await page.close();
    }
});

await withShop(async shop => {
    const [ada, olga, kim] = await Promise.all([shop.visit(), shop.visit(), shop.connect('kim')]);
    await Promise.all([ada.logIn('ada'), olga.logIn('olga')]);
    const orders = [['Sencha', 'on the way', 'delivered'], ['Assam', 'on the way']];
    for (const [name, ...states] of orders) {
        await ada.click(`#${name.toLowerCase()}`);
        await ada.shows('#orders', name);
        const { path } = (await kim.fetch('tea/orders/**')).topics
            .find(({ value }) => value.state === 'ordered');
        for (const state of states)
            await kim.request('tea/deliver', { order: path.replace('tea/orders/', ''), state });
    }
    await ada.write('#support', 'Does Assam keep for a year?');
    await olga.click('#customers li');
    await olga.write('#support', 'It does, in a tin.');
    await olga.write('#club', 'First flush on Friday!');
    await ada.page.size(1280, 1000);
    await save(ada.page, join(HERE, '../../examples/shop/shop.png'));
});
