// _chat.mjs - two users of examples/chat/ in Chromium, through a killed node, a revocation and a
// time offline. With WEFT_SHOTS=FOLDER, it saves screenshots.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openBrowser } from '../helpers/_browser.mjs';
import { outlastColdStart, until, withMesh } from '../helpers/_mesh.mjs';
import { bundle, CHROMIUM, installReact, pathOf } from '../helpers/_react.mjs';

const EXAMPLE = pathOf('../../../examples/chat'), quote = JSON.stringify;

async function listen(accept) {
    const server = createServer(accept).listen(0, '127.0.0.1').unref();
    await once(server, 'listening');
    return server;
}

/** One user's route to the site and the nodes, which the test can cut. */
class Network {
    isOnline = true;
    #sockets = [];

    /** Returns the flag that routes Chromium's connections to these ports through this object. */
    async route(ports) {
        const rules = await Promise.all(ports.map(async port => {
            const proxy = await listen(near => {
                if (!this.isOnline) return void near.destroy();
                const far = connect(port, '127.0.0.1');
                for (const [from, to] of [[near, far], [far, near]])
                    this.#sockets.push(from.on('error', () => to.destroy()).pipe(to));
            });
            return `MAP 127.0.0.1:${port} 127.0.0.1:${proxy.address().port}`;
        }));
        return `--host-resolver-rules=${rules.join(', ')}, MAP * ~NOTFOUND`;
    }

    cut() {
        this.isOnline = false;
        for (const socket of this.#sockets.splice(0)) socket.destroy();
    }
}

class User {
    constructor(page) {
        this.page = page;
    }

    async shows(text, isShown = true) {
        const all = "document.getElementById('app').textContent";
        await this.page.until(`${all}.includes(${quote(text)}) === ${isShown}`).catch(async error =>
            assert.fail(`${error.message}\n${await this.page.run(all)}`));
    }

    /** Clicks the button or link that begins with the label, beside that text. */
    click(label, beside = '') {
        return this.page.until(`![...document.querySelectorAll('button, a')].find(each =>
            each.textContent.startsWith(${quote(label)})
            && each.parentNode.textContent.includes(${quote(beside)})).click()`);
    }

    async type(text, over = '') {
        await this.page.until(`document.querySelector('input').value === ${quote(over)}`);
        await this.page.run("document.querySelector('input').select()");
        await this.page.type(text);
    }

    async write(text, over) {
        await this.type(text, over);
        await this.page.key('Enter');
        await this.shows(text);
    }

    async beginEdit(before) {
        await this.click('Edit', before);
        await this.page.until(
            `(window.editor = document.querySelector('input')).value === ${quote(before)}`);
    }

    async endEdit(before, after) {
        await this.write(after, before);
        await this.page.until('!editor.isConnected');
    }

    texts() {
        return this.page.run(
            "[...document.querySelectorAll('article span')].map(each => each.textContent)");
    }

