"""A real terminal with an interactive shell, in a tmux server of its own."""

import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from suite import TIMEOUT_SECONDS, wait_until


class Terminal:
    """with Terminal() as terminal: terminal.start([RINGLOG, ...]); terminal.shows("text"); terminal.type("y"); terminal.end()"""

    def __init__(self, columns=200, rows=50):
        self.home = Path(tempfile.mkdtemp(prefix="ringlog-test-terminal-"))
        self.commands = 0
        shell = "env -u NO_COLOR -u CI PS1='$ ' HISTFILE=/dev/null bash --norc --noprofile"
        self._tmux("-f", "/dev/null", "-u", "new-session", "-d", "-x", columns, "-y", rows, shell)
        self.shows("$")

    def _tmux(self, *words):
        line = ["tmux", "-S", self.home / "socket", *words]
        environment = {name: value for name, value in os.environ.items() if name != "TMUX"}
        done = subprocess.run(list(map(str, line)), stdin=subprocess.DEVNULL, capture_output=True, check=True, env=environment,
                              timeout=TIMEOUT_SECONDS)
        return done.stdout.decode(errors="replace")

    def start(self, line):
        """Types a command on an empty screen. `line`: a list of words, or a text for the shell. It is read from a file, so that the
        screen has only its output."""
        self.commands += 1
        typed, self.status = self.home / f"line-{self.commands}", self.home / f"status-{self.commands}"
        typed.write_text(line if isinstance(line, str) else shlex.join(map(str, line)))
        begun = self.home / f"begun-{self.commands}"
        # The next prompt writes the exit code, which also works after Ctrl-C.
        self.type(f"PROMPT_COMMAND='echo $? >{self.status}; unset PROMPT_COMMAND'; printf '\\033[H\\033[2J\\033[3J'; : >{begun}; "
                  f'eval "$(<{typed})"')
        wait_until(lambda: begun.exists() and "PROMPT_COMMAND" not in self.screen(), "the shell to start the command")
        return self

    def type(self, text):
        """Types a line."""
        self._tmux("send-keys", "-l", "--", text)
        self.press("Enter")

    def press(self, key):
        """Presses a key, by its name in tmux: `C-c`, `Tab`."""
        self._tmux("send-keys", key)

    def screen(self, colours=False):
        """The text on the terminal, with the lines that have scrolled away. `colours`: with their escape sequences."""
        return self._tmux("capture-pane", "-p", "-J", "-S", "-", *(["-e"] if colours else [])).rstrip()

    def record(self):
        """Returns a file that gets all bytes for the screen from now on, also those that are overwritten at once."""
        file = self.home / f"record-{self.commands}"
        file.touch()
        self._tmux("pipe-pane", f"cat >>{file}")
        return file

    def shows(self, text):
        """Waits for a text, and returns the screen with it."""
        try:
            return wait_until(lambda: (screen := self.screen()) and text in screen and screen, f"the terminal to show {text!r}")
        except AssertionError as late:
            raise AssertionError(f"{late}; it shows:\n{self.screen()}") from None

    def end(self, colours=False):
        """Waits for the end of the command. Returns its exit code and the screen."""
        code = wait_until(lambda: self.status.exists() and self.status.read_text().strip(), "the command on the terminal to end")
        wait_until(lambda: self.screen().endswith("$"), "the prompt")
        return int(code), self.screen(colours)

    def run(self, line, colours=False):
        return self.start(line).end(colours)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._tmux("kill-server")
        shutil.rmtree(self.home, ignore_errors=True)
