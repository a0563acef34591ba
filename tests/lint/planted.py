"""Each lint is shown small trees with one violation each, and must name it; and a clean one.

A lint that finds nothing in the repository proves nothing by itself. Takes the names of the lints
to prove, or proves all.
"""

import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "sim"))

import _plant  # noqa: E402
import banned  # noqa: E402
import documents  # noqa: E402
import elf  # noqa: E402
import headers  # noqa: E402
import layers  # noqa: E402
import ownership  # noqa: E402
import pointers  # noqa: E402
import sizes  # noqa: E402
import structure  # noqa: E402
import symbols  # noqa: E402

LONG_FUNCTION = "void f(void);\nvoid f(void)\n{\n" + "    ;\n" * 70 + "}\n"
DEEP = ("void f(int a)\n{\n" + "".join("    " * d + "if (a) {\n" for d in range(1, 6)) + ";"
        + "}" * 5 + "\n}\n")
TERMS = ", ".join(documents.SEARCH_TERMS)
MANUAL = {"mkdocs.yml": "nav:\n  - Home: README.md\n  - a/b.md\n",
          "docs/README.md": "[b](a/b.md)\n", "docs/a/b.md": f"# B\n\n{TERMS}\n"}
MOVED = "# C\n\nThis page has moved to [B](a/b.md).\n"


def released(*addresses: str) -> dict[str, str]:
    """A manual, and a list of the addresses that releases print."""
    lines = ["# a comment", *(f"{address}  # who prints it" for address in addresses)]
    return {**MANUAL, "tests/README.md": "", documents.RELEASED_ADDRESSES: "\n".join(lines)}


def bug_table(*lines, invariants="| I1 S | It holds | `check_a` |"):
    """A table of planted bugs with one place in a.c, that file, and the manual's invariants."""
    block = ["bug b: wrong", "breaks I1", "in mesh/a.c", *lines]
    return {"tests/sim/planted_bugs.txt": "\n".join(block) + "\n", "mesh/a.c": "a;\nb;\na;\nc;\n",
            "tests/invariants.md": invariants + "\n"}


def calls(*paths):
    """Files of which each calls the next, and the last one the first."""
    stems = [pathlib.PurePath(path).stem for path in paths]
    return {path: f"void {stem}_run(void)\n{{\n    {callee}_run();\n}}\n"
            for path, stem, callee in zip(paths, stems, stems[1:] + stems[:1])}


# lint, what is planted {path: text}, what the finding must say; "" for a clean tree.
def parts(statement="", member="", writer="other"):
    """The two big structs, of which one has a further member, and a file with the statement."""
    return {
        "common/list.h": "struct list { int count; };\nvoid push(int n, struct list *list);\n"
                         "int size(const struct list *list);\nvoid fill(int numbers[2]);\n",
        "mesh/emit/window.h": "struct window { int count, ring[2], *table; struct list list;\n"
                              "struct { int n; } inner; struct list *other; };\n"
                              "void window_clear(struct window *window);\n",
        "mesh/emit/state.h": "struct emitter {\nstruct window window; /* written by helper.c */\n"
                             f"{member}\n}};\nstruct emitter *emitter_of(int n);\n",
        "mesh/durable/state.h": "struct durable {\n"
                                "struct emitter *emitter; /* written by durable.c */\n};\n",
        f"mesh/emit/{writer}.c": "int *f(struct emitter *e, struct durable *d, struct window *w)\n"
                                 f"{{\n    {statement}\n}}\n"}


