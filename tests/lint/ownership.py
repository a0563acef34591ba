"""Each module under mesh/durable and mesh/emit owns its part of struct durable or struct emitter.

A member of those structs must be a *part*: a struct that a module's header in those folders
declares, or a pointer to one that is named after its header. Only that header and its .c file write
it, and the files that a comment on the member's line adds, as in /* written by a.c, b.c */, with
their headers. A struct that is declared beside the big one needs that comment.

A write is an assignment, an increment or a decrement. So is an address or an array inside the part
that goes to a parameter, variable, field or return value that is not a pointer to const, unless the
called function belongs to the owner. An element of a table that the part points to belongs to the
part if it is a number or a pointer.

The lint reads the text and resolves types from the declarations. It cannot see:
- writes to other objects that a part points to, such as a peer, a session or the context;
- writes through a pointer into a part that its owner has handed out, unless it points to the whole
  part and no other struct contains that type;
- expressions that begin with a cast, a macro or a parenthesis, and casts that remove const;
- writes to a whole big struct, such as its initializer;
- tests, fuzzers and benchmarks, which may write anything.
"""

import pathlib
import re
from collections import Counter
from typing import Iterator, NamedTuple, Optional

from common import Finding, code_only, line_of, main, read, sources

BIG_STRUCTS = ("durable", "emitter")
FOLDERS = ("mesh/durable/", "mesh/emit/")
LOWER_PARTS = ("service_env", "chain_pool")  # their modules are in lower layers

TOKEN = re.compile(r"\w+|->|\+\+|--|<<=|>>=|&&|\|\||[-+*/%&|^=!<>]=|\S")
DIRECTIVE = re.compile(r"^[ \t]*#(?:.*\\\n)*.*", re.M)
ATTRIBUTE = re.compile(r"__attribute__\s*\(\((?:[^()]|\([^()]*\))*\)\)")
WRITTEN_BY = re.compile(r"written by ((?:[\w/]+\.[ch](?:,? and |, )?)+)")
ASSIGNMENTS = {"=", "+=", "-=", "*=", "/=", "%=", "&=", "|=", "^=", "<<=", ">>=", "++", "--"}
QUALIFIERS = {"const", "static", "inline", "extern", "volatile", "restrict", "_Noreturn"}
TYPE_WORDS = {"struct", "union", "enum", "void", "char", "int", "unsigned", "bool", "double"}
KEYWORDS = {"if", "while", "for", "switch", "return", "else"}
# The parameters of the C library's functions, as far as they are used on parts: True is const.
C_LIBRARY = {"memcmp": [True, True], "memcpy": [False, True], "memmove": [False, True],
             "strlen": [True], "sizeof": [True]}


class Type(NamedTuple):
    tag: str  # of the struct or union at its base; empty for any other type
    is_const: bool  # the base
    levels: str  # "[" for each array and "*" for each pointer, the outermost first


class Function(NamedTuple):
    result: Type
    parameters: list[tuple[str, Type]]
    module: str


class Member(NamedTuple):
    name: str  # such as durable.census
    path: str
    line: int
    owners: frozenset[str]  # modules; empty if it is not a part


class Place(NamedTuple):
    """What an expression such as a->b.c[i] designates."""
    type: Type
    member: Optional[Member]  # that contains it
    end: int  # the token after the expression


def module_of(path: str) -> str:
    """Returns foo for foo.c, foo.h and foo_state.h. Nobody owns the header of a big struct."""
    stem = pathlib.PurePath(path).stem
    return stem if stem == "durable_state" else stem.removesuffix("_state")


