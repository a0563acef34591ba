"""man_page.py - writes a man page from a program's --help, and from chapters of its manual.

Tables of the manual become lists, because a terminal is too narrow for them: the first cell is the
term, and cells between it and the last one say which column they are from."""

import itertools
import re

LINK = re.compile(r"\[([^\]]+)\]\(([^)]+)\)")


def escaped(text):
    """The text as roff prints it unchanged."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return re.sub(r"^(?=[.'])", "\\\\&", text)


def inline(text):
    """One paragraph of Markdown: `code` and **strong** are bold, links are their words."""
    text = LINK.sub(r"\1", text)
    parts = re.split(r"`([^`]+)`", text)
    out = ""
    for at, part in enumerate(parts):
        if at % 2 == 1:
            out += f"\\fB{escaped(part)}\\fR"
        else:
            out += re.sub(r"\*\*(.+?)\*\*", r"\\fB\1\\fR", escaped(part))
    return re.sub(r"^(?=[.'])", "\\\\&", out)


def example(lines):
    body = [escaped(line) for line in lines]
    return [".PP", ".RS 4", ".EX", *body, ".EE", ".RE"]


def cells(row):
    return [cell.strip().replace("\\|", "|") for cell in re.split(r"(?<!\\)\|", row.strip()[1:-1])]


def table(rows):
    heads, out = cells(rows[0]), []
    for row in rows[2:]:
        first, *between, last = cells(row)
        said = [f"{head}: {cell}" if head else cell
                for head, cell in zip(heads[1:], between) if cell]
        out += [".TP", inline(first), inline("; ".join(said) + ". " if said else "")
                + inline(last)]
    return out


def paragraphs(lines):
    """Markdown without headings as roff."""
    out, at = [], 0
    while at < len(lines):
        line, end = lines[at], at + 1
        if line.startswith("```"):
            while not lines[end].startswith("```"):
                end += 1
            out += example(lines[at + 1:end])
            end += 1
        elif line.startswith("|"):
            while end < len(lines) and lines[end].startswith("|"):
                end += 1
            out += table(lines[at:end])
        elif line.strip():
            mark = re.match(r"(-|\d+\.) +", line)
            while end < len(lines) and lines[end].strip() and \
                    not re.match(r"(-|\d+\.) |```|\|", lines[end]):
                end += 1
            text = " ".join(part.strip() for part in lines[at:end])
            if mark:
                out += [f".IP \"{escaped(mark[1]) if mark[1] != '-' else chr(92) + '(bu'}\" 4"]
                text = text[len(mark[0]):]
            else:
                out += [".PP"]
            out.append(inline(text))
        at = end
    return out


def chapters(markdown):
    """The manual's chapters: those below a heading of the second level."""
    markdown = re.sub(r"^<!--.*?-->\n|^!\[[^]]*\]\([^)]*\)\n", "", markdown,  # and no pictures
                      flags=re.MULTILINE | re.DOTALL)
    out, body, is_in = [], [], False
    for line in markdown.splitlines() + ["## "]:
        heading = re.match(r"(##+) ?(.*)", line)
        if heading is None:
            body.append(line)
            continue
        if is_in:
            out += paragraphs(body)
        body = []
        if len(heading[1]) == 2:
            is_in = heading[2] != ""
        if is_in:
            kind, title = (".SH", heading[2].upper()) if len(heading[1]) == 2 else \
                (".SS", heading[2])
            out.append(f'{kind} "{escaped(title)}"')
    return out


def options(groups):
    out = []
    for title, members in groups:
        if title:
            out.append(f'.SS "{escaped(title)}"')
        for option in members:
            names = ", ".join(f"\\fB{escaped(name)}\\fR" for name in (option.short, option.long)
                              if name)
            argument = f"=\\fI{escaped(option.argument)}\\fR" if option.argument else ""
            if option.is_optional:
                argument = f"[{argument}]"
            out += [".TP", names + argument, escaped(option.text)]
    return out


def rest(lines):
    """The text below the options: examples are indented there."""
    out = []
    for _, part in itertools.groupby(lines, lambda line: (line.startswith("  "), not line)):
        part = list(part)
        if part[0].startswith("  "):
            out += example([line[2:] for line in part])
        elif part[0] and part != ["Examples:"]:
            out += [".PP", escaped(" ".join(line for line in part if line != "Examples:"))]
    return out


def page(name, section, version, help_text, verbs, manual):
    """verbs: (words, their Help); manual: what `chapters` gave."""
    summary = help_text.summary
    short = re.sub(rf"^{name} - ", "", summary).split(": ")[0].split(". ")[0].rstrip(".")
    out = [f'.TH {name.upper()} {section} "" "weft {version}" "weft"',
           ".SH NAME", f"{name} \\- {escaped(short[0].lower() + short[1:])}", ".SH SYNOPSIS"]
    for number, usage in enumerate(help_text.usage):
        out += [".br"] * (number > 0) + [f"\\fB{name}\\fR{escaped(usage[len(name):])}"]
    out += [".SH DESCRIPTION", escaped(re.sub(rf"^{name} - (.)", lambda m: m[1].upper(), summary))]
    if help_text.groups:
        out += [".SH OPTIONS", *options(help_text.groups)]
    if help_text.rest:
        out += [".SH EXAMPLES AND NOTES", *rest(help_text.rest)]
    if verbs:
        out.append(".SH SUBCOMMANDS")
    for words, verb in verbs:
        own = [group for group in verb.groups if group[0] == "" and group[1][0].long != "--help"]
        out += [f'.SS "{escaped(words)}"', f"\\fB{escaped(verb.usage[0])}\\fR", ".PP",
                escaped(verb.summary), *options(own), *rest(verb.rest)]
    return "\n".join(out + manual) + "\n"
