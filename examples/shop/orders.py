"""orders.py - sells the products, and notes where each order is.

An order is a topic, SHOP/orders/CUSTOMER/NUMBER, so each page that may read it follows its changes.
This program runs twice. If one instance is lost, the other one responds."""

from __future__ import annotations

import asyncio
import time
from typing import Any

import weft
from client import connect
from common import SHOPS

BEFORE = {"on the way": "ordered", "delivered": "on the way"}
LAG = 1.03  # a page may see a price fall a few steps before this program does


class Orders:
    """Serves one shop. The nodes pass on only its users' requests, and identify the senders."""

    def __init__(self, mesh: weft.Client, shop: str) -> None:
        self.mesh, self.shop = mesh, shop
        self.prices: dict[str, int] = {}

    def note_price(self, update: weft.Update) -> None:
        self.prices[update.path.split("/")[-1]] = update.value

    async def buy(self, request: weft.Request) -> Any:
        """A customer buys at the price on the page, or lower."""
        customer, wish = request.properties["$Principal"], request.value
        product, path = wish["product"], f"{self.shop}/orders/{customer}/{wish['number']}"
        if product not in self.prices:
            raise weft.Reject("We do not have this product.")
        if self.prices[product] > wish["price"] * LAG:
            raise weft.Reject("Somebody was faster: the price has just gone up.")
        order = {"product": product, "price": min(self.prices[product], wish["price"]),
                 "time": int(time.time() * 1000), "state": "ordered", "courier": None}
        try:
            await self.mesh.set(path, order, if_absent=True)
        except weft.Error as error:
            if error.code != weft.Code.UNSATISFIED_CONSTRAINT:
                raise
            # The page had no answer, and asked again: it gets the order that it has made.
            return (await self.mesh.fetch(path))[0].value
        try:  # for prices.py and the couriers' trackers
            await self.mesh.emit(f"{self.shop}/sales/{product}", order["price"], delivery=1)
        except weft.Error as error:  # the order stands all the same
            print(error, flush=True)
        return order

    async def deliver(self, request: weft.Request) -> Any:
        """A courier takes an order, or has delivered it."""
        courier, wish = request.properties["$Principal"], request.value
        [topic] = await self.mesh.fetch(f"{self.shop}/orders/{wish['order']}")
        before = topic.value
        order = {**before, "state": wish["state"], "courier": courier}
        if order == before:
            return order  # the device had no answer, and asked again
        if before["courier"] not in (None, courier) or before["state"] != BEFORE[wish["state"]]:
            raise weft.Reject("Another courier has this order.")
        # If two couriers take it at the same moment, only one of them finds this version.
        await self.mesh.set(topic.path, order, if_version=topic.version)
        return order


async def main() -> None:
    async with connect("orders") as mesh:
        for shop in SHOPS:
            orders = Orders(mesh, shop)
            await mesh.subscribe(f"{shop}/prices/+", orders.note_price)
            await mesh.handle(f"{shop}/buy", orders.buy, properties="$Principal")
            await mesh.handle(f"{shop}/deliver", orders.deliver, properties="$Principal")
        await mesh.serve_forever()


asyncio.run(main())
