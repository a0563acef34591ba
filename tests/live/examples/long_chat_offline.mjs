// long_chat_offline.mjs - examples/chat/ with a user who stays offline until the session expires.
import test from 'node:test';
import { sized } from '../helpers/_mesh.mjs';
import { tryChat } from './_chat.mjs';

const OFFLINE_MS = sized(70000, 120000); // sessions.reconnect is one minute

test('a page returns after its session has expired', () => tryChat('production', OFFLINE_MS));
