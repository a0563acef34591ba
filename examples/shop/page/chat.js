// chat.js - a conversation: who is there, what was said, and what is said now.
import { clock, fail, make, me, weft } from './common.js';

/** Shows a conversation in an element. Returns a function that leaves it. */
export function openChat(box, path) {
    const controller = new AbortController(), { signal } = controller;
    const here = make('p', { className: 'here' });
    const said = make('ol', { className: 'said', role: 'log' });
    const text = make('input',
        { placeholder: 'Write a message', ariaLabel: 'Message', maxLength: 500 });
    const form = make('form', {}, text, make('button', {}, 'Send'));
    box.replaceChildren(here, said, form);

    form.addEventListener('submit', event => {
        event.preventDefault();
        if (text.value.trim()) weft.publish(path, text.value).catch(fail);
        form.reset();
    });

    // First the last 50 messages, then each new one. None is missed, also if the node is lost.
    const rows = new Map(); // by version
    weft.subscribe(path, (value, { version, amends, isErased, gone, missed, principal, time }) => {
        if (isErased) return rows.get(amends.toJSON())?.remove();
        if (amends) return rows.get(amends.toJSON())?.lastChild.replaceWith(value);
        if (gone) return said.replaceChildren();
        if (missed) return said.append(make('li', {}, `${missed} messages are not kept any more`));
        const isOwn = principal === me.name;
        const about = make('small', {}, `${isOwn ? 'you' : principal}, ${clock(time)}`);
        const row = make('li', { className: isOwn ? 'own' : '' }, about, value);
        if (me.role === 'staff') // the nodes would refuse anybody else
            about.append(make('button', { onclick: () => weft.erase(path, version).catch(fail) },
                'Erase'));
        rows.set(version.toJSON(), row);
        said.append(row);
        said.scrollTop = said.scrollHeight;
    }, { last: 50, amendments: true, signal }).catch(fail);

    const room = weft.room(path), others = new Set();
    room.enter().catch(fail);
    // A page that is reloaded is back within 5 s: nobody is told that it was away.
    room.watch(({ event, users }) => {
        if (event === 'list') others.clear();
        for (const { principal } of users) {
            if (event === 'left') others.delete(principal);
            else if (principal !== me.name) others.add(principal);
        }
        here.textContent = others.size > 0 ? `Here now: ${[...others].join(', ')}`
            : 'Nobody else is here now. Your message waits for them.';
        here.classList.toggle('live', others.size > 0);
    }, { settle: '5s', signal }).catch(fail);

    return () => {
        controller.abort();
        room.leave();
        box.replaceChildren();
    };
}
