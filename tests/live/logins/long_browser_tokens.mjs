// long_browser_tokens.mjs - browser_tokens.mjs with tokens that last longer than auth.grace: five
// of 12 s, or at full size nine of 20 s.
import { sized } from '../helpers/_mesh.mjs';

process.env.WEFT_TOKEN_SECONDS = sized('12', '20');
process.env.WEFT_TOKENS = sized('5', '9');
await import('./browser_tokens.mjs');
