"""handler.py - decides logins. Nothing is cached, so all copies apply a change at once."""

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor

import weft
from passwords import Hash
from store import REMOVING, DatabaseError, Store

REVISION = "account_revision"  # the session property that records what a login was based on
STEP_TIMEOUT_MAX_S = 4  # revocation.py relies on this bound for auth.step_timeout
CONNECTIONS, HASH_THREADS = 4, 2
HASHES_MAX = 16  # in a longer queue, logins would time out just as their turn comes
log = logging.getLogger("accounts")


class Handler:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.readers = ThreadPoolExecutor(CONNECTIONS)
        self.hashers = ThreadPoolExecutor(HASH_THREADS)
        self.hashes = asyncio.Semaphore(HASHES_MAX)
        self.problem = ""

    def report(self, problem: str) -> None:
        """Logs the beginning and the end of an outage, instead of each refused login."""
        if problem != self.problem:
            log.warning("%s", f"refusing logins: {problem}" if problem else "deciding logins again")
        self.problem = problem

    async def decide(self, login: weft.Login) -> weft.Decision:
        run = asyncio.get_running_loop().run_in_executor
        if login.timeout > STEP_TIMEOUT_MAX_S:
            self.report(f"auth.step_timeout must be at most {STEP_TIMEOUT_MAX_S}s on every node")
            return login.retry_later()
        if not login.principal.isprintable():
            return login.deny()
        try:
            account = await run(self.readers, self.store.find, login.principal)
        except DatabaseError as error:
            self.report(str(error))
            return login.retry_later()
        self.report("")
        if account is None or account.hash == REMOVING:
            return login.deny()
        stored = Hash(account.hash)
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
                           properties={REVISION: account.revision})