TEXT_CASES = [
    (ownership, parts("int n = e->window.count & e->window.ring[0]; size(&e->window.list);"), ""),
    (ownership, parts("const struct list *list = &e->window.list; window_clear(&e->window);"), ""),
    (ownership, parts("e->window.other->count = 1; /* e->window.count = 1; */"), ""),
    (ownership, parts("e->window.count = 1;", writer="window"), ""),
    (ownership, parts("e->window.count = 1;", writer="helper"), ""),
    *((ownership, parts(member=member), "emitter.extra is not a part") for member in (
        "bool extra;", "struct list extra;", "struct { int n; } extra;", "struct window extra[2];",
        "void (*extra)(int n);", "struct named { int n; } extra;")),
    *((ownership, parts(statement), "other.c:3: writes emitter.window") for statement in (
        "e->window.count = 1;", "e->window.inner.n |= 1;", "e->window.ring[e->window.count]++;",
        "if (--e->window.count) {}", "e->window.table[1] = 0;", "d->emitter->window.count = 1;",
        "emitter_of(1)->window.count = 1;", "struct emitter *self = e; self->window.count = 1;",
        "w->count = 1;", "*w = (struct window){0};")),
    (ownership, parts("d->emitter = e;"), "writes durable.emitter"),
    (ownership, parts("push(size(0), &e->window.list);"), "push() can write emitter.window"),
    (ownership, parts("push(1, d ? 0 : &e->window.list);"), "push() can write emitter.window"),
    (ownership, parts("fill(e->window.ring);"), "fill() can write emitter.window"),
    (ownership, parts("memset(w, 0, 1);"), "memset() can write emitter.window"),
    (ownership, parts("struct list *list = &e->window.list;"), "list can write emitter.window"),
    (ownership, parts("return &e->window.count;"), "returns a pointer into emitter.window"),
    (ownership, {"mesh/a.h": ""}, "no header defines struct durable"),
    (layers, {"proto/a.c": "#include <stdio.h>\n"}, "proto/a.c:1: <stdio.h> is not among"),
    (layers, {"mesh/filter/a.c": "#include <time.h>\n"}, "<time.h> is not among"),
    (layers, {"mesh/filter/a.c": "#include <stdlib.h>\n"}, "<stdlib.h> is for mesh/base"),
    (layers, {"mesh/filter/a.c": "#include <pcre2.h>\n"}, "<pcre2.h> is not among"),
    (layers, {"mesh/filter/regex.c": "#include <pcre2.h>\n"}, ""),
    (layers, {"mesh/filter/filter.c": "#include <pcre2.h>\n"}, "<pcre2.h> is not among"),
    (layers, {"mesh/filter/a.c": '#include "mesh/sessions/s.h"\n', "mesh/sessions/s.h": ""},
     "mesh/filter may not include mesh/sessions"),
    (layers, {"client/ctl/a.c": '#include "mesh/filter/filter.h"\n',
              "mesh/filter/filter.h": ""}, ""),
    (layers, {"client/ctl/a.c": '#include "mesh/filter/parser.h"\n', "mesh/filter/parser.h": ""},
     "client/ctl may not include mesh/filter/parser.h"),
    (layers, {"common/a.c": "#include <czmq.h>\n"}, "<czmq.h> is not for common"),
    (layers, {"common/a.c": '#include "daemon/d.h"\n', "daemon/d.h": ""},
     "common may not include daemon/d.h"),
    (layers, {"client/a.c": '#include "common/keyfile.h"\n', "common/keyfile.h": ""}, ""),
    (layers, {"proto/a.c": '#include "mesh/mesh.h"\n', "mesh/mesh.h": ""},
     "proto may not include mesh/mesh.h"),
    (layers, {"daemon/a.c": '\n#include "mesh/filter/log.h"\n', "mesh/filter/log.h": ""},
     "daemon/a.c:2: daemon may not include mesh/filter/log.h"),
    (layers, {"daemon/a.c": '#include "mesh/mesh.h"\n', "mesh/mesh.h": '#include "mesh/words.h"\n',
              "mesh/words.h": ""}, ""),
    (layers, {"mesh/base/a.c": '#include "mesh/filter/log.h"\n', "mesh/filter/log.h": ""},
     "mesh/base may not include mesh/filter"),
    (layers, {"mesh/filter/a.c": '#include "mesh/topics/t.h"\n', "mesh/topics/t.h": ""},
     "mesh/filter may not include mesh/topics"),
    (layers, {"mesh/membership/a.c": '#include "mesh/filter/log.h"\n', "mesh/filter/log.h": ""},
     "mesh/membership may not include mesh/filter"),
    (layers, {"mesh/sessions/a.c": '#include "mesh/service_base/r.h"\n',
              "mesh/service_base/r.h": ""},
     "mesh/sessions may not include mesh/service_base"),
    (layers, {"mesh/service_base/a.c":
              '#include "mesh/directory/o.h"\n#include "mesh/sessions/s.h"\n',
              "mesh/directory/o.h": "", "mesh/sessions/s.h": ""}, ""),
    (layers, {"mesh/durable/a.c": '#include "mesh/emit/e.h"\n', "mesh/emit/e.h": ""},
     "only through mesh/emit/api/"),
    (layers, {"mesh/emit/a.c": '#include "mesh/emit/api/i.h"\n', "mesh/emit/api/i.h": ""},
     "that is for mesh/durable"),
    *((layers, {"mesh/durable/a.c": f'#include "mesh/emit/api/i.h"\nint n = {name}();\n',
                "mesh/emit/api/i.h": '#include "mesh/emit/e.h"\n',
                "mesh/emit/e.h": '#include "mesh/emit/p.h"\nint e_count(void);\n',
                "mesh/emit/p.h": "int p_count(void);\n"}, finding)
      for name, finding in (("e_count", ""), ("p_count", "a.c:2: p_count is in mesh/emit/p.h"))),
    (layers, {"mesh/topics/a.c": '#include "mesh/mesh.h"\n', "mesh/mesh.h": ""},
     "that points up"),
    (layers, {"mesh/filter/a.c": '#include "b.h"\n', "mesh/filter/b.h": ""}, "is not rooted"),
    (layers, {"mesh/filter/a.c": '#include "mesh/filter/gone.h"\n'}, "does not exist"),
    (layers, {"client/a.c": '#include "mesh/mesh.h"\n', "mesh/mesh.h": ""},
     "client may not include mesh/mesh.h"),
    (layers, {"client/a.c": "#include <cjson/cJSON.h>\n"}, "<cjson/cJSON.h> is not for client"),
    (layers, {"bench/a.c": '#include "client/loop.h"\n', "client/loop.h": ""},
     "bench may not include client/loop.h"),
    (layers, {"tests/sim/a.c": '#include "mesh/filter/log.h"\n', "mesh/filter/log.h": ""},
     "tests/sim may not include mesh/filter/log.h"),
    (layers, {"proto/a.h": '#include "proto/b.h"\n', "proto/b.h": '#include "proto/a.h"\n'},
     "in a circle"),
    (layers, {"proto/a.c": "#include <stdint.h>\n", "proto/a.h": ""}, "its own header"),
    (structure, calls(*(f"mesh/{stem}.c" for stem in "abcd")), ""),
    (structure, calls(*(f"mesh/{stem}.c" for stem in "abcde")), "cycle in mesh/: 5 files"),
    (structure, calls("daemon/http/a.c", "daemon/base/b.c"), "calls to a higher layer: 1"),
    (structure, {"mesh/a.c": "void b_run(void)\n{\n}\n"}, "named after their file: 0.0%"),
    (structure, {"mesh/a.h": "/* a.h\n * Functions: b_. */\n"}, "legend: 1"),
    (structure, {"mesh/a.h": "int was_told;\n" * 2000}, "dialect words in identifiers: 2000"),
    (sizes, {"mesh/a.c": "\n" * 901}, "901 lines"),
    (sizes, {"mesh/a.c": "\n" * 900}, ""),
    (sizes, {"mesh/a.c": LONG_FUNCTION}, "mesh/a.c:2: a function of 73 lines"),
    (sizes, {"mesh/a.c": "/*" + "x" * 99 + "*/\n"}, "103 columns"),
    (sizes, {"tests/a.sh": "#" + "x" * 100 + "\n"}, "101 columns"),
    (sizes, {"mesh/a.c": DEEP}, "mesh/a.c:7: nested 5 deep"),
    (sizes, {"mesh/a.c": DEEP.replace("if (a) {\n", "", 1).replace("}}", "}", 1)}, ""),
    (banned, {"daemon/a.c": "void f(char *a)\n{\n    strcpy(a, a);\n}\n"},
     "daemon/a.c:3: strcpy() is banned"),
    (banned, {"client/a.c": "int f(char *a) { return atoi (a); }\n"}, "atoi() is banned"),
    (banned, {"mesh/a.c": "long f(void) { return time(0); }\n"}, "time() has no place"),
    (banned, {"daemon/a.c": "long f(void) { return time(0); }\n"}, ""),
    (banned, {"daemon/a.c": "/* strcpy(a, b) */ char *a = \"strcpy(a)\"; // sprintf(x)\n"}, ""),
    (banned, {"daemon/a.c": "int f(void) { return thrd_create(0, 0, 0); }\n"}, "thrd_create()"),
    (banned, {"daemon/a.c": "int f(void) { return my_rand(x.time(1)); }\n"}, ""),
    (banned, {"daemon/a.h": "typedef struct a { int b; } a;\n"}, "no typedef of a struct"),
    (pointers, {"proto/a.c": "int f(const uint8_t *in)\n{\n    return *(in + 1);\n}\n"},
     "proto/a.c:3: arithmetic with the pointer in"),
    (pointers, {"proto/a.c": "void f(const uint8_t *in) { in++; }\n"}, "pointer in"),
    (pointers, {"proto/a.c": "int f(const uint8_t *in) { return in[1]; }\n"}, "bytes at in"),
    (pointers, {"proto/a.c": "void f(void *a) { struct b *c = (struct b *)a; g(c); }\n"}, "a cast"),
    (pointers, {"proto/reader.c": "int f(const uint8_t *in) { return *(in + 1); }\n"}, ""),
    (pointers, {"proto/a.c": "int f(struct b *c, int n) { return c->n + sizeof(char *) * n; }\n"},
     ""),
    (documents, {"proto/a.c": ""}, "proto/README.md:1: is missing"),
    (documents, {"mesh/README.md": "", "mesh/filter/a.c": ""},
     "mesh/filter/README.md:1: is missing"),
    (documents, {"README.md": "\nTO" + "DO: more\n"}, "README.md:2: TO" + "DO"),
    (documents, {"README.md": "see /home/me/x\n"}, "/home/me lies outside"),
    (documents, {"README.md": "see ../../shared/x\n"}, "lies outside"),
    (documents, {"README.md": "as SEMANTICS.md says\n"}, "SEMANTICS.md is no document"),
    (documents, {"README.md": "a\n**2026-01-31: b.** c\n"}, "README.md:2: 2026-01-31: a document"),
    (documents, {"README.md": "```\na\n```\n\n## 2026-01-31\n"}, "README.md:5: 2026-01-31"),
    (documents, {"README.md": "`a` was measured 2026-01-31: `b`\n"}, "README.md:1: 2026-01-31"),
    (documents, {"README.md": "| a | 2026-01-31 |\n"}, "README.md:1: 2026-01-31"),
    (documents, {"README.md": "```\n2026-01-31T08:40:01Z info\n```\n`--since 2026-01-31`\n"}, ""),
    (documents, {"README.md": "see [it](gone.md)\n"}, "gone.md is dead"),
    (documents, {"README.md": "[it](a/b.md) [web](https://example.org/#a)\n", "a/b.md": ""}, ""),
    (documents, {"README.md": "## A: b (c)\n[it](#a-b-c) [other](b.md#d)\n", "b.md": "# D\n"}, ""),
    (documents, {"README.md": "see [it](b.md#d)\n", "b.md": "```\n# D\n```\n"}, "b.md#d has no"),
    (documents, {"README.md": "| a |\n|---|\n| b |\n\n| c |\n"}, "README.md:5: rows of a table"),
    (documents, {"README.md": "a\n| b |\n|---|\n| c |\n```\n| d |\n```\n"}, ""),
    (documents, {"README.md": "`weftctl session ls -f \"$Principal is 'a'\"`\n"}, "single quotes"),
    (documents, {"README.md": "`weftctl session ls -f '$Principal is \"a\"' -s \"$NODE\"`\n"}, ""),
    (documents, {"README.md": "| a |\n|---|\n| b | |\n"}, "README.md:3: has 2 cells, its header 1"),
    (documents, {"README.md": "| a | b |\n|---|---|\n| c |\n"}, "README.md:3: has 1 cells"),
    (documents, {"README.md": "| a |\n|---|\n| `b \\| c` |\n"}, ""),
    (documents, MANUAL, ""),
    (documents, {**MANUAL, "docs/c.md": ""}, "mkdocs.yml:1: does not list docs/c.md"),
    (documents, {**MANUAL, "docs/c.md": ""}, "docs/README.md:1: does not list docs/c.md"),
    (documents, {**MANUAL, "docs/a/b.md": "# B\n\nTLS\n"}, "paragraph has 'SSE'"),
    (documents, {**MANUAL, "docs/a/b.md": f"# B\n\nC\n\n{TERMS}\n"}, "paragraph has 'SSE'"),
    (documents, {**MANUAL, "docs/a/b.md": "# B\n\nprocesses\n"}, "paragraph has 'SSE'"),
    (documents, {**MANUAL, "docs/a/b.md": f"# B\n\nC\n\n## {TERMS}\n"}, ""),
    (documents, {**MANUAL, "a.py": "# see docs/a/c.md\n"}, "a.py:1: docs/a/c.md does not exist"),
    (documents, {**MANUAL, "a.py": "# see docs/a/b.md\n"}, ""),
    (documents, released("docs/a/b.md", "docs/a/b.md#b"), ""),
    (documents, released("docs/c.md"), "txt:2: a release refers to docs/c.md, which is gone"),
    (documents, released("docs/a/b.md#c"), "txt:2: a release refers to docs/a/b.md#c, which"),
    (documents, {**released("docs/c.md"), "docs/c.md": MOVED}, ""),
    (documents, {**released("docs/c.md"), "docs/c.md": "# C\n"}, "does not list docs/c.md"),
    (documents, {**released(), "docs/c.md": MOVED}, "does not list docs/c.md"),
    (documents, {"daemon/README.md": "", "daemon/a.h": ""}, "no source includes this header"),
    (documents, {"tests/README.md": "", "tests/unit/proto/test_gone.c": ""}, "mirrors no source"),
    (documents, {"tests/README.md": "", "tests/unit/proto/test_a_more.c": "",
                 "proto/README.md": "", "proto/a.c": ""}, ""),
    (headers, {"mesh/a.h": "uint8_t f(void);\n"}, "mesh/a.h:1: does not compile"),
    (headers, {"daemon/a.h": "static const int a = 1;\n"}, "redefinition of"),
    (headers, {"daemon/a.h": "#ifndef A\n#define A\nstruct a { int b; };\n#endif\n"}, ""),
    (headers, {"client/weft.h": "#ifndef A\n#define A\nint f(int new);\n#endif\n"}, "weft.h:1"),
    (_plant, bug_table("-b;", "+b(PLANTED);"), ""),
    (_plant, {**bug_table("-b;"), "tests/sim/check_a.c": ""}, "no bug has both `proves check_a`"),
    (_plant, {**bug_table("-b;", "check a", "proves check_a"), "tests/sim/check_a.c": ""}, ""),
    (_plant, bug_table(" b;", "-a;", "+a(PLANTED);"), ""),
    (_plant, bug_table("-a;", "+a(PLANTED);"), "txt:3: the lines to find stand 2 times in"),
    (_plant, bug_table("-d;", "+d(PLANTED);"), "stand 0 times in mesh/a.c"),
    (_plant, bug_table("+d(PLANTED);"), "stand 0 times in mesh/a.c"),
    (_plant, bug_table("-b;", "+b;", "in mesh/no.c", "-b;"), "txt:6: the lines to find stand 0"),
    (_plant, bug_table("-b;", "in mesh/a.h", "-b;"), "txt:5: this line has no meaning"),
    (_plant, bug_table("-b;", "bug b: again"), "txt:5: this line has no meaning"),
    (_plant, bug_table("-b;", "bug c: unfinished"), "c needs a place and the invariant"),
    (_plant, bug_table("-b;", invariants="| I1 S | It holds | |"), "lists no checker"),
    (_plant, bug_table("-b;", invariants="| I1, I2 S | They hold | `check_a` |"),
     "I2 has a checker, but no bug"),
]

