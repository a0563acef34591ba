"""documents.py - writes man pages, completions and the changelog for what is installed. Everything
comes from the programs' --help and from the manuals, so nothing is written down twice.

    python3 packaging/documents.py BIN OUT VERSION

BIN: the folder of the programs. OUT: gets man8/, man1/, completions and changelog.gz."""

import email.utils
import gzip
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import completion
import help_text
import man_page

SOURCE = pathlib.Path(__file__).parent.parent
OPERATIONS = [f"docs/operations/{name}.md" for name in (
    "deployment", "scaling", "load-balancing", "encryption",
    "authentication", "authorization", "rate-limiting", "shared-configuration",
    "persistence", "monitoring", "upgrading", "tracing", "troubleshooting",
    "production-checklist")]
# program -> section, pages of its manual
PAGES = {
    "weftd": (8, [*OPERATIONS, "packaging/helm/README.md", "docs/guides/mqtt.md",
                  "docs/reference/limits.md", "docs/reference/configuration.md",
                  "docs/reference/log-events.md", "docs/reference/mqtt.md",
                  "docs/reference/security.md"]),
    "weftctl": (1, ["docs/reference/weftctl-scripting.md"]),
    "weftbench": (1, []),
    "weftsim": (1, []),
    "weft-hooks": (1, ["docs/guides/webhooks.md"]),  # if libcurl was there
}
# Programs in Python and JavaScript -> summary, arguments. Their pages have only their guides,
# because --help needs libraries that the build does not.
SCRIPTS = {
    "accounts": ("keep weft's users in a database", "[OPTION...] COMMAND [ARGUMENT...]"),
    "archive": ("store weft's messages in a database", "[OPTION...] --name NAME SELECTOR..."),
    "bridge": ("forward topics between weft and another MQTT broker", "[OPTION...] CONFIG"),
}


def write_packed(path, text):
    """Packs as `gzip -9n` does: the same text always gives the same file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(text.encode(), 9, mtime=0))


def read_page(page: str) -> str:
    """Returns a page's Markdown. A page covers one topic, so its headings are demoted
    by one level to make it one chapter, including its introduction."""
    text = (SOURCE / page).read_text(encoding="utf-8")
    return re.sub(r"\A#|^##", r"#\g<0>", text, flags=re.MULTILINE)


def changelog(version):
    """Debian wants one in each package. Its date is that of the commit, if git knows it."""
    told = ""
    if shutil.which("git"):
        told = subprocess.run(["git", "-C", SOURCE, "log", "-1", "--format=%ct"], check=False,
                              capture_output=True, text=True).stdout.strip()
    date = email.utils.formatdate(int(os.environ.get("SOURCE_DATE_EPOCH") or told or time.time()))
    return (f"weft ({version}) unstable; urgency=medium\n\n  * Version {version}.\n\n"
            f" -- {os.environ['WEFT_MAINTAINER']}  {date}\n")


def main(programs, out, version):
    programs, out = pathlib.Path(programs), pathlib.Path(out)
    helps = {}
    for name, (section, manual) in PAGES.items():
        if not (programs / name).exists():
            continue
        own = help_text.read(programs / name)
        verbs = [(words, help_text.read(programs / name, *words.split()))
                 for words, _ in own.verbs]
        helps[name] = [("", own), *verbs]
        chapters = [line for page in manual for line in man_page.chapters(read_page(page))]
        write_packed(out / f"man{section}" / f"{name}.{section}.gz",
                     man_page.page(name, section, version, own, verbs, chapters))
    for short, (summary, arguments) in SCRIPTS.items():
        name = f"weft-{short}"
        about = (f"{summary}. This is examples/{short} of the guide below, installed with "
                 f"{name}.service, whose configuration is in /etc/{name}.")
        own = help_text.Help([f"{name} {arguments}"], f"{name} - {about}", [], [], [])
        chapters = man_page.chapters(read_page(f"docs/guides/{short}.md"))
        write_packed(out / "man1" / f"{name}.1.gz",
                     man_page.page(name, 1, version, own, [], chapters))
    for shell in ("bash", "zsh"):
        (out / f"completion.{shell}").write_text(completion.script(shell, helps), encoding="utf-8")
    write_packed(out / "changelog.gz", changelog(version))


main(*sys.argv[1:])
