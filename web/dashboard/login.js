// login.js - opens the page's session, and asks for a name and a password when a node wants them.
//
// The password stays in memory. To survive a reload, it is put into the tab's sessionStorage as the
// page unloads, and the next page takes it out again. Other tabs therefore never get it, and
// scripts cannot find it in storage while the dashboard is open.
import { connect } from '../client/weft.js';
import { get, say } from './dom.js';

const REFUSED = new Set(['ACCESS_DENIED', 'DENIED']);
// Nodes do not log the denial of this first attempt without credentials. They ignore an offered
// property with a $ otherwise, so the mark does not stay on a session.
const PROBE = { properties: { $Environment: 'dashboard' } };
const HANDOVER = 'weft.login';
const HANDOVER_MS = 60000; // a slow reload; a tab that is reopened later asks again

/**
 * @typedef {import('../client/weft.js').Client} Client
 * @typedef {{ principal?: string, credentials?: string }} Who
 */

/** Returns the login that the previous page left, and removes it. @returns {Who | undefined} */
function takeOver() {
    try {
        const { who, until } = JSON.parse(sessionStorage.getItem(HANDOVER) ?? '{}');
        sessionStorage.removeItem(HANDOVER);
        return Date.now() < until ? who : undefined;
    } catch { // the browser blocks storage
        return undefined;
    }
}

/** The login for the next page. */
let kept = takeOver();
addEventListener('pagehide', () => {
    if (kept)
        sessionStorage.setItem(HANDOVER,
            JSON.stringify({ who: kept, until: Date.now() + HANDOVER_MS }));
});
addEventListener('pageshow', takeOver); // the browser kept this page, with its memory

/** Opens a session that may look at the mesh.
 *  @param {Who} [who] @returns {Promise<Client>} */
async function open(who) {
    const weft = await connect(new URL('weft', document.baseURI).href, who ?? PROBE);
    try {
        await weft.control.members();
        return weft;
    } catch (error) {
        weft.close();
        throw error;
    }
}

/** Shows the form, and resolves when it is sent. @param {string} why */
async function ask(why) {
    const dialog = /** @type {HTMLDialogElement} */ (get('login'));
    const name = /** @type {HTMLInputElement} */ (get('login-name'));
    const password = /** @type {HTMLInputElement} */ (get('login-password'));
    const send = /** @type {HTMLButtonElement} */ (get('login-send'));
    say(get('login-wrong'), why);
    send.disabled = false;
    if (!dialog.open) dialog.showModal();
    const stay = () => dialog.showModal(); // Escape closes it, and the page would stay empty
    dialog.addEventListener('close', stay);
    await new Promise(resolve => get('login-form').addEventListener('submit', event => {
        event.preventDefault();
        resolve(undefined);
    }, { once: true }));
    dialog.removeEventListener('close', stay);
    send.disabled = true; // until there is an answer: Enter would leave the page
    const who = { principal: name.value, credentials: password.value };
    password.value = '';
    return who;
}

/** @param {Client} weft */
function showUser(weft) {
    say(get('who'), weft.principal);
    get('logout').hidden = !kept; // a cookie belongs to the site that set it
    get('logout').addEventListener('click', async () => {
        kept = undefined;
        await weft.close();
        location.reload();
    });
}

/** Opens a session with the previous page's login, or without one, or asks who it is. */
export async function login() {
    for (let who = kept; ;) {
        try {
            const weft = await open(who);
            kept = who;
            /** @type {HTMLDialogElement} */ (get('login')).close();
            showUser(weft);
            return weft;
        } catch (error) {
            const { code, message } = /** @type {import('../client/weft.js').WeftError} */ (error);
            if (!REFUSED.has(code)) throw error;
            kept = undefined;
            who = await ask(who ? message : '');
        }
    }
}
