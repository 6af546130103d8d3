#!/usr/bin/env python3
"""Join C files into groups that are compiled as one, so that the compiler reads their headers once.

    unity.py COMPILER ROOT OUT LISTS

Each line of LISTS has a name and sources with the same flags, separated by semicolons. For each group of several
sources, this writes OUT/NAME.N.c, and prints its path and its sources in the same form. unity.cmake calls it.

Joined files share their static names and macros. Two static functions of one name do not compile. Worse, two static
variables silently become one, and a macro silently changes the files after its own. So files are joined only if each
name that one of them defines, itself or in a header, is either unknown to the other or comes from the same header.
A file stays alone if its names cannot be seen without a preprocessor, or if it reuses a name of a system header that
any source of its line includes. So does one with a header of the kernel, which may repeat the C library's structures.
"""
import functools
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import NamedTuple

# A larger group saves little more, and keeps one core busy while the others are done.
GROUP_FILES_MAX = 24

NOT_CODE = re.compile(r'/\*[^*]*\*+(?:[^/*][^*]*\*+)*/|//.*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'')
DIRECTIVE = re.compile(r"\n[ \t]*#[ \t]*(\w+)(.*)")
INCLUDE = re.compile(r'#[ \t]*include[ \t]*"([^"]+)"')
SYSTEM_INCLUDE = re.compile(r"#[ \t]*include[ \t]*(<[^>]+>)")
BODY = re.compile(r"\n\{\n(?:[ \t].*\n|\w+:.*\n|\n)*\}")  # As clang-format writes it. Skipping it only saves time.
TOKEN = re.compile(r"\w+|\S")
WORD = re.compile(r"\w+")
USE = re.compile(r"(?:\.|->|struct |union |enum )?\w+\(?")  # A word, with what tells members, tags and calls apart.
TAGS = ("struct", "union", "enum")
OPERATORS = {"static_assert", "_Static_assert", "__attribute__", "_Alignas", "alignas", "_Atomic", "__typeof__"}


class File(NamedTuple):
    """Tags are named "struct x". A macro also changes members, so each word is mentioned as "#x" too."""
    defined: set[str]  # At file scope, and private to whoever includes the file.
    mentioned: set[str]
    includes: list[str]
    system_includes: list[str]
    is_opaque: bool  # It may define other names, or change what its headers mean.


# ---- The names of a file ---------------------------------------------------------------------------------------------


def statements(tokens: Sequence[str]) -> Iterator[list[tuple[int, str]]]:
    """The declarations at file scope, with the depth of each token in brackets. Functions lose their bodies."""
    statement: list[tuple[int, str]] = []
    depth, in_function = 0, False
    for token in tokens:
        depth -= token in ")]}"
        if depth == 0 and token == "{" and statement and statement[-1][1] == ")" and (0, "=") not in statement:
            in_function = True
        if depth == 0 or not in_function:
            statement.append((depth, token))
        if depth == 0 and token == ("}" if in_function else ";"):
            yield statement
            statement, in_function = [], False
        depth += token in "([{"


def declared_in(statement: list[tuple[int, str]]) -> tuple[set[str], set[str]]:
    """The functions, variables and typedefs of a declaration, and its tags and enumerators."""
    declarators, types = set(), set()
    words = ["", "", *(token for _, token in statement), ""]
    in_value, enum_depth = False, None
    for at, (depth, token) in enumerate(statement, 2):
        earlier, previous, following = words[at - 2], words[at - 1], words[at + 1]
        if depth == 0 and token in "=,":
            in_value = token == "="
        elif token == "{" and "enum" in (earlier, previous):
            enum_depth = depth + 1
        elif token == "}":
            enum_depth = None
        elif not WORD.match(token) or token in OPERATORS:
            continue
        elif previous in TAGS:
            types |= {f"struct {token}"} if following == "{" else set()
        elif depth == enum_depth and previous in "{,":
            types.add(token)
        elif depth == 0 and not in_value:
            # In "type (*name)(void)", the type stands before a parenthesis, too.
            if following in ("(", "[", "=", ",", ";", "__attribute__") and words[at + 1:at + 3] != ["(", "*"]:
                declarators.add(token)
        elif depth == 1 and not in_value and (words[at - 2:at] == ["(", "*"] or
                                              words[at - 3:at] == ["(", "*", "const"]):
            declarators.add(token)
    return declarators, types


@functools.cache
def read(root: str, path: str) -> File:
    text = "\n" + pathlib.Path(path).read_text(encoding="utf-8").replace("\\\n", " ")
    code = NOT_CODE.sub(" ", text)
    directives = DIRECTIVE.findall(code)
    macros = {WORD.findall(rest)[0] for kind, rest in directives if kind in ("define", "undef")}
    defined, external, is_opaque = macros | {f"#{macro}" for macro in macros}, set(), False
    for statement in statements(TOKEN.findall(BODY.sub("{}", DIRECTIVE.sub("", code)))):
        declarators, types = declared_in(statement)
        is_private = (0, "static") in statement or (0, "typedef") in statement
        defined |= types | (declarators if is_private else set())
        external |= declarators
        # A macro at file scope may define anything.
        is_opaque |= statement[0][1] not in OPERATORS and statement[1:2] == [(0, "(")]
    uses = set(USE.findall(code))
    mentioned = external | {f"#{word}" for word in WORD.findall(" ".join(uses))}
    if path.endswith(".h"):
        # The parameters and local variables of a header merely hide the static names of another file.
        mentioned |= {use[:-1] for use in uses if use.endswith("(")}
    else:
        mentioned |= {use.removesuffix("(") for use in uses}
        kinds = " ".join(kind for kind, rest in directives if "GCC unroll" not in rest)
        is_opaque |= "##" in code or re.search("pragma|(define|undef).*include", kinds) is not None
    includes = [os.path.normpath(found) for name in INCLUDE.findall(text)
                for found in (f"{os.path.dirname(path)}/{name}", f"{root}/{name}") if os.path.isfile(found)]
    system_includes = SYSTEM_INCLUDE.findall(code)
    is_opaque |= any(name.startswith("<linux/") for name in system_includes)
    return File(defined, defined | mentioned, includes, system_includes,
                is_opaque or any(not file.endswith(".h") for file in includes))


def with_headers(root: str, source: str) -> set[str]:
    found, pending = {source}, [source]
    while pending:
        more = set(read(root, pending.pop()).includes) - found
        found |= more
        pending += more
    return found


def system_names(compiler: str, root: str, sources: Sequence[str]) -> set[str]:
    """The functions, macros, constants and tags of all system headers that the sources include."""
    files = set[str]().union(*(with_headers(root, source) for source in sources))
    # Those of vector instructions are very large, and all their names begin with an underscore.
    headers = {name for file in files for name in read(root, file).system_includes if "intrin" not in name}
    text = "".join(f"#if __has_include({name})\n#include {name}\n#endif\n" for name in sorted(headers))
    # A header that needs a macro of its own reports an error, but the others are still read.
    code = subprocess.run([compiler, "-D_GNU_SOURCE", "-E", "-P", "-dD", "-x", "c", "-"], input=text, check=False,
                          capture_output=True, encoding="utf-8", errors="replace").stdout
    words = set(re.findall(r"(?:struct )?\w+ ?[({]?", NOT_CODE.sub(" ", DIRECTIVE.sub("", code))))
    return {*re.findall(r"#define (\w+)", code),
            *(word.rstrip(" ({") for word in words if word.endswith(("(", "{")) or word.isupper())}


# ---- Groups ----------------------------------------------------------------------------------------------------------


class Group:
    """Sources that can be compiled as one."""

    def __init__(self, root: str, source: str) -> None:
        self.root, self.sources, self.files = root, [source], with_headers(root, source)
        self.mentioned = set[str]().union(*(read(root, file).mentioned for file in self.files))

    def would_change(self, other: "Group") -> bool:
        """Whether a file that `other` does not include defines a name that `other` mentions."""
        return any(not read(self.root, file).defined.isdisjoint(other.mentioned) for file in self.files - other.files)

    def take(self, other: "Group") -> bool:
        if len(self.sources) >= GROUP_FILES_MAX or other.would_change(self) or self.would_change(other):
            return False
        self.sources += other.sources
        self.files |= other.files
        self.mentioned |= other.mentioned
        return True


def groups_of(root: str, sources: Sequence[str], reserved: set[str]) -> list[list[str]]:
    """The groups that have more than one source."""
    groups: list[Group] = []
    for source in sources:
        single = Group(root, source)
        if any(read(root, file).is_opaque or read(root, file).defined & reserved for file in single.files):
            continue
        if not any(group.take(single) for group in reversed(groups)):
            groups.append(single)
    return [group.sources for group in groups if len(group.sources) > 1]


def main(compiler: str, root: str, out: pathlib.Path, lists: pathlib.Path) -> None:
    sources = {name: [os.path.normpath(path) for path in paths]
               for name, *paths in (line.split(";") for line in lists.read_text().splitlines())}
    for name, paths in sources.items():
        for number, group in enumerate(groups_of(root, paths, system_names(compiler, root, paths))):
            file, text = out / f"{name}.{number}.c", "".join(f'#include "{source}"\n' for source in group)
            if not file.exists() or file.read_text() != text:  # An unchanged group is not compiled again.
                file.write_text(text)
            print(file, *group, sep=";")


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]), pathlib.Path(sys.argv[4]))