class Source:
    """The tokens of a file, and its declarations outside of functions."""

    def __init__(self, path: str, text: str) -> None:
        self.path, self.text = path, text
        code = code_only(text)
        for pattern in (DIRECTIVE, ATTRIBUTE):
            code = pattern.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), code)
        matches = list(TOKEN.finditer(code))
        self.tokens = [match[0] for match in matches] + [";"]
        self.offsets = [match.start() for match in matches]
        self.partner: dict[int, int] = {}  # of each bracket
        opened = []
        for at, token in enumerate(self.tokens):
            if token in "([{":
                opened.append(at)
            elif token in ")]}" and opened:
                self.partner[at] = opened.pop()
                self.partner[self.partner[at]] = at
        self.structs: dict[str, dict[str, Type]] = {}
        self.positions: dict[tuple[str, str], int] = {}  # of each struct's fields
        self.functions: dict[str, Function] = {}
        self.bodies: list[tuple[Function, int]] = []
        self.read_file_scope()

    def line(self, at: int) -> int:
        return line_of(self.text, self.offsets[at])

    def split(self, start: int, end: int, separator: str) -> Iterator[tuple[int, int]]:
        at = start
        while at < end:
            if self.tokens[at] == separator:
                yield start, at
                start = at + 1
            at = max(at, self.partner.get(at, at)) + 1
        if start < end:
            yield start, end

    def declarators(self, start: int, end: int) -> Iterator[tuple[int, Type]]:
        """Yields the position and the type of each name that a declaration declares."""
        tokens, at, tag = self.tokens, start, ""
        while tokens[at] in QUALIFIERS:
            at += 1
        is_const = "const" in tokens[start:at]
        if tokens[at] in ("struct", "union", "enum"):
            kind = tokens[at]
            at += tokens[at + 1] != "{"
            tag = "" if kind == "enum" else tokens[at] if tokens[at] != kind else f"{self.path}{at}"
            if tokens[at + 1] == "{":
                if tag:
                    self.read_struct(tag, at + 1)
                at = self.partner[at + 1]
        for first, last in self.split(at + 1, end, ","):
            name = first
            while name < last and (tokens[name] in ("*", "(") or tokens[name] in QUALIFIERS
                                   or tokens[name] in TYPE_WORDS):
                name += 1
            arrays, after = "", name + 1
            while after < last and tokens[after] == "[":
                arrays, after = arrays + "[", self.partner[after] + 1
            yield name, Type(tag, is_const, arrays + "*" * tokens[first:name].count("*"))

    def read_struct(self, tag: str, brace: int) -> None:
        fields = self.structs.setdefault(tag, {})
        for start, end in self.split(brace + 1, self.partner[brace], ";"):
            if self.tokens[start + 1] == "{" and self.tokens[end - 1] == "}":
                self.read_struct(tag, start + 1)  # an anonymous member
                continue
            for at, declared in self.declarators(start, end):
                fields[self.tokens[at]] = declared
                self.positions[tag, self.tokens[at]] = at

    def read_file_scope(self) -> None:
        tokens, start, at = self.tokens, 0, 0
        while at < len(tokens):
            is_body = tokens[at] == "{" and tokens[at - 1] == ")"
            if at > start and (is_body or tokens[at] == ";"):
                for name, result in list(self.declarators(start, at)):
                    if name + 1 < at and tokens[name + 1] == "(":
                        function = self.read_function(name, result)
                        self.bodies += [(function, at)] if is_body else []
            is_end = is_body or tokens[at] == ";"
            at = max(at, self.partner.get(at, at)) + 1
            start = at if is_end else start

    def read_function(self, name: int, result: Type) -> Function:
        parameters = []
        for start, end in self.split(name + 2, self.partner[name + 1], ","):
            at, declared = next(self.declarators(start, end), (start, Type("", False, "")))
            parameters.append((self.tokens[at],
                               declared._replace(levels=declared.levels.replace("[", "*"))))
        function = Function(result, parameters, module_of(self.path))
        self.functions[self.tokens[name]] = function
        return function


