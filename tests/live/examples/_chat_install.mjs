// _chat_install.mjs - installs the packages of the chat example's tests, which have no network.
import { installReact } from '../helpers/_react.mjs';

for (const mode of ['development', 'production']) installReact(`chat-${mode}`);
