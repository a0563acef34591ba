// courier.js - the courier's phone: what there is to deliver, with one button for each order.
//
// A phone on the road loses its connection all the time. The session waits for it, and goes on.
import { clock, fail, find, make, me, nameOf, shop, showAll, weft } from './common.js';

/** Shows an order with the button for its next state. */
function makeRow([path, { product, time, courier }]) {
    const [, , customer, number] = path.split('/'), isMine = courier === me.name;
    const button = make('button', { className: 'main' }, isMine ? 'Delivered' : 'Take it');
    button.addEventListener('click', () => {
        button.disabled = true;
        const step = { order: `${customer}/${number}`, state: isMine ? 'delivered' : 'on the way' };
        weft.request(`${shop.id}/deliver`, step, { idempotent: true, wait: '10s' }).catch(error => {
            button.disabled = false;
            fail(error);
        });
    });
    return make('li', { className: isMine ? 'mine' : '' }, make('b', {}, customer),
        make('span', {}, `${nameOf(product)}, 100 g`),
        make('small', {}, `ordered ${clock(time)}`), button);
}

/** Shows what this courier has taken, then what nobody has, the oldest first. */
function showOrders(orders) {
    const open = orders.filter(([, { state, courier }]) =>
        state !== 'delivered' && (!courier || courier === me.name));
    open.sort(([, a], [, b]) => !a.courier - !b.courier || a.time - b.time);
    find('#orders').replaceChildren(...open.map(makeRow));
    find('#none').hidden = open.length > 0;
}

if (me.role !== 'courier') location = '/';
await showAll(`${shop.id}/orders/+/+`, showOrders);
