"""handler.py - decides logins. Nothing is cached, so all copies apply a change at once.

A copy that has lost its database stays registered, because auth.on_missing may admit people while
no handler is. It answers "retry later" instead, early enough for the node to ask another copy."""

import asyncio
import contextlib
import json
import logging
from concurrent.futures import ThreadPoolExecutor

import weft
from passwords import Hash
from store import REMOVING, Account, DatabaseError, Store
from weft._service import event

REVISION = "account_revision"  # the session property that records what a login was based on
STEP_TIMEOUT_MAX_S = 4  # revocation.py relies on this bound for auth.step_timeout
QUERY_TIMEOUT_S = STEP_TIMEOUT_MAX_S / 2  # the other half is for another copy
PROBE_S = 1
CONNECTIONS, HASH_THREADS = 4, 2
HASHES_MAX = 16  # in a longer queue, logins would time out just as their turn comes
log = logging.getLogger("accounts")


class Handler:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.readers = ThreadPoolExecutor(CONNECTIONS)
        self.hashers = ThreadPoolExecutor(HASH_THREADS)
        self.hashes = asyncio.Semaphore(HASHES_MAX)
        self.connections = asyncio.Semaphore(CONNECTIONS)  # a wait here is load, not an outage
        self.is_stalled = False  # a query has timed out, and none has ended since
        self.outage = self.misconfiguration = ""
        self.problem = ""  # one of the two, as last logged
        self.logins = dict.fromkeys(("allowed", "denied", "retry_later", "undecided"), 0)

    def report(self) -> None:
        """Logs the beginning and the end of a problem, instead of each refused login."""
        before, self.problem = self.problem, self.misconfiguration or self.outage
        if self.problem and self.problem != before:
            log.warning("refusing logins: %s", self.problem,
                        extra=event("logins-refused", why=self.problem))
        elif before and not self.problem:
            log.warning("deciding logins again", extra=event("logins-resumed"))

    async def find(self, name: str) -> Account | None:
        """Looks an account up, and records the state of the database. Raises DatabaseError."""
        try:
            async with asyncio.timeout(QUERY_TIMEOUT_S):
                account = await asyncio.get_running_loop().run_in_executor(
                    self.readers, self.store.find, name)
            self.is_stalled, self.outage = False, ""
            return account
        except TimeoutError:
            self.is_stalled = True
            self.outage = f"{self.store.label}: no answer within {QUERY_TIMEOUT_S:g} s"
            raise DatabaseError(self.outage) from None
        except DatabaseError as error:
            self.is_stalled, self.outage = False, str(error)
            raise
        finally:
            self.report()

    async def probe(self) -> None:
        with contextlib.suppress(DatabaseError):
            async with self.connections:
                await self.find("")

    async def keep_probing(self) -> None:
        """Notices an outage and its end without logins, which the nodes may send elsewhere."""
        while True:
            await asyncio.sleep(PROBE_S)
            await self.probe()

    async def decide(self, login: weft.Login) -> weft.Decision:
        result = "undecided"  # after a timeout or an exception
        try:
            decision = await self.check(login)
            result = ("retry_later" if decision == login.retry_later() else
                      "denied" if decision == login.deny() else "allowed")
            return decision
        finally:
            self.logins[result] += 1

    async def check(self, login: weft.Login) -> weft.Decision:
        self.misconfiguration = (
            "" if login.timeout <= STEP_TIMEOUT_MAX_S else
            f"auth.step_timeout must be at most {STEP_TIMEOUT_MAX_S}s on every node")
        self.report()
        if self.misconfiguration:
            return login.retry_later()
        if not login.principal.isprintable():
            return login.deny()
        try:
            async with self.connections:
                if self.is_stalled:
                    return login.retry_later()
                account = await self.find(login.principal)
        except DatabaseError:
            return login.retry_later()
        if account is None or account.hash == REMOVING:
            return login.deny()
        try:
            return await self.verify(login, account)
        except (ValueError, TypeError, weft.Error) as error:
            log.error("the account %s is malformed: %s", account.name, error,
                      extra=event("account-malformed", account=account.name, why=error))
            return login.retry_later()

    async def verify(self, login: weft.Login, account: Account) -> weft.Decision:
        """Raises if the row's hash, roles or claims are malformed."""
        run, stored = asyncio.get_running_loop().run_in_executor, Hash(account.hash)
        if not stored.is_slow:
            is_valid = stored.matches(login.credentials)
        elif self.hashes.locked():
            return login.retry_later()
        else:
            async with self.hashes:
                is_valid = await run(self.hashers, stored.matches, login.credentials)
        if not is_valid:
            return login.deny()
        return login.allow(roles=filter(None, account.roles.split(",")),
                           properties={REVISION: account.revision},
                           claims=json.loads(account.claims) if account.claims else None)
