// provider.mjs - an OpenID Connect provider on loopback, built on the npm package oidc-provider. It
// has one public client, `page`, and issues JWT access tokens for the audience `live`.
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

const RESOURCE = 'urn:weft:live', HOUR_S = 3600, COOKIE_KEY = randomBytes(32).toString('hex');

export function makeKey(kid) {
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    return { ...privateKey.export({ format: 'jwk' }), kid };
}

const records = new Map();

/** Stores one kind of record for all instances, so that logins survive a change of keys. */
const adapter = kind => ({
    upsert: async (id, record) => void records.set(`${kind}:${id}`, record),
    find: async id => records.get(`${kind}:${id}`),
    findByUid: async uid =>
        [...records.values()].find(record => record.kind === kind && record.uid === uid),
    consume: async id => void (records.get(`${kind}:${id}`).consumed = Date.now() / 1000),
    destroy: async id => void records.delete(`${kind}:${id}`),
});

const configuration = (site, keys) => ({
    adapter,
    jwks: { keys },
    cookies: { keys: [COOKIE_KEY] },
    clients: [{
        client_id: 'page', token_endpoint_auth_method: 'none', redirect_uris: [`${site}/`],
        grant_types: ['authorization_code', 'refresh_token'],
    }],
    clientBasedCORS: (_, origin) => origin === site,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
    extraTokenClaims: () => ({ team: 'acme' }),
    issueRefreshToken: () => true,
    rotateRefreshToken: false,
    ttl: Object.fromEntries(['AccessToken', 'AuthorizationCode', 'Grant', 'IdToken', 'Interaction',
        'RefreshToken', 'Session'].map(name => [name, HOUR_S])),
    features: {
        devInteractions: { enabled: false },
        resourceIndicators: {
            defaultResource: () => RESOURCE,
            useGrantedResource: () => true,
            getResourceServerInfo: () =>
                ({ scope: 'live', audience: 'live', accessTokenFormat: 'jwt' }),
        },
    },
});

/** Shows a login form, and logs in whoever submits it. */
async function interact(provider, request, response) {
    const accountId = new URL(request.url, provider.issuer).searchParams.get('user');
    if (!accountId) {
        response.setHeader('Content-Type', 'text/html');
        return response.end('<!doctype html><title>login</title><form><input name=user></form>');
    }
    const grant = new provider.Grant({ accountId, clientId: 'page' });
    grant.addOIDCScope('openid');
    grant.addResourceScope(RESOURCE, 'live');
    return provider.interactionFinished(request, response,
        { login: { accountId }, consent: { grantId: await grant.save() } });
}

/** Starts the provider for pages of a site. The first key signs. */
export async function openProvider(site, keys) {
    let provider, callback;
    const server = createServer((request, response) => {
        if (self.isDown) request.socket.destroy();
        else if (request.url.startsWith('/interaction/')) interact(provider, request, response);
        else callback(request, response);
    });
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
    server.unref();
    const self = {
        issuer: `http://127.0.0.1:${server.address().port}`,
        isDown: false,
        /** Keys are fixed per instance, but all instances share the logins in memory. */
        useKeys(next) {
            provider = new Provider(self.issuer, configuration(site, next));
            callback = provider.callback();
        },
        close() {
            server.close();
            server.closeAllConnections();
        },
    };
    self.useKeys(keys);
    return self;
}
