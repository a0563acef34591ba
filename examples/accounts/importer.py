"""importer.py - adds the users of a password file of weft or mosquitto, with their hashes."""

import codecs
import collections
import io
import logging
import re

from passwords import Hash
from store import Account, Store, check_name, check_roles

BATCH_ROWS, PROGRESS_LINES = 1000, 50_000
log = logging.getLogger("accounts")


def parse_line(line: str, default_roles: str) -> Account:
    """Reads `NAME HASH [ROLES]` or `NAME:HASH [ROLES]`, by the rules of auth.users_file."""
    if ":" in line and not re.match(r'\S+\s+"?\$argon2', line):
        name, rest = line.split(":", 1)
        words = [name.strip(), *rest.split()]
    else:
        words = line.split()
    if len(words) not in (2, 3):
        raise ValueError("expected NAME HASH [ROLE,ROLE..] or NAME:HASH")
    if words[1].startswith('"'):  # spreadsheets quote words with commas
        words = [re.sub(r'^"(.*)"$', r"\1", word) for word in words]
    return Account(check_name(words[0]), Hash(words[1]).text,
                   check_roles(words[2]) if words[2:] else default_roles)


def import_file(store: Store, path: str, default_roles: str, claims: str) -> bool:
    """Returns False if a line was refused. Lines are never quoted, as they may hold passwords."""
    counts = collections.Counter(added=0, unchanged=0, refused=0)
    batch: dict[str, tuple[int, Account]] = {}

    def refuse(number: int, why: object) -> None:
        counts["refused"] += 1
        log.error("%s, line %d: %s", path, number, why)

    def flush() -> None:
        added = store.add([account for _, account in batch.values()]) if batch else set()
        for number, account in batch.values():
            if account.name in added:
                counts["added"] += 1
            elif (stored := store.find(account.name)) is None or stored[:3] != account[:3]:
                refuse(number, f"{account.name} already exists with another hash or other roles")
            elif claims and stored.claims != claims:
                refuse(number, f"{account.name} already exists with other claims")
            else:
                counts["unchanged"] += 1
        batch.clear()

    with open(path, "rb") as file:
        is_utf16 = file.peek(2)[:2] in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
        lines = io.TextIOWrapper(file, "utf-16" if is_utf16 else "utf-8-sig", "surrogateescape")
        for number, line in enumerate(map(str.strip, lines), 1):
            if number % PROGRESS_LINES == 0:
                log.info("%s: %d lines read", path, number)
            if not line or line.startswith("#"):
                continue
            try:
                account = parse_line(line, default_roles)._replace(claims=claims)
            except ValueError as error:
                refuse(number, error)
                continue
            if len(batch) == BATCH_ROWS or account.name in batch:
                flush()
            batch[account.name] = number, account
    flush()
    print(", ".join(f"{count} {what}" for what, count in counts.items()))
    return not counts["refused"]
