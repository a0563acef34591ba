// staff.js - behind the counter: couriers, all orders, the customers' questions, and the club.
import { openChat } from './chat.js';
import { clock, euros, fail, find, make, me, nameOf, shop, showAll, weft } from './common.js';

if (me.role !== 'staff') location = '/';

// ---- couriers: what their trackers publish over MQTT, the retained status first ----

const couriers = {};
await weft.subscribe(`${shop.id}/couriers/+/+`, (value, { path, missed }) => {
    const [, , name, field] = path.split('/');
    if (!missed) couriers[name] = { ...couriers[name], [field]: value };
    find('#couriers').replaceChildren(...Object.entries(couriers).map(([who, { status, km }]) =>
        make('li', { className: status === 'online' ? 'online' : '' }, make('b', {}, who),
            ` ${status}`, km === undefined ? '' : `, ${km} km today`)));
}, { emitted: true });

// ---- the club: club.py changes a member's grant ----

find('#club h2').textContent = shop.club;
openChat(find('#club .chat'), `${shop.id}/channels/club/chat`);
await showAll(`${shop.id}/members/+`, members => {
    find('#members').replaceChildren(...members.sort().map(([path, isMember]) => {
        const name = path.split('/')[2];
        const onclick = () => weft.request(`${shop.id}/club`, { name, isMember: !isMember },
            { idempotent: true, wait: '10s' }).catch(fail);
        return make('button', { onclick }, `${isMember ? 'Remove' : 'Invite'} ${name}`);
    }));
});

// ---- orders: the newest first ----

await showAll(`${shop.id}/orders/+/+`, orders => {
    orders.sort(([, a], [, b]) => b.time - a.time);
    const sum = orders.reduce((cents, [, { price }]) => cents + price, 0);
    find('#sum').textContent = `${orders.length}, together ${euros(sum)}`;
    find('#orders').replaceChildren(...orders.slice(0, 20).map(([path, order]) => {
        const { time, product, price, state, courier } = order;
        const cells = [clock(time), path.split('/')[2], nameOf(product), euros(price),
            courier ? `${state}, ${courier}` : state];
        return make('tr', {}, ...cells.map(text => make('td', {}, text)));
    }));
});

// ---- questions: the last message of each customer; a click opens the chat ----

const questions = new Map();
let leave = () => {}, opened;
function open(path) {
    leave();
    leave = openChat(find('#support'), path);
    opened = path;
    showQuestions();
}
function showQuestions() {
    const newest = [...questions].reverse();
    find('#customers').replaceChildren(...newest.map(([path, { value, principal }]) => {
        const customer = path.split('/')[2], isOpen = path === opened;
        const button = make('button', { ariaPressed: isOpen }, make('b', {}, customer),
            make('span', {}, value));
        button.addEventListener('click', () => open(path));
        return make('li', { className: principal === customer && !isOpen ? 'new' : '' }, button);
    }));
}
await weft.subscribe(`${shop.id}/support/+`, (value, update) => {
    const { path, amends, number } = update, last = questions.get(path);
    if (amends && amends.toJSON() === last?.version.toJSON()) last.value = '(erased)';
    if (number && !amends) {
        questions.delete(path); // the newest comes last, and is shown first
        questions.set(path, update);
    }
    showQuestions();
}, { last: 10, amendments: true });
