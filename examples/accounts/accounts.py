#!/usr/bin/env python3
"""Keeps weft's user accounts in SQLite or PostgreSQL. See docs/guides/accounts.md."""

import argparse
import asyncio
import getpass
import logging
import os
import re
import signal
import sys
from pathlib import Path
from typing import Any

try:
    import passwords
    import weft
    from handler import Handler
    from importer import import_file
    from revocation import WATCH_S, Incomplete, revoke
    from store import REMOVING, Account, DatabaseError, Store, check_name, check_roles
except ModuleNotFoundError as missing:
    sys.exit(f"accounts: {missing}; docs/guides/accounts.md lists the requirements")

log = logging.getLogger("accounts")
OPTIONS = [  # of all commands: flag, environment variable, default, help
    ("--database", "ACCOUNTS_DATABASE", "accounts.db", "SQLite file, or postgresql:// URL"),
    ("--server", "WEFT_SERVER", "127.0.0.1:7310", "nodes, separated by commas"),
    ("--user", "WEFT_USER", "accounts", "this program's own principal"),
    ("--password-file", "WEFT_PASSWORD_FILE", None, "file with this program's own password"),
    ("--key", "WEFT_KEY", None, "its secret CURVE key file"),
    ("--server-key", "WEFT_SERVER_KEY", None, "the nodes' public CURVE keys")]


def make_client(args: argparse.Namespace, **options: Any) -> weft.Client:
    text = Path(args.password_file).read_text("utf-8-sig") if args.password_file else ""
    return weft.Client(args.server, principal=args.user, credentials=text.partition("\n")[0],
                       key_file=args.key, server_keys=args.server_key, **options)


async def serve(store: Store, args: argparse.Namespace) -> None:
    task, handler = asyncio.current_task(), Handler(store)
    assert task is not None
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    client = make_client(args, wait=True, lost=lambda why: log.warning("not connected: %s", why),
                         ended=lambda end: log.error("the handler was withdrawn: %s", end.error))
    try:
        store.find("")
    except DatabaseError as error:
        handler.report(str(error))
    try:
        async with client:
            await client.handle_logins("accounts", handler.decide)
            log.info("serving logins from %s at node %s", store.label, client.node)
            try:
                raise await client.wait_closed()
            except asyncio.CancelledError:
                await client.shutdown()  # decides the logins that it has received
                raise
    except asyncio.CancelledError:
        log.info("stopped")
    except weft.Error as error:
        if error.code == weft.Code.ACCESS_DENIED:  # the node's text may blame the missing handler
            log.error("check the password and the role of %s in the nodes' users file", args.user)
        raise


def read_password(name: str) -> bytes:
    if not sys.stdin.isatty():
        return sys.stdin.buffer.readline().rstrip(b"\r\n")
    password = getpass.getpass(f"Password for {name}: ")
    if password != getpass.getpass("Again: "):
        raise ValueError("the passwords differ")
    return password.encode()


def write_accounts(store: Store, args: argparse.Namespace) -> list[str]:
    """Adds or changes the accounts, and returns the names of those that it has written."""
    chosen = {name: passwords.hash_chosen(read_password(name)) for name in args.names
              if args.password or (args.command == "add" and not args.generate)}
    written = []
    for name in args.names:
        password, hash = passwords.generate() if args.generate else ("", chosen.get(name, ""))
        if (store.add([Account(name, hash, args.roles or "")]) if args.command == "add"
                else store.change(name, hash or None, args.roles)):
            written.append(name)
            if password:
                print(f"{name}\t{password}" if args.names[1:] else password, flush=True)
        elif (account := store.find(name)) is None:
            log.error("%s has no account %s", store.label, name)
        elif account.hash == REMOVING:
            log.error("the removal of %s is unfinished; repeat `remove` first", name)
        else:
            log.error("%s already exists; use `change`", name)
    return written


