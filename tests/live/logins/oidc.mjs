// oidc.mjs - a page in Chromium logs in at a real OpenID Connect provider, and keeps working
// through key rotation and an outage. oidc/ has the provider.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { fileURLToPath, pathToFileURL, URLSearchParams } from 'node:url';
import { openBrowser } from '../helpers/_browser.mjs';
import { skip, until, withMesh } from '../helpers/_mesh.mjs';
import { openSite } from '../helpers/_site.mjs';

const CHROMIUM = '/usr/bin/chromium', FOLDER = join(process.env.WEFT_BIN, '..', 'oidc');
if (!existsSync(CHROMIUM)) skip('chromium is not installed');

const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url));
execFileSync('python3', ['-B', '-c',
    'import npm, pathlib, sys; sys.exit(npm.install(*map(pathlib.Path, sys.argv[1:])))',
    pathOf('oidc'), FOLDER], { cwd: pathOf('../../lint'), stdio: 'inherit' });
const { makeKey, openProvider } = await import(pathToFileURL(join(FOLDER, 'provider.mjs')));

function configure(folder, discovery, origin) {
    const config = join(folder, 'weftd.json');
    writeFileSync(config, JSON.stringify({
        auth: { chain: ['jwt', 'anonymous'], anonymous_roles: 'feed' },
        jwt: {
            jwks_url: discovery.jwks_uri, issuer: discovery.issuer, audience: 'live',
            require: ['client_id=page', 'scope=live'], claims: ['team'], default_roles: 'member',
        },
        permissions: { feed: ['update', 'modify'], member: ['read:teams/*{claim.team}/**'] },
        web: { origins: [origin], api: true },
    }));
    return ['--config', config];
}

/** Runs the authorization code flow with PKCE. The page then has `tokens` and `refresh()`. */
async function logIn(page, discovery, origin) {
    const verifier = randomBytes(32).toString('base64url');
    await page.open(`${discovery.authorization_endpoint}?${new URLSearchParams({
        client_id: 'page', response_type: 'code', response_mode: 'fragment', scope: 'openid live',
        redirect_uri: `${origin}/`, code_challenge_method: 'S256',
        code_challenge: createHash('sha256').update(verifier).digest('base64url'),
    })}`);
    await page.until("document.title === 'login' && document.forms[0]?.user !== undefined");
    await page.run(`document.forms[0].user.value = 'ada';
        setTimeout(() => document.forms[0].submit())`);
    await page.until("document.title === 'site'");
    await page.run(`(async () => {
        const post = async fields => (await fetch('${discovery.token_endpoint}', {
            method: 'POST', body: new URLSearchParams({ client_id: 'page', ...fields }),
        })).json();
        globalThis.tokens = await post({
            grant_type: 'authorization_code', code_verifier: '${verifier}',
            code: new URLSearchParams(location.hash.slice(1)).get('code'),
            redirect_uri: '${origin}/',
        });
        globalThis.refresh = async () => (await post(
            { grant_type: 'refresh_token', refresh_token: tokens.refresh_token })).access_token;
    })()`);
}

/** Connects the page as `name`, and collects the values that it receives in `seen[name]`. */
function subscribe(page, name, node, credentials) {
    return page.run(`(async () => {
        const { connect } = await import('/weft.js');
        (globalThis.seen ??= {}).${name} = [];
        globalThis.${name} = await connect('${node.url}', { credentials: ${credentials} });
        await ${name}.subscribe('teams/+/news', value => seen.${name}.push(value));
    })()`);
}

async function statusAt(node, token) {
    const response = await fetch(`${node.page}api/fetch?selector=teams/acme/news`,
        { headers: { authorization: `Bearer ${token}` } });
    await response.text();
    return response.status;
}

const kidOf = token => JSON.parse(Buffer.from(token.split('.')[0], 'base64url')).kid;

test('a page survives key rotation and an outage of its provider', () => withMesh(async mesh => {
    const [first, second] = ['first', 'second'].map(makeKey), site = await openSite();
    const provider = await openProvider(site.origin, [first]);
    const discovery =
        await (await fetch(`${provider.issuer}/.well-known/openid-configuration`)).json();
    const words = configure(mesh.folder, discovery, site.origin);
    const a = await mesh.start('a', ...words), feed = await mesh.connect(a);
    const page = await openBrowser(CHROMIUM);
    const delivers = async (value, ...names) => {
        await feed.set('teams/beta/news', 'of another team');
        await feed.set('teams/acme/news', value);
        for (const name of names) await page.until(`seen.${name}.includes('${value}')`);
    };
    try {
        await logIn(page, discovery, site.origin);
        await a.says(/ jwks-keys .* keys=1 /);
        await subscribe(page, 'early', a, 'refresh');
        await delivers('logged in', 'early');
        const tokens = await page.run('tokens'), session = await page.run('early.id');
        assert.equal(await statusAt(a, tokens.id_token), 401, 'an ID token is no access token');

        provider.useKeys([second, first]);
        const token = await page.run('refresh()');
        assert.deepEqual([tokens.access_token, token].map(kidOf), ['first', 'second']);
        await until(async () => await statusAt(a, token) === 200, 'the new key is fetched');
        await subscribe(page, 'rotated', a, 'refresh');
        await delivers('rotated', 'early', 'rotated');
        assert.equal(await page.run('early.id'), session, 'a session stays while its key does');

        provider.useKeys([second]);
        a.signal('SIGHUP'); // instead of waiting ten minutes
        await page.until(`early.id && early.id !== ${JSON.stringify(session)}`);
        await delivers('withdrawn', 'early', 'rotated');
        assert.notEqual(await statusAt(a, tokens.access_token), 200);

        provider.isDown = true;
        a.signal('SIGHUP');
        await a.says(/ jwks-failed .* keys=1 /);
        await subscribe(page, 'cached', a, `'${token}'`);
        const b = await mesh.start('b', ...words);
        assert.equal(await statusAt(b, token), 503, 'a node without keys is not ready for tokens');
        await delivers('outage', 'early', 'rotated', 'cached');

        provider.isDown = false;
        await until(async () => await statusAt(b, token) === 200, 'b has the keys');
        await subscribe(page, 'late', b, 'refresh');
        await delivers('recovered', 'early', 'late');
        assert.ok(!JSON.stringify(await page.run('seen')).includes('another team'));
    } finally {
        await page.close();
        provider.close();
        site.close();
    }
}));
