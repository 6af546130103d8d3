"""Node.js, on which the tests run other projects' clients and servers. The product itself does not need it."""
import functools
import shutil

from .programs import cannot_run, output_of

OLDEST_RELEASE = 26


@functools.cache
def installed_release() -> int:
    """The major version of the `node` on the PATH, or 0 if there is none."""
    return int(output_of("node", "--version").lstrip("v").partition(".")[0]) if shutil.which("node") else 0


def require_nodejs() -> None:
    if installed_release() < OLDEST_RELEASE:
        cannot_run(f"it needs Node.js {OLDEST_RELEASE} or later: put its node and npm first on the PATH")
