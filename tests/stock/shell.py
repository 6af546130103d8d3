"""The test's end of guest_shell.sh."""
import base64
import pathlib
import select
import subprocess

from harness import TIMEOUT


class Guest:
    """An emulator whose standard streams are the guest's second serial port."""

    def __init__(self, process: "subprocess.Popen[str]", log: pathlib.Path) -> None:
        self.process, self.log = process, log
        self._response(10 * TIMEOUT)

    def run(self, script: str, timeout: float = 5 * TIMEOUT) -> str:
        """What a script prints, also as errors. It runs as root, and has to succeed."""
        print(base64.b64encode(script.encode()).decode(), file=self.process.stdin, flush=True)
        code, _, printed = self._response(timeout).partition(" ")
        text = base64.b64decode(printed).decode(errors="replace")
        assert code == "0", f"{script}\nexited with {code}, and printed:\n{text}"
        return text

    def _response(self, timeout: float) -> str:
        assert self.process.stdout is not None
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], timeout)[0] else ""
        if not line:
            self.process.kill()  # The next script would get this one's response.
        assert line, f"the guest does not respond:\n{self.log.read_text(errors='replace')[-4000:]}"
        return line.strip()
