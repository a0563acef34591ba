// browser_tokens.mjs - a page whose user has tokens that soon end. It comes from another site, all
// by https. Its node is killed, and it misses no message.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, createPrivateKey, sign, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium', PAUSE_MS = 100;
const TOKEN_S = Number(process.env.WEFT_TOKEN_SECONDS ?? 5);
const TOKENS = Number(process.env.WEFT_TOKENS ?? 9);
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

/** Makes a certificate for this machine. Its key signs tokens, too. */
function makeCertificate(folder) {
    const [certificate, key] = ['live.pem', 'live.key'].map(name => join(folder, name));
    execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt',
        'ec_paramgen_curve:P-256', '-nodes', '-days', '9', '-subj', '/CN=localhost', '-addext',
        'subjectAltName=IP:127.0.0.1', '-out', certificate, '-keyout', key], { stdio: 'ignore' });
    const { publicKey } = new X509Certificate(readFileSync(certificate));
    const jwtKeys = join(folder, 'jwt.pem');
    writeFileSync(jwtKeys, publicKey.export({ type: 'spki', format: 'pem' }));
    const hash = createHash('sha256').update(publicKey.export({ type: 'spki', format: 'der' }));
    return { certificate, key, jwtKeys, pin: hash.digest('base64') };
}

/** Makes a token as login services do. */
function makeToken(key, claims) {
    const part = value => Buffer.from(JSON.stringify(value)).toString('base64url');
    const text = `${part({ alg: 'ES256', typ: 'JWT' })}.${part(claims)}`;
    const signature = sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' });
    return `${text}.${signature.toString('base64url')}`;
}

/** Words for nodes that take tokens, and a feed with a password. */
function configure(folder, { certificate, key, jwtKeys }, origin) {
    const config = join(folder, 'weftd.json'), users = join(folder, 'users');
    writeFileSync(users, execFileSync(join(process.env.WEFT_BIN, 'weftctl'),
        ['passwd', 'feed', '--role', 'staff'], { input: 'tea\n' }), { mode: 0o600 });
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['users', 'jwt'], users_file: users, grace: '10s' },
        jwt: { keys: jwtKeys, audience: 'live', default_roles: 'customer' },
        permissions: { staff: ['*'], customer: ['read_topic'] },
        web: { origins: [origin], certificate, certificate_key: key },
    }));
    return ['--config', config];
}

test('short tokens and a lost node cost a page no message', () => withMesh(async mesh => {
    const pair = makeCertificate(mesh.folder), tls = {
        cert: readFileSync(pair.certificate), key: readFileSync(pair.key),
    };
    const signer = createPrivateKey(tls.key);
    let tokens = 0;
    const site = await openSite({
        tls, answers: {
            '/token': () => {
                const now = Math.floor(Date.now() / 1000);
                tokens++;
                return makeToken(signer, { sub: 'ada', aud: 'live', iat: now, exp: now + TOKEN_S });
            },
        },
    });
    const words = configure(mesh.folder, pair, site.origin);
    const a = await mesh.start('a', ...words), b = await mesh.start('b', ...words);
    const feed = await mesh.connect(b, { principal: 'feed', credentials: 'tea' });
    await feed.keep('news', { last: 1000 });
    const page = await openBrowser(CHROMIUM, `--ignore-certificate-errors-spki-list=${pair.pin}`);
    try {
        await page.open(site.origin);
        await page.until("document.title === 'site'");
        const urls = [a, b].map(({ url }) => url.replace('ws:', 'wss:'));
        const first = await page.run(`(async () => {
            const { connect } = await import('/weft.js');
            globalThis.seen = { values: [], missed: 0, states: [] };
            globalThis.weft = await connect(${JSON.stringify(urls)}, {
                inOrder: true, credentials: async () => (await fetch('/token')).text(),
            });
            weft.on('state', ({ state }) => seen.states.push(state));
            await weft.subscribe('news', (value, { missed = 0 }) => {
                if (missed) seen.missed += missed;
                else seen.values.push(value);
            }, { last: 0 });
            return weft.id;
        })()`);
        const sent = [], doubtful = new Set(), end = Date.now() + TOKENS * TOKEN_S * 1000;
        let isKilled = false;
        for (let i = 1; Date.now() < end || tokens < TOKENS; i++) {
            if (!isKilled && tokens > TOKENS / 2) {
                isKilled = true;
                a.end('SIGKILL');
            }
            await feed.publish('news', i).then(() => sent.push(i), () => doubtful.add(i));
            await new Promise(resolve => setTimeout(resolve, PAUSE_MS));
        }
        await page.until(`seen.values.at(-1) >= ${sent.at(-1)}`);
        const { values, missed, states } = await page.run('seen');
        assert.deepEqual(values.filter(value => !doubtful.has(value)), sent);
        assert.deepEqual([new Set(values).size, missed], [values.length, 0]);
        assert.deepEqual(states, ['disconnected', 'open'], 'one connection was lost');
        assert.deepEqual(await page.run('[weft.id, weft.node]'), [first, 'b']);
        await until(() => tokens >= TOKENS, 'all tokens');
    } finally {
        await page.close();
        site.close();
    }
}));
