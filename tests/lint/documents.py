"""Checks the documents: a README in each folder, links that lead to a file of the repository and to
a heading in it, tables that are shown as such, commands that a shell leaves as they are, nothing
left to do written into the text, no dates. In the manual, every page is in the navigation and the
index, the field's search terms are easy to find, and the addresses that released programs print
still exist. Also checks that each header is included somewhere, and that unit tests mirror the
sources.
"""

import pathlib
import re
from typing import Iterator

from common import Finding, files, line_of, main, read, sources

TOP = ("proto", "common", "mesh", "daemon", "client", "web", "python", "bench", "examples",
       "packaging", "tests")
TEXTS = (".md", ".c", ".h", ".py", ".sh", ".cmake", ".json", ".in", ".ci/run",
         ".js", ".mjs", ".ts", ".html", ".css", ".txt", ".tsv", ".toml", ".yml", ".yaml")
LEFT_TO_DO = re.compile(r"\b(" + "|".join(("TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"))
                        + r")\b")
OUTSIDE = re.compile(r"(?<![\w.])(/home/\w+|/root/|/work/|(?:\.\./)+shared\b)")
DOCUMENT = re.compile(r"(?<![\w/.-])([A-Z][A-Z_]{3,}\.md)\b")
PAGE_PATH = re.compile(r"(?<![\w.-])docs/[\w/-]+\.md\b")
# Code may hold dates, for example in a sample log line: ``` around lines, ` around words.
CODE_BLOCK = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
CODE = re.compile(CODE_BLOCK.pattern + r"|`[^`\n]+`", CODE_BLOCK.flags)
DATE = re.compile(r"\b(?:19|20)\d\d-\d\d-\d\d\b")
LINK = re.compile(r"\]\(([^)#\s]*)(?:#([^)\s]*))?\)")
HEADING = re.compile(r"^#+ +([^\n]*)|^```.*?^```", re.MULTILINE | re.DOTALL)
# A table begins with its heads and a line below them. Rows after an empty line are shown as text.
ROWS_ALONE = re.compile(r"(?:\A|^(?!\|).*\n)(?=\|.*\n(?!\|[ :|-]+\|$))", re.MULTILINE)
TABLE = re.compile(r"(?:^ *\|.*\n?)+", re.MULTILINE)
CELL_BORDER = re.compile(r"(?<!\\)\|")
# A shell would replace the name in "$Principal is 'ada'": filters stand in single quotes.
LOST_NAME = re.compile(
    r'''weftctl (?:[^`\n"']|"[^"`\n]*"|'[^'`\n]*')*"[^"`\n]*(?<!\\)(\$[A-Z][a-z]\w*)''')
INCLUDE = re.compile(r'#\s*include\s*"([^"]+)"')
NAVIGATION_ENTRY = re.compile(r"^ *- (?:.*: )?([\w/-]+\.md)$", re.MULTILINE)
OPENING_PARAGRAPH = re.compile(r"\A# .*\n+((?:.+\n?)*)")
RELEASED_ADDRESSES = "tests/lint/released_addresses.txt"
FORWARDING_PAGE = re.compile(r"\A# .*\n+This page has moved to \[")
# What practitioners search for. Each must occur in a heading or an opening paragraph.
SEARCH_TERMS = (
    "rate limiting", "backpressure", "graceful shutdown", "persistence", "retention", "presence",
    "webhooks", "JWKS", "token refresh", "TLS", "at-most-once", "network partition", "failover",
    "heartbeat", "sticky sessions", "CORS", "troubleshooting", "changelog", "pub/sub",
    "request/reply", "authentication", "authorization", "high availability", "scaling", "real-time",
    "installation", "benchmarks", "throughput", "rolling upgrade", "SSE")


def readmes(root):
    folders = [name for name in TOP if (root / name).is_dir()]
    mesh = root / "mesh"
    if mesh.is_dir():
        folders += sorted(f"mesh/{entry.name}" for entry in mesh.iterdir()
                          if entry.is_dir() and any(entry.glob("*.[ch]")))
    for folder in folders:
        if not (root / folder / "README.md").exists():
            yield Finding(f"{folder}/README.md", 1, "is missing: each folder says what it is")


def words(root):
    known = {pathlib.PurePath(path).name for path in files(root, ".md")}
    for path in files(root, *TEXTS):
        text = read(root, path)
        if path.startswith("tests/lint/"):
            continue  # these files name what they look for
        for match in LEFT_TO_DO.finditer(text):
            yield Finding(path, line_of(text, match.start()), f"{match.group(1)}: do it, or don't")
        for match in OUTSIDE.finditer(text):
            yield Finding(path, line_of(text, match.start()),
                          f"{match.group(1)} lies outside the repository")
        for match in DOCUMENT.finditer(text):
            if match.group(1) not in known:
                yield Finding(path, line_of(text, match.start()),
                              f"{match.group(1)} is no document of this repository")
        for match in PAGE_PATH.finditer(text):
            if not (root / match.group()).exists():
                yield Finding(path, line_of(text, match.start()), f"{match.group()} does not exist")


def dates(root):
    for path in files(root, ".md"):
        text = CODE.sub(lambda code: "\n" * code.group().count("\n"), read(root, path))
        for match in DATE.finditer(text):
            yield Finding(path, line_of(text, match.start()),
                          f"{match.group()}: a document describes today's product, without dates")


