// rollout.js - the options `share` and `version` of a handler, with which a new version of a
// program is tried on a part of the requests.
import { mistake } from './errors.js';

const SHARE_WHOLE = 10000; // the wire counts hundredths of a percent

/** @param {unknown} share */
function readShare(share) {
    if (typeof share === 'number' && share >= 0 && share <= 1)
        return share > 0 ? Math.max(1, Math.round(share * SHARE_WHOLE)) : 0;
    const given = Number.parseFloat(String(share));
    const percent = given > 1 && given <= 100 ? given : 10;
    const shown = typeof share === 'string' ? `the string '${share}'` : String(share);
    throw mistake(`share is ${shown}, and must be a number from 0 to 1; for ${percent}%, write `
        + `${Number((percent / 100).toFixed(4))}`);
}

/** Returns the fields of REGISTER for these options. Throws if one is invalid; the codec checks the
 *  version. @param {import('./weft.js').HandleOptions} options @param {boolean} isDirect */
export function readRollout({ share, version }, isDirect) {
    if (version !== undefined && version !== null && typeof version !== 'string')
        throw mistake(`version is ${String(version).slice(0, 60)}, and must be a string`);
    const hasShare = share !== undefined && share !== null;
    if (isDirect && (hasShare || version))
        throw mistake('a direct handler has no share or version, because its callers choose it');
    return hasShare ? { has_share: true, share: readShare(share), version } : { version };
}
