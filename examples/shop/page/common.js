// common.js - what all pages of the shop share: who the user is, the session, and some helpers.
import { connect } from '/client/weft.js';

export const find = selector => document.querySelector(selector);

/** Makes an element. Texts stay texts, whatever users write into them. */
export function make(tag, properties = {}, ...content) {
    const element = Object.assign(document.createElement(tag), properties);
    element.append(...content);
    return element;
}

export const euros = cents =>
    (cents / 100).toLocaleString('en', { style: 'currency', currency: 'EUR' });
export const clock = ms => new Date(ms).toLocaleTimeString('en-GB', { timeStyle: 'short' });

/** The user, the shop and the nodes. The cookie identifies the user to both site and nodes. */
export const me = await (await fetch('/me')).json(), { shop } = me;
export const nameOf = product => shop.products[product]?.name ?? product;
document.title = shop.name;
document.documentElement.dataset.shop = shop.id;

/** The top of each page: its name, the node, and who is logged in. */
const line = make('span', { id: 'connection', role: 'status' }, 'connecting …');
find('header').append(
    make('a', { className: 'brand', href: location.pathname }, document.title), line,
    make('form', { id: 'logout', method: 'post', action: '/logout', hidden: !me.name },
        make('span', { id: 'user' }, me.name ?? ''), ' ', make('button', {}, 'Log out')));

const options = { wait: true, retry: true };

/** The session. If its node is lost, it goes on at another one, with all that the page has asked
 *  for. So no other file here says what happens then. */
export const weft = await connect(Object.values(me.nodes), options).catch(error => {
    line.textContent = error.message;
    throw error;
});

function showConnection({ state, error }) {
    line.textContent = state === 'open' ? `live from node ${weft.node}`
        : error ? `${error.message}. Please load this page again.` : 'looking for another node …';
    line.classList.toggle('lost', state !== 'open');
}
weft.on('state', showConnection);
showConnection(weft);

/** Shows all topics that match, each time that some have changed: at most once a frame. */
export async function showAll(selector, show) {
    const values = new Map();
    let frame;
    await weft.subscribe(selector, (value, { path }) => {
        if (value === undefined) values.delete(path);
        else values.set(path, value);
        cancelAnimationFrame(frame);
        frame = requestAnimationFrame(() => show([...values]));
    });
}

/** A note from the shop for everybody: notice.py sets it. */
await weft.subscribe(`${shop.id}/notice`, (text = '') => {
    find('#notice').textContent = text;
});

/** Shows for some seconds why something did not work. */
export function fail(error) {
    const problem = make('p', { className: 'problem', role: 'alert' }, error.message);
    find('#notice').after(problem);
    setTimeout(() => problem.remove(), 8000);
}
