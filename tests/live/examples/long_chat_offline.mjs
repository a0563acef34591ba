// long_chat_offline.mjs - examples/chat/ with a user who stays offline until the session expires.
import test from 'node:test';
import { tryChat } from './_chat.mjs';

test('a page returns after two minutes', () => tryChat('production', 120000));
