"""prices.py - makes the prices, in cents: they fall until somebody buys.

Each sale lifts the price of that product. If nobody wants it at its lowest price, it begins again
at the top. A price is a topic: SHOP/prices/PRODUCT."""

from __future__ import annotations

import asyncio

import weft
from client import connect
from common import SHOPS

STEP_S = 0.4  # one product after the other becomes cheaper
FALL, RISE = 0.994, 1.08
PRODUCTS = {f"{shop}/prices/{product}": about
            for shop in SHOPS for product, about in SHOPS[shop]["products"].items()}


async def main() -> None:
    async with connect("prices") as mesh:
        # After a restart, continue with the prices that the cluster has.
        prices = {topic.path: topic.value for topic in await mesh.fetch("+/prices/+")}

        async def change(path: str, factor: float) -> None:
            lowest, highest = PRODUCTS[path]["lowest"], PRODUCTS[path]["highest"]
            price = round(prices.get(path, highest) * factor)
            prices[path] = highest if price < lowest else min(price, highest)
            try:
                # A page on a slow network gets the last price of each product, not every one.
                await mesh.set(path, prices[path], policy=weft.Policy.ALWAYS)
            except weft.Error as error:  # no node answered in time; the next price comes soon
                print(error, flush=True)

        async def sold(sale: weft.Update) -> None:
            if sale.value is not None:
                await change(sale.path.replace("/sales/", "/prices/"), RISE)

        await mesh.subscribe("+/sales/+", sold, emitted=True)
        await asyncio.gather(*(change(path, 1) for path in PRODUCTS))
        while True:
            for path in PRODUCTS:
                await asyncio.sleep(STEP_S)
                await change(path, FALL)


asyncio.run(main())
