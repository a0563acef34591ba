"""abi.py - whether programs that were linked to the released libweft can use another one.

    abi.py releases    judges this build's library against that of the latest release
    abi.py planted     shows the check one change at a time, and insists on its verdict

abidiff compares what both libraries export and the types that the public headers define. Old
programs do not notice more functions, more numbers of an enum, and new members in the padding of a
struct that the library fills in. All else counts, also a struct that grows: programs have it in
their own memory, with its old size.
"""

import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import releases

# Structs that the library fills in. In all others, what a program leaves in the padding is chance.
FILLED_BY_LIBRARY = re.compile(r"""'struct[ ]weft_(
    \w+_row | node_answer | opened | closed | response | incoming | result | sent | part | end |
    login | missing | listening | \w+_event | topics | topic_\w+ | piece |
    stream_result)'""", re.VERBOSE)
IN_PADDING = re.compile(r"""\ changed:
  type size hasn't changed
  \d+ data member insertions?:(
    '.*', at offset \d+ \(in bits\))+""")
ABI_CHANGE = 4  # abidiff's exit code when types differ, and nothing worse
PROTOTYPE = re.compile(r"WEFT_EXPORT\s([^;]+\))\s*;")

# What is changed in the headers of the latest release (a text, and what stands in its place), and
# what abidiff must say of it; "" for what old programs do not notice.
PLANTED = [
    ("", "", ""),
    ("enum weft_error weft_cancel(", "enum weft_error weft_cancel_request(", "weft_cancel"),
    ("uint32_t grant_bytes;", "uint32_t grant_bytes; uint64_t more;", "struct weft_options"),
    ("uint32_t grant_bytes;", "uint32_t grant_bytes, more;", "struct weft_options"),
    ("bool if_absent;", "", "struct weft_set_options"),
    ("bool is_resumed;", "bool is_new, is_resumed;", "struct weft_opened"),
    ("bool is_self;", "bool is_self; uint64_t more;", "struct weft_member_row"),
    ("bool is_link_failed;", "bool is_link_failed, is_more;", ""),
    ("uint32_t line, column;", "uint32_t column, line;", "struct weft_result"),
    ("WEFT_TIMEOUT = 9,", "WEFT_TIMEOUT = 11,", "WEFT_TIMEOUT"),
    ("weft_run(struct weft_client *client, int ", "weft_run(struct weft_client *client, long ",
     "weft_run"),
    ("WEFT_WRONG_MESH = 50,", "WEFT_WRONG_MESH = 50, WEFT_MORE = 51,", ""),
    ("WEFT_EXPORT int weft_fd(", "WEFT_EXPORT int weft_more(void); WEFT_EXPORT int weft_fd(", ""),
]


def public_headers(folder):
    return sorted(pathlib.Path(folder).glob("weft*.h"))


def is_harmless(change):
    name = FILLED_BY_LIBRARY.match(change)
    return name is not None and IN_PADDING.fullmatch(change, name.end()) is not None


def compare(old, old_headers, new, new_headers):
    """Returns what an old program would notice, as abidiff's report; "" if nothing. Only types that
    the public headers define count; unless the others are dropped, they can hide a change."""
    words = ["abidiff", "--no-added-syms", "--fail-no-debug-info", "--drop-private-types",
             "--leaf-changes-only", "--no-show-locs"]
    with tempfile.TemporaryDirectory(prefix="weft-abi-") as place:
        for number, folder in enumerate((old_headers, new_headers), start=1):
            public = pathlib.Path(place, str(number))
            public.mkdir()
            for header in public_headers(folder):
                shutil.copy(header, public)
            words += [f"--headers-dir{number}", str(public)]
        done = subprocess.run([*words, str(old), str(new)], capture_output=True, text=True,
                              check=False)
    # The first paragraph is a summary, each other one a change.
    changes = [part for part in done.stdout.strip().split("\n\n")[1:] if not is_harmless(part)]
    if done.returncode == 0 or (done.returncode == ABI_CHANGE and not changes):
        return ""
    return "\n\n".join(changes) + f"{done.stderr}\nabidiff ends with {done.returncode}"


def compile_headers(folder, library, private):
    """Makes a library that has each function of the headers, with nothing in it. private: what
    struct weft_client has inside, which programs never see."""
    text = f"struct weft_client {{ {private} }};\n"
    for header in public_headers(folder):
        code = re.sub(r"/\*.*?\*/", "", header.read_text(encoding="utf-8"), flags=re.DOTALL)
        text += f'#include "{header}"\n'
        text += "".join(f"{match} {{ __builtin_trap(); }}\n" for match in PROTOTYPE.findall(code))
    subprocess.run(["cc", "-shared", "-fPIC", "-g", "-w", "-fvisibility=hidden", "-DWEFT_BUILDING",
                    "-Wl,-soname,libweft.so.0", "-x", "c", "-", "-o", str(library)],
                   input=text, text=True, check=True)


def check_planted():
    """The changes are made to the headers of the latest release, which stay as they are."""
    original = releases.latest().source / "client"
    failures = 0
    with tempfile.TemporaryDirectory(prefix="weft-abi-") as name:
        place = pathlib.Path(name)
        compile_headers(original, place / "old.so", "int calls;")
        for before, after, expected in PLANTED:
            changed = place / "client"
            changed.mkdir()
            found = 0
            for header in public_headers(original):
                text = header.read_text(encoding="utf-8")
                found += text.count(before) if before else 1
                (changed / header.name).write_text(text.replace(before, after) if before else text,
                                                   encoding="utf-8")
            compile_headers(changed, place / "new.so", "long calls[9];")
            report = compare(place / "old.so", original, place / "new.so", changed)
            shutil.rmtree(changed)
            if not found or bool(report) != bool(expected) or expected not in report:
                failures += 1
                print(f"FAILED: '{before}' -> '{after}' must give "
                      f"{repr(expected) if expected else 'no report'}, not:\n{report}")
    print(f"{len(PLANTED)} changes, {failures} judged wrongly")
    return failures


def check_releases():
    release = releases.latest()
    report = compare(release.library, release.source / "client",
                     releases.BUILD / "lib" / "libweft.so", releases.SOURCE / "client")
    if report:
        print(f"FAILED: programs of release {release.version} can't use this libweft:\n"
              f"{report}\nKeep what is named as it was; add a function for what is new.")
    else:
        print(f"programs of release {release.version} can use this libweft")
    return bool(report)


def main():
    checks = {"releases": check_releases, "planted": check_planted}
    if len(sys.argv) != 2 or sys.argv[1] not in checks:
        sys.exit("usage: abi.py releases|planted")
    if shutil.which("abidiff") is None:
        sys.exit("FAILED: abidiff is missing: install Debian's package abigail-tools")
    sys.exit(1 if checks[sys.argv[1]]() else 0)


if __name__ == "__main__":
    main()
