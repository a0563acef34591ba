// long_browser_tokens.mjs - browser_tokens.mjs with tokens of 20 s, for three minutes.
process.env.WEFT_TOKEN_SECONDS = '20';
await import('./browser_tokens.mjs');
