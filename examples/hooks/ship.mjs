// ship.mjs - tells a customer that the order has left:  WEFT_KEY=.. node ship.mjs ada 7
// The key is that of a user who may publish: see docs/guides/http-api.md. The page of ada,
// and her phone, subscribe to orders/ada.
const [customer, order] = process.argv.slice(2);
const answer = await fetch(`${process.env.WEFT ?? 'http://127.0.0.1:8310'}/api/publish`, {
    method: 'POST',
    headers: {
        Authorization: `Bearer ${process.env.WEFT_KEY}`,
        'Idempotency-Key': `shipped ${order}`, // it is safe to call this again
    },
    body: JSON.stringify({ path: `orders/${customer}`, value: { order, state: 'shipped' } }),
});
if (!answer.ok)
    throw new Error((await answer.json()).error.message);