    async shot(name) {
        const folder = process.env.WEFT_SHOTS;
        if (folder) await this.page.shot(join(folder, `${name}.png`));
    }
}

/** Ada begins an edit while her last message is on its way. Its answer must not end the edit. */
async function talk(backend, ada, bob) {
    await bob.shows('No messages yet.');
    await ada.write('Lunch at 12?');
    await bob.shows('ada Lunch at 12?');
    backend.kill('SIGSTOP');
    await ada.type('The door code is 4711');
    await ada.page.key('Enter');
    await ada.beginEdit('Lunch at 12?');
    backend.kill('SIGCONT');
    await bob.shows('4711');
    await bob.write('Fine, see you there.');
    await ada.shows('Fine, see you there.');
    await ada.endEdit('Lunch at 12?', 'Lunch at one?');
    await bob.shows('ada Lunch at one? (edited)');
    await bob.shows('°C');
    await bob.shows('#leads', false);
    await ada.click('#leads');
    await ada.click('Add bob');
    await ada.write('Welcome, Bob');
    await bob.shows('#leads 1');
    await ada.click('#general');
    await ada.shows('Lunch');
    await ada.type('One more thing');
    await bob.shows('ada is typing');
    await bob.shot('chat');
}

async function revoke(ada, bob) {
    for (const user of [ada, bob]) await user.click('#leads');
    await bob.shows('Welcome, Bob');
    await ada.click('Remove bob');
    await bob.shows('This channel is private.');
    await ada.write('Just between us');
    assert.deepEqual(await bob.texts(), []);
    await bob.shot('revoked');
    await ada.click('Add bob');
    await bob.shows('Just between us');
    for (const user of [ada, bob]) {
        await user.click('#general');
        await user.shows('4711');
    }
}

async function killNode(mesh, ada, bob) {
    const [, name] = (await bob.page.run('document.body.textContent')).match(/on node (.)/);
    const survivor = mesh.nodes.find(node => node.name !== name);
    await outlastColdStart();
    await mesh.nodes.find(node => node.name === name).end('SIGKILL');
    for (const user of [ada, bob]) await user.shows(`on node ${survivor.name}`);
    await survivor.says(/ member .*state=dead/);
    await bob.write('Still here');
    await ada.shows('bob Still here');
}

async function goOffline(network, ms, ada, bob) {
    const notes = Array.from({ length: 25 }, (_, i) => `Note ${i + 1}.`); // more than is retained
    network.cut();
    await bob.shows('Reconnecting');
    await bob.shot('offline');
    await sleep(ms);
    await ada.click('Delete', '4711');
    for (const note of notes) await ada.write(note);
    network.isOnline = true;
    await bob.shows(notes.at(-1));
    await bob.shows('4711', false);
    await bob.shot('returned');
    await until(async () => {
        await bob.page.run("document.querySelector('section > div > button')?.click()");
        return (await bob.texts())[0] === 'Lunch at one?';
    }, 'the oldest message comes from SQLite');
    await bob.shows('Load older', false);
    await ada.beginEdit('Lunch at one?');
    await ada.endEdit('Lunch at one?', 'Lunch was good');
    await bob.shows('ada Lunch was good (edited)');
    await bob.click('Delete', 'Fine, see you');
    for (const user of [ada, bob]) {
        await user.shows('Fine, see you', false);
        assert.deepEqual(await user.texts(), ['Lunch was good', 'Still here', ...notes]);
    }
}

/** Starts two nodes and the backend, and returns the backend and the site's port. */
async function startChat(mesh, script, ends) {
    const { folder } = mesh, free = await listen(), { port } = free.address();
    mkdirSync(join(folder, 'data'));
    for (const file of ['index.html', 'weftd.json'])
        copyFileSync(join(EXAMPLE, file), join(folder, file));
    writeFileSync(join(folder, 'data/app.js'), script);
    writeFileSync(join(folder, 'data/jwt.secret'), randomBytes(32).toString('hex'),
        { mode: 0o600 });
    process.chdir(folder);
    for (const name of ['a', 'b'])
        await mesh.start(name, '-c', 'weftd.json', '--set', `web.origins=http://127.0.0.1:${port}`,
            '--set', `topics.file=data/${name}`);
    await once(free.close(), 'close');
    const backend = spawn('/usr/bin/python3',
        ['-B', join(EXAMPLE, 'backend.py'), port, ...mesh.nodes.map(node => node.url)],
        { env: { ...process.env, PYTHONPATH: pathOf('../../../python') },
            stdio: ['ignore', 'pipe', 'inherit'] });
    ends.push(() => backend.kill('SIGKILL')); // which also ends a stopped process
    await until(() => backend.stdout.read(), 'the backend serves');
    return { backend, port };
}

export const tryChat = (mode, offlineMs) => withMesh(async mesh => {
    const script = bundle(installReact(`chat-${mode}`), join(EXAMPLE, 'app.tsx'), mode), ends = [];
    try {
        const { backend, port } = await startChat(mesh, script, ends), network = new Network();
        const route = await network.route(
            [port, ...mesh.nodes.map(({ url }) => new URL(url).port)]);
        const users = [];
        for (const [name, ...flags] of [['ada'], ['bob', route]]) {
            const page = await openBrowser(CHROMIUM, ...flags), user = new User(page);
            ends.push(() => page.close());
            users.push(user);
            await page.size(800, 420);
            await page.open(`http://127.0.0.1:${port}`);
            await user.shows('Please sign in');
            await user.shot('sign-in');
            await user.click(name);
        }
        await talk(backend, ...users);
        await killNode(mesh, ...users);
        await revoke(...users);
        await goOffline(network, offlineMs, ...users);
        await users[0].page.open(`http://127.0.0.1:${port}/?user=eve`);
        await users[0].shows('No messages yet.'); // the other team's #general
        const expected = /React DevTools|^WebSocket connection to|\/token|still no session/;
        for (const { page } of users)
            assert.deepEqual(page.logs.filter(line => !expected.test(line)), []);
    } finally {
        for (const end of ends) await end();
    }
});
