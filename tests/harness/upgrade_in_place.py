"""What the tests of each way of installing need to upgrade in place, without a second build of everything."""
import pathlib
import re

from .programs import ROOT, output_of

VERSION = re.findall(r"project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]
EARLIER = re.sub(r"\d", "0", VERSION)  # It has the same length, so it can replace that in a program.
PRINT_VERSION = "#include <millrace.h>\n#include <stdio.h>\nint main(void) { return puts(millrace_version()) < 0; }\n"


def make_earlier(tree: pathlib.Path) -> None:
    """Make the programs and libraries in a tree report the version EARLIER."""
    for path in tree.rglob("*"):
        if path.is_file() and not path.is_symlink() and (data := path.read_bytes()).startswith(b"\x7fELF"):
            path.write_bytes(re.sub(rb"(?<!\.so\.)" + re.escape(VERSION.encode()), EARLIER.encode(), data))


def clone_with_a_fix(folder: pathlib.Path) -> list[str]:
    """Clone the last commit, add one with the same version number, and return the hashes of both.

    The library of the second reports the version "fixed", from a new source file.
    """
    output_of("git", "clone", "--quiet", "--shared", ROOT, folder)
    client = folder / "client/lib/client.c"
    client.write_text(client.read_text().replace("return MILLRACE_VERSION_TEXT;",
                                                 "extern const char fix_version[];\nreturn fix_version;"))
    (folder / "client/lib/fix.c").write_text('const char fix_version[] = "fixed";\n')
    output_of("git", "-C", folder, "add", "client")
    output_of("git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "fix")
    return output_of("git", "-C", folder, "rev-parse", "HEAD~", "HEAD").split()