async def end_sessions(store: Store, args: argparse.Namespace, names: list[str]) -> None:
    log.info("ending sessions, and watching for %d s for logins that were under way", WATCH_S)
    try:
        async with make_client(args) as client:
            await revoke(client, store, names)
    except (weft.Error, Incomplete, DatabaseError, OSError, ValueError,
            asyncio.CancelledError) as error:
        raise Incomplete(f"{str(error) or 'interrupted'}. The database is updated, but sessions "
                         f"may remain until `{args.command} NAME` succeeds") from None


def run(args: argparse.Namespace) -> bool:
    store = Store(args.database, may_create=args.command in ("serve", "add", "import"))
    if args.command == "serve":
        asyncio.run(serve(store, args))
    elif args.command == "import":
        return import_file(store, args.file, args.roles or "")
    elif args.command == "list":
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # for `list | head`
        for name, hash, roles in store.scan():
            print(name, "(removal unfinished)" if hash == REMOVING else roles, sep="\t")
    elif args.command == "add":
        return write_accounts(store, args) == list(args.names)
    elif args.command == "change":
        if written := write_accounts(store, args):
            asyncio.run(end_sessions(store, args, written))
        return written == list(args.names)
    else:
        for name in args.names:
            if not store.change(name, REMOVING, "") and store.find(name) is None:
                log.warning("warning: %s has no account %s", store.label, name)
        asyncio.run(end_sessions(store, args, args.names))
        for name in args.names:
            store.finish_removal(name)
    return True


def parse_arguments() -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False, argument_default=argparse.SUPPRESS)
    args = argparse.Namespace(names=[], role=None)
    for flag, variable, default, text in OPTIONS:
        action = common.add_argument(flag, help=f"{text} (${variable}, else {default or 'none'})")
        setattr(args, action.dest, os.environ.get(variable) or default)
    parser = argparse.ArgumentParser(description=__doc__, parents=[common], allow_abbrev=False)
    commands = parser.add_subparsers(dest="command", required=True)
    for name, text in {"serve": "decide the cluster's logins",
                       "add": "create accounts",
                       "change": "set passwords or roles, and end outdated logins",
                       "remove": "delete accounts, and close their sessions",
                       "list": "print all names and roles",
                       "import": "add the users of a password file of weft or mosquitto"}.items():
        command = commands.add_parser(name, help=text, description=text, parents=[common])
        if name == "import":
            command.add_argument("file", metavar="FILE")
        if name in ("add", "change", "remove"):
            command.add_argument("names", metavar="NAME", nargs="+")
        if name in ("add", "change", "import"):
            command.add_argument("--role", metavar="R,..", action="append", help="the roles of " +
                                 ("lines that have none" if name == "import" else "the account"))
        if name in ("add", "change"):
            source = command.add_mutually_exclusive_group()
            source.add_argument("--generate", action="store_true", help="print a new password")
            source.add_argument("--read-password", action="store_true", dest="password",
                                help="read it from the terminal or standard input")
        command.allow_abbrev = False  # `--password SECRET` must not name a password file
    parser.parse_args(namespace=args)
    args.names = list(dict.fromkeys(map(check_name, args.names)))
    args.roles = None if args.role is None else check_roles(",".join(args.role))
    if args.command in ("serve", "change", "remove") and not (args.password_file or args.key):
        raise ValueError("this command logs in to weft; set WEFT_PASSWORD_FILE or --password-file")
    if args.user in args.names:
        raise ValueError(f"{args.user} is this program's own principal (--user)")
    if args.database != os.environ.get("ACCOUNTS_DATABASE") and re.search(
            r"://[^/@]*:[^/]*@|password=", args.database):
        raise ValueError("others can read a command line; put the password into ~/.pgpass")
    return args


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(name)s: %(message)s")
    os.umask(0o077)  # for SQLite's files
    try:
        sys.exit(0 if run(parse_arguments()) else 1)
    except (ValueError, OSError, EOFError, ImportError, DatabaseError, Incomplete,
            weft.Error) as failure:
        sys.exit(f"accounts: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
