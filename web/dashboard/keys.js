// keys.js - the page by keyboard. Links and buttons work as everywhere. Single keys are quicker.
// People whose software sends keys that they did not mean can switch them off.
import { to } from './address.js';
import { field, get } from './dom.js';

const OFF = 'weft.keys.off';

/** Moves the focus to the next row. @param {Element | null} from @param {boolean} isDown */
function move(from, isDown) {
    const view = document.querySelector('main > :not([hidden])');
    const rows = [...view?.querySelectorAll('tbody tr:has(a)') ?? []];
    const at = rows.findIndex(row => row.contains(from));
    const isField = from instanceof HTMLInputElement;
    if (at < 0 && !(isField && isDown)) return false;
    const next = rows[at < 0 ? 0 : at + (isDown ? 1 : -1)];
    next?.querySelector('a')?.focus();
    return true;
}

export function listenToKeys() {
    const areOn = field('keys-on');
    const go = (/** @type {string} */ view) => () => {
        location.hash = to(view);
    };
    /** @type {Record<string, () => void>} */
    const actions = {
        '/': () => {
            /** @type {HTMLElement | null} */
            const here = document.querySelector('main > :not([hidden]) [role=search] input');
            if (here) return here.focus();
            addEventListener('hashchange', () => get('find').focus(), { once: true });
            location.hash = to('sessions');
        },
        o: go('overview'), s: go('sessions'), t: go('topics'), e: go('emit'), r: go('rooms'),
        '?': () => get('keys-open').click(),
    };
    areOn.checked = localStorage.getItem(OFF) === null;
    areOn.addEventListener('change', () => {
        if (areOn.checked) localStorage.removeItem(OFF);
        else localStorage.setItem(OFF, '1');
    });
    get('skip').addEventListener('click', event => {
        event.preventDefault(); // the address names the view
        document.querySelector('main > :not([hidden])')?.querySelector('h2')?.focus();
    });
    get('keys-open').addEventListener('click', () =>
        /** @type {HTMLDialogElement} */ (get('keys')).showModal());
    document.addEventListener('keydown', event => {
        if (event.ctrlKey || event.metaKey || event.altKey) return;
        if (document.querySelector('dialog[open]')) return;
        const at = /** @type {HTMLElement | null} */ (document.activeElement);
        const isTyping = at?.matches('input, textarea, select') ?? false;
        const isDown = event.key === 'ArrowDown';
        if (event.key === 'Escape' && isTyping) {
            at?.blur();
        } else if (isDown || event.key === 'ArrowUp') {
            if (!move(at, isDown)) return;
        } else if (!isTyping && areOn.checked && actions[event.key]) {
            actions[event.key]();
        } else {
            return;
        }
        event.preventDefault();
    });
}
