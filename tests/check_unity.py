#!/usr/bin/env python3
"""Check that tests/support/unity.py sees each static variable that the compiler has seen.

The quickstart compiles groups of files as one. If the script misses a name, most collisions are compiler errors, but
two variables of one name silently become one.

    check_unity.py ROOT BUILD     prints one line a fault; exits 1 if there was any
    check_unity.py --self-test    shows that such a variable is found, and that colliding files are kept apart
"""
import pathlib
import re
import subprocess
import sys
import tempfile

from support import checks, unity


def is_seen(root: str, source: str, variable: str) -> bool:
    def knows(file: str) -> bool:
        return unity.read(root, file).is_opaque or variable in unity.read(root, file).defined

    return knows(source) or any(map(knows, unity.with_headers(root, source)))


def check(root: pathlib.Path, build: pathlib.Path) -> tuple[int, list[str]]:
    sources = {str(found): name for _, name in checks.c_files(root) if name.endswith(".c")
               for top, rest in [name.split("/", 1)] for found in (build / top).glob(f"CMakeFiles/*.dir/{rest}.o")}
    if not sources:
        return 0, []
    listing = subprocess.run(["nm", "-A", *sources], check=True, capture_output=True, text=True).stdout
    # The compiler's own names begin with an underscore, and those of variables within functions have a dot.
    variables = re.findall(r"^(.+\.o):\w+ [bdr] ([a-z]\w*)$", listing, re.MULTILINE)
    return len(sources), [f"{sources[file]}:1: tests/support/unity.py does not see the static variable {variable}"
                          for file, variable in variables
                          if not is_seen(str(root), str(root / sources[file]), variable)]


# A title, two files that must not be joined, and their headers.
COLLISIONS: list[tuple[str, str, str, dict[str, str]]] = [
    ("variables", "static int n;", "static int m, *n;", {}),
    ("a pointer to a function", "static int (*n)(void);", "static int (*const n[2])(void);", {}),
    ("a variable of an unnamed type", "static struct {\n    int a;\n} n = {1};", "static int n;", {}),
    ("functions", "static int f(void)\n{\n    return 1;\n}", "static int f(void) { return 2; }", {}),
    ("a function of the C library", "static int link(void) { return 1; }", "void b(void) { link(0, 0); }", {}),
    ("a system header", "static int pause;", "#include <unistd.h>", {}),
    ("a header of the kernel", "#include <linux/tcp.h>", "#include <netinet/tcp.h>", {}),
    ("enumerators", "enum { A, N = 1 };", "enum e { N };", {}),
    ("structures", "struct s { int a; };", "struct s { long a; };", {}),
    ("a macro and a member", "#define size 1", "int b(void) { return s.size; }", {}),
    ("a header's function", "static int f;", '#include "b.h"', {"b.h": "int f(void);"}),
    ("macros of headers", '#include "a.h"', '#include "b.h"', {"a.h": "#define N 1", "b.h": "#define N 2"}),
    ("a macro for a header", "#include <lz4.h>", "#define LZ4_STATIC_LINKING_ONLY\n#include <lz4.h>", {}),
    ("names from a macro", '#include "a.h"\nCOUNTER(n);', "static int n_total;",
     {"a.h": "#define COUNTER(x) static int x##_total"}),
]
UNRELATED = ('#include "a.h"\nstatic int size;\nint a(void) { return one() + size; }',
             '#include "a.h"\nint a(void);\nint b(struct s *s) { return one() + a() + s->size; }',
             {"a.h": "struct s { int size; };\nstatic inline int one(void) { return 1; }\nvoid set(int size);"})


def are_joined(first: str, second: str, headers: dict[str, str]) -> bool:
    with tempfile.TemporaryDirectory() as root:
        checks.plant(pathlib.Path(root), {"a.c": first, "b.c": second, **headers})
        sources = [f"{root}/a.c", f"{root}/b.c"]
        reserved = unity.system_names("cc", root, sources)
        return any(unity.groups_of(root, order, reserved) for order in (sources, sources[::-1]))


def self_test() -> int:
    failures = [f"{title}: the files were joined" for title, first, second, headers in COLLISIONS
                if are_joined(first, second, headers)]
    failures += [] if are_joined(*UNRELATED) else ["unrelated files were not joined"]
    print(*failures, sep="\n")
    good = {"node/a.c": "static int first, *second;\nint a(void) { static int own; return own + first + *second; }\n"}
    hidden = {"node/b.c": "#define LOCAL static\nLOCAL int count;\nint b(void) { return count++; }\n"}
    return int(checks.self_test(check, good, [("static by a macro", hidden, "does not see the static variable count")],
                                checks.compile_planted)) or len(failures)


if __name__ == "__main__":
    sys.exit(checks.main(check, self_test))
