"""club.py - sets up the conversations, and lets the staff change who is in the private club.

Membership is a grant. When it is revoked, the nodes stop delivering the club's messages to that
customer at once, without a reconnect."""

from __future__ import annotations

import asyncio
import time

import weft
from client import connect
from common import PEOPLE, SHOPS

CUSTOMERS = {name: about["shop"] for name, about in PEOPLE.items() if about["role"] == "customer"}


async def main() -> None:
    async with connect("club") as mesh:
        async def set_member(name: str, is_member: bool) -> None:
            # The highest revision wins. With several writers, count it in your database.
            grants = {"channel": ["club"]} if is_member else {}
            await mesh.set_grants([weft.GrantRecord(name, time.time_ns() // 1000, grants)])
            await mesh.set(f"{CUSTOMERS[name]}/members/{name}", is_member)  # for the staff's page

        async def change(request: weft.Request) -> None:
            # The nodes have checked the path's shop, but cannot know whose customer is named.
            if CUSTOMERS.get(request.value["name"]) != request.path.split("/")[0]:
                raise weft.Reject("This is not a customer of your shop.")
            await set_member(request.value["name"], bool(request.value["isMember"]))

        for selector in ("+/support/+", "+/channels/+/chat"):
            await mesh.keep(selector, last=500, age=30 * 86400, authors=True)
        for name, shop in CUSTOMERS.items():
            if not await mesh.fetch(f"{shop}/members/{name}"):  # at first, everybody is a member
                await set_member(name, True)
        for shop, about in SHOPS.items():
            await mesh.set(f"{shop}/channels/club/title", about["club"])
            await mesh.handle(f"{shop}/club", change)
        await mesh.serve_forever()


asyncio.run(main())