def anchors(text):
    """The names that headings have in links."""
    titles = (match.group(1) or "" for match in HEADING.finditer(text))
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def links(root):
    for path in files(root, ".md"):
        text = read(root, path)
        for match in LINK.finditer(text):
            target, anchor = match.groups()
            if re.match(r"[a-z]+:", target):
                continue
            place = (root / path).parent / target if target else root / path
            line = line_of(text, match.start())
            if not place.exists() or not place.resolve().is_relative_to(root):
                yield Finding(path, line, f"the link to {target} is dead")
            elif anchor and place.suffix == ".md" and anchor not in anchors(place.read_text()):
                yield Finding(path, line, f"the link to {target}#{anchor} has no such heading")


def tables(root):
    for path in files(root, ".md"):
        text = CODE_BLOCK.sub(lambda code: "\n" * code.group().count("\n"), read(root, path))
        for match in ROWS_ALONE.finditer(text):
            yield Finding(path, line_of(text, match.end()), "rows of a table need heads above them")
        for match in TABLE.finditer(text):
            counts = [len(CELL_BORDER.findall(row)) - 1 for row in match.group().splitlines()]
            for number, count in enumerate(counts, line_of(text, match.start())):
                if count != counts[0]:
                    yield Finding(path, number, f"has {count} cells, its header {counts[0]}")


def manual_pages(root: pathlib.Path) -> list[str]:
    return [path for path in files(root, ".md") if path.startswith("docs/")]


def released_addresses(root: pathlib.Path) -> Iterator[tuple[int, str, str]]:
    """Yields the line number, the page and the anchor, if any, of each address in the list."""
    text = read(root, RELEASED_ADDRESSES) if (root / RELEASED_ADDRESSES).exists() else ""
    for number, line in enumerate(text.splitlines(), 1):
        if line.strip() and not line.startswith("#"):
            page, _, anchor = line.split()[0].partition("#")
            yield number, page, anchor


def addresses(root: pathlib.Path) -> Iterator[Finding]:
    """Reports addresses that a released program prints, and that lead nowhere."""
    for number, page, anchor in released_addresses(root):
        if not (root / page).is_file():
            yield Finding(RELEASED_ADDRESSES, number, f"a release refers to {page}, which is gone")
        elif anchor and anchor not in anchors(read(root, page)):
            yield Finding(RELEASED_ADDRESSES, number,
                          f"a release refers to {page}#{anchor}, which has no such heading")


def navigation(root: pathlib.Path) -> Iterator[Finding]:
    """Reports pages of the manual that the site's navigation or the index omits. A page that only
    forwards a released address needs neither."""
    forwarding = {page for _, page, _ in released_addresses(root)
                  if (root / page).is_file() and FORWARDING_PAGE.match(read(root, page))}
    for listing, pattern in (("mkdocs.yml", NAVIGATION_ENTRY), ("docs/README.md", LINK)):
        text = read(root, listing) if (root / listing).exists() else ""
        listed = {f"docs/{match.group(1)}" for match in pattern.finditer(text)}
        for page in manual_pages(root):
            if page != listing and page not in listed | forwarding:
                yield Finding(listing, 1, f"does not list {page}")


def search_terms(root: pathlib.Path) -> Iterator[Finding]:
    """Reports search terms that are in no heading or opening paragraph of the manual."""
    pages = manual_pages(root)
    if not pages:
        return
    prominent = []
    for page in pages:
        text = read(root, page)
        prominent += HEADING.findall(text) + OPENING_PARAGRAPH.findall(text)
    text = "\n".join(" ".join(part.split()) for part in prominent)
    for term in SEARCH_TERMS:
        if not re.search(rf"\b{re.escape(term)}s?\b", text, re.IGNORECASE):
            yield Finding("docs/README.md", 1, f"no heading or opening paragraph has '{term}'")


def commands(root):
    for path in files(root, ".md"):
        text = read(root, path)
        for match in LOST_NAME.finditer(text):
            yield Finding(path, line_of(text, match.start()),
                          f"the shell replaces {match.group(1)}: use single quotes around it")


def dead_headers(root):
    included = {"client/weft.h"}
    for path in sources(root):
        included.update(target for target in INCLUDE.findall(read(root, path))
                        if target != path)
    for path in sources(root, "proto", "common", "mesh", "daemon", "client", "bench"):
        if path.endswith(".h") and path not in included:
            yield Finding(path, 1, "no source includes this header")


def mirror(root):
    """tests/unit/A/B/test_noun_more.c stands for A/B/noun.c (or .h, .json), or the folder B."""
    for path in files(root, ".c"):
        parts = path.split("/")
        if parts[:2] != ["tests", "unit"] or not parts[-1].startswith("test_"):
            continue
        name = parts[-1][len("test_"):-len(".c")]
        folder = root.joinpath(*parts[2:-1])
        stems = {entry.stem for entry in folder.glob("*")} if folder.is_dir() else set()
        stems.add(parts[-2])
        if not any(name == stem or name.startswith(stem + "_") for stem in stems):
            yield Finding(path, 1, f"mirrors no source: no {'/'.join(parts[2:-1])}/{name}.c")


def check(root: pathlib.Path):
    for part in (readmes, words, dates, links, tables, addresses, navigation, search_terms,
                 commands, dead_headers, mirror):
        yield from part(root)


if __name__ == "__main__":
    main(check)
