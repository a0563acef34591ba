// writes_page.mjs - the tests of _writes.mjs in a page.
Object.defineProperty(process.versions, 'node', { value: '' }); // the client reads it on import
await import('./_writes.mjs');
