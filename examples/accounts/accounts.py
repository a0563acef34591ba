#!/usr/bin/env python3
"""Keeps weft's user accounts in SQLite or PostgreSQL. See docs/guides/accounts.md."""

import argparse
import asyncio
import codecs
import getpass
import logging
import os
import re
import signal
import sys
import threading
from pathlib import Path
from typing import Any

try:
    import passwords
    import weft
    from importer import import_file
    from revocation import WATCH_S, Incomplete, find_others, revoke
    from server import Server
    from store import (REMOVING, Account, DatabaseError, Store, check_claims, check_name,
                       check_roles)
    from weft._service import add_options, event, explain, set_up_logging
except ModuleNotFoundError as missing:
    sys.exit(f"accounts: {missing}; docs/guides/accounts.md lists the requirements")

log = logging.getLogger("accounts")
SENTENCES = "%(name)s: %(message)s"
EXIT_S = 2  # how long the exit waits for a thread whose database hangs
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
    await Server(store, args, make_client).run()  # a client needs the running loop


def read_password(name: str) -> bytes:
    if not sys.stdin.isatty():
        return sys.stdin.buffer.readline().removeprefix(codecs.BOM_UTF8).rstrip(b"\r\n")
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
        if (store.add([Account(name, hash, args.roles or "", args.claims or "")])
                if args.command == "add"
                else store.change(name, hash or None, args.roles, args.claims)):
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


async def end_sessions(store: Store, args: argparse.Namespace, names: list[str]) -> list[str]:
    """Returns the names whose removal needs a decision about their other sessions."""
    log.info("ending sessions, and watching for %d s for logins that were under way", WATCH_S)
    try:
        async with make_client(args) as client:
            await revoke(client, store, names, args.other_sessions == "close")
            if args.command != "remove" or args.other_sessions:
                return []
            return await find_others(client, [name for name in names if store.find(name)])
    except (weft.Error, Incomplete, DatabaseError, OSError, ValueError,
            asyncio.CancelledError) as error:
        raise Incomplete(f"{str(error) or 'interrupted'}. The database is updated, but sessions "
                         f"may remain until `{args.command} NAME` succeeds") from None


def run(args: argparse.Namespace) -> bool:
    store = Store(args.database, may_create=args.command in ("serve", "add", "import"))
    if args.command == "serve":
        asyncio.run(serve(store, args))
    elif args.command == "import":
        return import_file(store, args.file, args.roles or "", args.claims or "")
    elif args.command == "list":
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # for `list | head`
        for name, hash, roles, claims in store.scan():
            print(name, *(["(removal unfinished)"] if hash == REMOVING else
                          [roles, claims] if claims else [roles]), sep="\t")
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
        undecided = asyncio.run(end_sessions(store, args, args.names))
        for name in args.names:
            if name in undecided:
                log.error("%s can no longer log in with its account, but has named sessions that "
                          "did not use it; repeat `remove` with `--other-sessions keep` if the "
                          "nodes' users file has this name too, or else with `close`", name)
            else:
                store.finish_removal(name)
        return not undecided
    return True


def parse_arguments() -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False, argument_default=argparse.SUPPRESS)
    args = argparse.Namespace(names=[], role=None, claim=None, log_format=None,
                              other_sessions=None)
    for flag, variable, default, text in OPTIONS:
        action = common.add_argument(flag, help=f"{text} (${variable}, else {default or 'none'})")
        setattr(args, action.dest, os.environ.get(variable) or default)
    parser = argparse.ArgumentParser(description=__doc__, parents=[common], allow_abbrev=False)
    commands = parser.add_subparsers(dest="command", required=True)
    for name, text in {"serve": "decide the cluster's logins",
                       "add": "create accounts",
                       "change": "set passwords, roles or claims, and end outdated logins",
                       "remove": "delete accounts, and close their sessions",
                       "list": "print all names, roles and claims",
                       "import": "add the users of a password file of weft or mosquitto"}.items():
        command = commands.add_parser(name, help=text, description=text, parents=[common])
        if name == "serve":
            add_options(command)
        if name == "import":
            command.add_argument("file", metavar="FILE")
        if name in ("add", "change", "remove"):
            command.add_argument("names", metavar="NAME", nargs="+")
        if name == "remove":
            command.add_argument("--other-sessions", choices=("keep", "close"),
                                 help="for named sessions that did not log in with the account")
        if name in ("add", "change", "import"):
            command.add_argument("--role", metavar="R,..", action="append", help="the roles of " +
                                 ("lines that have none" if name == "import" else "the account"))
            command.add_argument("--claim", metavar="K=V,..", action="append",
                                 help="a claim for *{claim.K} in permissions; may be repeated")
        if name in ("add", "change"):
            source = command.add_mutually_exclusive_group()
            source.add_argument("--generate", action="store_true", help="print a new password")
            source.add_argument("--read-password", action="store_true", dest="password",
                                help="read it from the terminal or standard input")
        command.allow_abbrev = False  # `--password SECRET` must not name a password file
    parser.parse_args(namespace=args)
    return args


def check_arguments(args: argparse.Namespace) -> None:
    args.names = list(dict.fromkeys(map(check_name, args.names)))
    args.roles = None if args.role is None else check_roles(",".join(args.role))
    args.claims = None if args.claim is None else check_claims(args.claim)
    if args.command in ("serve", "change", "remove") and not (args.password_file or args.key):
        raise ValueError("this command logs in to weft; set WEFT_PASSWORD_FILE or --password-file")
    if args.user in args.names:
        raise ValueError(f"{args.user} is this program's own principal (--user)")
    if args.database != os.environ.get("ACCOUNTS_DATABASE") and re.search(
            r"://[^/@]*:[^/]*@|password=", args.database):
        raise ValueError("others can read a command line; put the password into ~/.pgpass")


def main() -> int:
    os.umask(0o077)  # for SQLite's files
    args = parse_arguments()
    set_up_logging(args.log_format, SENTENCES)
    logging.getLogger().setLevel(logging.INFO)
    try:
        check_arguments(args)
        return 0 if run(args) else 1
    except (ValueError, OSError, EOFError, ImportError, DatabaseError, Incomplete,
            weft.Error) as failure:
        why = explain(failure, args.server_key)
        log.error("%s", why, extra=event("failed", why=why))
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    code = main()
    if threading.active_count() > 1:
        deadline = threading.Timer(EXIT_S, os._exit, [code])
        deadline.daemon = True
        deadline.start()
    sys.exit(code)
