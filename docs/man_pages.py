#!/usr/bin/env python3
"""Make man pages of the manual's reference parts, which docs/reference.py has from the programs.

    docs/man_pages.py FOLDER        writes them there, compressed; the same bytes each time

A page of a program has what it prints with --help, as cli.md has it. The page of the configuration
file has all settings.
"""
import gzip
import pathlib
import re
import sys

DOCS = pathlib.Path(__file__).resolve().parent
PROGRAMS = {"millrace": 1, "millrace-loadgen": 1, "millraced": 8, "millrace-gateway": 8}  # Their sections.
SECTION = re.compile(r"^## (\S+)(?: ([a-z ]+))?\n\n(?:([^`\n]+)\n\n)?```text\n(.*?)^```$", re.DOTALL | re.MULTILINE)
SETTING = re.compile(r"^- `(\S+)`: (.*(?:\n  .*)*)", re.MULTILINE)


def escaped(text: str) -> str:
    """Text that roff prints as it is."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq").replace("`", "\\(ga")
    return re.sub(r"^\.", "\\\\&.", text, flags=re.MULTILINE)


def head(name: str, section: int, version: str, what: str) -> str:
    return (f'.TH {name.upper()} {section} "" "millrace {version}" "Millrace"\n'
            f".SH NAME\n{escaped(name)} \\- {escaped(what)}\n")


def program_pages(reference: str) -> dict[str, str]:
    """File names and texts. The first line of each --help is "NAME VERSION: what it is"."""
    pages: dict[str, str] = {}
    for program, command, note, text in SECTION.findall(reference):
        file = f"{program}.{PROGRAMS[program]}"
        if not command:
            title, text = text.split("\n", 1)
            version, what = re.fullmatch(r"\S+ (\S+): (.*)", title).groups()  # type: ignore
            pages[file] = head(program, PROGRAMS[program], version, what)
        text = escaped(text.strip("\n"))
        note = escaped(re.sub(r"\[(.*?)\]\(.*?\)", r"\1", note)) + "\n.PP\n" if note else ""  # Without links.
        pages[file] += f".SH {command.upper() or 'USE'}\n{note}.nf\n{text}\n.fi\n"
    return pages


def settings_page(reference: str, version: str) -> str:
    settings = "".join(f".TP\n.B {escaped(path)}\n{escaped(' '.join(text.split()))}\n"
                       for path, text in SETTING.findall(reference))
    return (head("millraced.yaml", 5, version, "settings of a Millrace node") +
            ".SH SETTINGS\nA.B stands for the key B in the section A of this YAML file.\n"
            "A setting is empty by default unless its entry says otherwise.\n"
            f"{settings}.SH SEE ALSO\n.BR millraced (8)\n")


def main(folder: pathlib.Path) -> None:
    pages = program_pages((DOCS / "reference/cli.md").read_text())
    version = re.search(r'"millrace (\S+)"', pages["millrace.1"])[1]  # type: ignore
    pages["millraced.yaml.5"] = settings_page((DOCS / "reference/settings.md").read_text(), version)
    folder.mkdir(parents=True, exist_ok=True)
    for file, text in pages.items():
        (folder / f"{file}.gz").write_bytes(gzip.compress(text.encode(), 9, mtime=0))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]))