class Program:
    """The declarations of all headers, and the members of the big structs."""

    def __init__(self, headers: list[Source]) -> None:
        self.structs = {tag: fields for file in headers for tag, fields in file.structs.items()}
        self.functions = {name: it for file in headers for name, it in file.functions.items()}
        self.homes = {tag: file for file in headers for tag in file.structs}
        self.members = {(big, name): self.read_member(big, name)
                        for big in BIG_STRUCTS for name in self.structs.get(big, ())}
        uses = Counter(field.tag for fields in self.structs.values() for field in fields.values()
                       if "*" not in field.levels)
        self.by_type = {field.tag: member for (big, name), member in self.members.items()
                        for field in [self.structs[big][name]]
                        if member.owners and not field.levels and uses[field.tag] == 1
                        and field.tag not in LOWER_PARTS}

    def read_member(self, big: str, name: str) -> Member:
        file, field = self.homes[big], self.structs[big][name]
        at = file.positions[big, name]
        line = file.line(at)
        comment = WRITTEN_BY.search(file.text.split("\n")[line - 1])
        added = re.findall(r"(\w+)\.[ch]\b", comment[1]) if comment else []
        home = self.homes.get(field.tag)
        is_module = home is not None and field.tag in (module_of(home.path), *BIG_STRUCTS)
        is_part = (home is not None and (not field.levels or field.levels == "*" and is_module)
                   and file.tokens[at - 1] != "}"
                   and (home.path.startswith(FOLDERS) or field.tag in LOWER_PARTS)
                   and (home is not file or bool(added)))
        owners = [module_of(home.path), *added] if home and is_part else []
        return Member(f"{big}.{name}", file.path, line, frozenset(owners))