# As above, compiled to objects first.
OBJECT_CASES = [
    ({"mesh/filter/log.c": "long time(long *);\nlong log_now(void) { return time(0); }\n"},
     "mesh/filter/log.c:1: uses time"),
    ({"mesh/filter/log.c": "void free(void *);\nvoid log_f(void *a) { free(a); }\n"},
     "calls free()"),
    ({"mesh/base/pool.c": "void free(void *);\nvoid pool_f(void *a) { free(a); }\n"}, ""),
    ({"mesh/filter/log.c": "int puts(char *);\nvoid log_f(char *a) { puts(a); }\n"}, "uses puts"),
    ({"mesh/base/require.c": "int fputs(char *, void *);\nextern void *stderr;\n"
                             "void require_f(char *a) { fputs(a, stderr); }\n"}, ""),
    ({"mesh/filter/log.c":
      "int pcre2_match_8(void);\nint log_f(void) { return pcre2_match_8(); }\n"},
     "PCRE2 is for the filters"),
    ({"mesh/base/map.c": "int log_f(void);\nint map_f(void) { return log_f(); }\n",
      "mesh/filter/log.c": "int log_f(void) { return 1; }\n"},
     "mesh/base/map.c:1: uses log_f of mesh/filter/log.c: mesh/base may not include mesh/filter"),
    ({"daemon/loop.c": "int log_f(void);\nint loop_f(void) { return log_f(); }\n",
      "mesh/filter/log.c": "int log_f(void) { return 1; }\n"},
     "daemon may not include mesh/filter/log.h"),
    ({"daemon/loop.c": "int mesh_f(void);\nint loop_f(void) { return mesh_f(); }\n",
      "mesh/mesh.c": "int mesh_f(void) { return 1; }\n"}, ""),
    ({"mesh/filter/log.c": "int mesh_f(void);\nint log_f(void) { return mesh_f(); }\n",
      "mesh/mesh.c": "int mesh_f(void) { return 1; }\n"}, "that points up"),
    ({"mesh/filter/log.c": "int slots_f(void);\nint log_f(void) { return slots_f(); }\n",
      "client/slots.c": "int slots_f(void) { return 1; }\n"}, "uses slots_f, which is not among"),
    ({"daemon/loop.c": "int slots_f(void);\nint loop_f(void) { return slots_f(); }\n",
      "client/slots.c": "int slots_f(void) { return 1; }\n"}, ""),
    ({"proto/kind.c": "int kinds_n;\nint kind_f(void) { return kinds_n++; }\n"},
     "4 bytes of writable data"),
    ({"proto/kind.c": "static int n;\nint kind_f(void) { return n++; }\n"}, "writable data"),
    ({"mesh/filter/log.c": "void *memcpy(void *, const void *, unsigned long);\n"
                           "void log_f(void *a, void *b) { memcpy(a, b, 999); }\n"}, ""),
]

