// long_offline.mjs - examples/chat/ with a user who stays offline until the session has expired.
import test from 'node:test';
import { tryChat } from './_example.mjs';

test('a page returns after two minutes', () => tryChat('production', 120000));