class Body:
    """Finds the writes in one function."""

    def __init__(self, program: Program, file: Source, function: Function) -> None:
        self.program, self.file, self.function = program, file, function
        self.variables = dict(function.parameters)

    def callee(self, name: str) -> Optional[Function]:
        return self.file.functions.get(name) or self.program.functions.get(name)

    def place(self, at: int) -> Optional[Place]:
        """Follows the expression that begins with the variable or the call at that token."""
        tokens, partner, program = self.file.tokens, self.file.partner, self.program
        current, member = self.variables.get(tokens[at]), None
        if tokens[at + 1] == "(":
            called = self.callee(tokens[at])
            current, at = called.result if called else None, partner[at + 1]
        at += 1
        while current is not None and tokens[at] in ("->", ".", "["):
            if tokens[at] != ".":
                if current.levels[:1] == "*" and current.tag and len(current.levels) == 1:
                    member = program.by_type.get(current.tag)
                current = current._replace(levels=current.levels[1:])
            if tokens[at] == "[":
                at = partner[at] + 1
                continue
            fields = self.file.structs.get(current.tag, program.structs.get(current.tag, {}))
            member = program.members.get((current.tag, tokens[at + 1]), member)
            field, at = fields.get(tokens[at + 1]), at + 2
            if field is not None and current.is_const and "*" not in field.levels:
                field = Type(field.tag, True, field.levels)
            current = field
        return None if current is None else Place(current, member, at)

    def escape(self, at: int, member: Member) -> Optional[str]:
        """Returns where the pointer that begins at that token goes, if it can be written there."""
        tokens, commas = self.file.tokens, 0
        while True:
            at -= 1
            token = tokens[at]
            if token in ")]}":
                at = self.file.partner[at]
            elif token == ",":
                commas += 1
            elif token == "(" and tokens[at - 1].isidentifier() and tokens[at - 1] not in KEYWORDS:
                return self.escape_to_call(tokens[at - 1], commas, member)
            elif token == "return":
                return None if self.function.result.is_const else "returns a pointer into"
            elif token == "=" and commas == 0:
                target = self.variables.get(tokens[at - 1])
                is_const = target and target.is_const and tokens[at - 2] not in (".", "->")
                return None if is_const else f"{tokens[at - 1]} can write"
            elif token in "{;":
                return "a pointer that is not const leads into"

    def escape_to_call(self, name: str, index: int, member: Member) -> Optional[str]:
        called = self.callee(name)
        if called and called.module in member.owners:
            return None
        consts = [it.is_const for _, it in called.parameters] if called else C_LIBRARY.get(name, [])
        return None if consts[index:index + 1] == [True] else f"{name}() can write"

    def write(self, at: int, place: Place, member: Member) -> Optional[str]:
        tokens, levels = self.file.tokens, place.type.levels
        before, after = tokens[at - 1], tokens[place.end]
        is_unary = not (tokens[at - 2][-1].isalnum() or tokens[at - 2] in ")]")
        if after in ASSIGNMENTS or before in ("++", "--"):
            return None if before == "*" and place.type.tag and levels == "*" else "writes"
        is_address = before == "&" and (is_unary or tokens[at - 2] == "return")
        if not is_address and (levels[:1] != "[" or before == "sizeof"):
            return None
        if {tokens[at - 1 - is_address], after} & {"==", "!="} or before == "-":
            return None
        return None if place.type.is_const else self.escape(at, member)

    def writes(self, brace: int) -> Iterator[tuple[int, Member, str]]:
        file, tokens = self.file, self.file.tokens
        for at in range(brace + 1, file.partner[brace]):
            token, before = tokens[at], tokens[at - 1]
            if ((before in "{};" or tokens[at - 2:at] == ["for", "("])
                    and (token in QUALIFIERS or token in TYPE_WORDS or token.endswith("_t"))):
                _, end = next(file.split(at, len(tokens), ";"))
                self.variables.update((tokens[name], it) for name, it in file.declarators(at, end))
            if not token.isidentifier() or before in (".", "->", "struct"):
                continue
            place = self.place(at)
            if place is None:
                continue
            member, how = place.member, None
            if member is not None:
                how = self.write(at, place, member)
            elif place.type.levels == "*" and not place.type.is_const:
                member = self.program.by_type.get(place.type.tag)
                how = member and self.write_whole(at, place, member)
            if member and how:
                yield at, member, how

    def write_whole(self, at: int, place: Place, member: Member) -> Optional[str]:
        """Checks the use of a pointer to a whole part."""
        tokens = self.file.tokens
        if tokens[at - 1] == "*" and tokens[at - 2] in "{};)" and tokens[place.end] == "=":
            return "writes"
        is_argument = tokens[at - 1] in "(," and tokens[place.end] in ",)"
        return self.escape(at, member) if is_argument and tokens[at - 2] not in KEYWORDS else None


def check(root: pathlib.Path) -> Iterator[Finding]:
    texts = {path: read(root, path) for path in sources(root, "common", "proto", "mesh", "daemon")}
    headers = [Source(path, text) for path, text in texts.items() if path.endswith(".h")]
    program = Program(headers)
    for big in BIG_STRUCTS:
        if big not in program.structs:
            yield Finding("mesh", 1, f"no header defines struct {big}")
    relevant = re.compile("|".join([*BIG_STRUCTS, *(f"struct {tag} " for tag in program.by_type)]))
    files = headers + [Source(path, text) for path, text in texts.items()
                       if path.endswith(".c") and relevant.search(text)]
    writers: dict[Member, Counter[str]] = {member: Counter() for member in program.members.values()}
    for file in files:
        for function, brace in file.bodies:
            for at, member, how in Body(program, file, function).writes(brace):
                writers[member][pathlib.PurePath(file.path).name] += 1
                if member.owners and module_of(file.path) not in member.owners:
                    yield Finding(file.path, file.line(at), f"{how} {member.name}, which belongs "
                                  f"to {', '.join(sorted(member.owners))}")
    for member, counts in writers.items():
        if not member.owners:
            names = ", ".join(f"{name} ({count})" for name, count in counts.most_common())
            yield Finding(member.path, member.line, f"{member.name} is not a part that a module's "
                          f"header declares; writers: {names or 'none'}")


if __name__ == "__main__":
    main(check)