GOOD = ["-O2", "-fPIE", "-pie", "-fstack-protector-all", "-Wl,-z,relro,-z,now,-z,noexecstack"]
ELF_CASES = [
    (GOOD, ""),
    (["-O2", "-no-pie", "-fno-pie"] + GOOD[3:], "is not a PIE"),
    (GOOD + ["-Wl,-z,norelro"], "has no full RELRO"),
    (GOOD + ["-Wl,-z,lazy"], "has no full RELRO"),
    (GOOD + ["-Wl,-z,execstack"], "has an executable stack"),
    (GOOD + ["-fno-stack-protector"], "has no stack canaries"),
    (GOOD + ["-Wl,-rpath,/tmp"], "has an RPATH"),
]


def plant(root, tree):
    for path, text in tree.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text, encoding="utf-8")


def text_case(root, lint, tree):
    plant(root, tree)
    return lint.check(root)


def object_case(root, tree):
    plant(root, tree)
    for path in tree:
        library = "weft_" + path.split("/")[0] + "_objects.dir"
        target = root / "build" / "CMakeFiles" / library / (path + ".o")
        target.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["cc", "-c", "-w", "-O1", "-fno-builtin", "-o", str(target),
                        str(root / path)], check=True)
    return symbols.check(root, root / "build")


