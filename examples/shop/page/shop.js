// shop.js - the customer's page: live prices, buying, own orders, the support and the club.
import { openChat } from './chat.js';
import { clock, euros, fail, find, make, me, nameOf, shop, showAll, weft } from './common.js';

const prices = new Map(), STATES = ['ordered', 'on the way', 'delivered'], BUY = 'Buy 100 g';

/** Buys a product at the price that the page shows, or lower. */
async function buy(product, button) {
    if (!me.name) return find('#login input').focus();
    button.disabled = true;
    // The number makes it safe to ask again: if a node is lost before it answers, nobody knows
    // whether it has ordered. A second order with this number is the same order.
    const wish = { number: crypto.randomUUID().slice(0, 8), product, price: prices.get(product) };
    try {
        await weft.request(`${shop.id}/buy`, wish, { idempotent: true, wait: '10s' });
        button.textContent = 'Ordered';
        setTimeout(() => { button.textContent = BUY; }, 2000);
    } catch (error) {
        fail(error);
    }
    button.disabled = false;
}

find('h1').textContent = shop.slogan;
for (const [product, { name, about, colour }] of Object.entries(shop.products)) {
    const button = make('button', { className: 'main', disabled: true }, BUY);
    button.addEventListener('click', () => buy(product, button));
    const cup = make('i', { className: 'cup' });
    cup.style.setProperty('--drink', colour);
    find('#products').append(make('article', { id: product }, cup, make('h2', {}, name),
        make('p', {}, about), make('output', { className: 'price' }), button));
}

await weft.subscribe(`${shop.id}/prices/+`, (price, { path }) => {
    const product = path.split('/')[2], card = document.getElementById(product);
    if (!card || price === undefined) return;
    const before = prices.get(product) ?? price, shown = card.querySelector('.price');
    prices.set(product, price);
    shown.textContent = euros(price);
    shown.className = price > before ? 'price up' : 'price';
    card.querySelector('button').disabled = false;
});

/** Shows the orders, the newest first, and how far each one is. */
function showOrders(orders) {
    orders.sort(([, a], [, b]) => b.time - a.time);
    find('#orders').replaceChildren(...orders.map(([, order]) => {
        const { product, price, time, state, courier } = order;
        const done = STATES.indexOf(state), way = courier ? `with ${courier}` : 'on the way';
        const steps = ['ordered', way, 'delivered'].map((text, at) =>
            make('li', { className: at <= done ? 'done' : '' }, text));
        return make('li', {}, make('b', {}, nameOf(product)), ` ${euros(price)} `,
            make('small', {}, clock(time)), make('ol', { className: 'steps' }, ...steps));
    }));
}

if (me.role === 'customer') {
    find('#mine').hidden = find('#talk').hidden = false;
    openChat(find('#support'), `${shop.id}/support/${me.name}`);
    await showAll(`${shop.id}/orders/${me.name}/+`, showOrders);
    // Only members can read a channel's title: it arrives with the grant, and is gone with it.
    let leave = () => {};
    await weft.subscribe(`${shop.id}/channels/+/title`, (title, { path }) => {
        leave();
        find('#club h2').textContent = title ?? '';
        find('#club').hidden = !title;
        leave = title ? openChat(find('#club div'), path.replace(/title$/, 'chat')) : () => {};
    });
} else {
    find('#login').hidden = !!me.name;
    find('#wrong').hidden = location.search !== '?wrong';
}
