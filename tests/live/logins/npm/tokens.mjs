// tokens.mjs - prints what a login service with the library jose has: its public keys as a JWK Set,
// a secret, and tokens by name.
import { randomBytes } from 'node:crypto';
import { exportJWK, exportSPKI, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';

const claims = token => token.setSubject('ada').setAudience('live').setIssuedAt()
    .setExpirationTime('10m');
const sign = (header, key) => claims(new SignJWT({})).setProtectedHeader(header).sign(key);
const keys = [], good = {}, forged = { none: claims(new UnsecuredJWT({})).encode() };
for (const alg of ['RS256', 'ES256', 'EdDSA']) {
    const { publicKey, privateKey } = await generateKeyPair(alg);
    const other = (await generateKeyPair(alg)).privateKey;
    keys.push({ ...await exportJWK(publicKey), kid: alg, alg, use: 'sig' });
    good[alg] = await sign({ alg, kid: alg }, privateKey);
    good[`${alg} without kid`] = await sign({ alg }, privateKey);
    forged[`${alg} with an unknown kid`] = await sign({ alg, kid: 'other' }, privateKey);
    forged[`${alg} by another key`] = await sign({ alg, kid: alg }, other);
    forged[`HS256 by the public key of ${alg}`] =
        await sign({ alg: 'HS256', kid: alg }, Buffer.from(await exportSPKI(publicKey)));
}
const secret = randomBytes(24).toString('hex');
const bySecret = await sign({ alg: 'HS256' }, Buffer.from(secret));
console.log(JSON.stringify({ keys: { keys }, good, forged, secret, bySecret }));