def elf_case(root, flags):
    plant(root, {"a.c": "int main(int c, char **v) { char a[64]; a[c & 63] = v[0][0]; "
                        "return a[v[0][1] & 63]; }\n"})
    (root / "bin").mkdir()
    subprocess.run(["cc", "-w", *flags, "-o", str(root / "bin/weftd"), str(root / "a.c")],
                   check=True)
    return elf.check(root, root)


def cases():
    for lint, tree, expected in TEXT_CASES:
        yield lint.__name__, text_case, (lint, tree), expected
    for tree, expected in OBJECT_CASES:
        yield "symbols", object_case, (tree,), expected
    for flags, expected in ELF_CASES:
        yield "elf", elf_case, (flags,), expected


def main():
    wanted, failed, proved = sys.argv[1:], 0, 0
    for name, run, arguments, expected in cases():
        if wanted and name not in wanted:
            continue
        root = pathlib.Path(tempfile.mkdtemp(prefix="weft-lint-"))
        try:
            found = [str(finding) for finding in run(root.resolve(), *arguments)]
        finally:
            shutil.rmtree(root)
        proved += 1
        if (not found) if expected == "" else any(expected in text for text in found):
            continue
        failed += 1
        print(f"{name}: planted {arguments}\n  expected: {expected or 'nothing'}\n  found: {found}")
    print(f"{proved} cases, {failed} failed")
    sys.exit(1 if failed or not proved else 0)


if __name__ == "__main__":
    main()
