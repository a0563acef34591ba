// writes.mjs - the tests of _writes.mjs under Node.js.
import './_writes.mjs';
