"""Runs the commands of the manual as its reader does. A comment `<!-- test NAME -->` marks each block."""

import os
import re

from broker import RINGLOG
from suite import command
from waiting import SECONDS, same


def marked_blocks(text, mark="test"):
    """The code blocks after `<!-- MARK NAME -->`, by name. Further marks are `output` for what a command prints, and `file`."""
    return dict(re.findall(rf"^<!-- {mark} (\S+) -->\n```\w+\n(.*?)^```", text, re.DOTALL | re.MULTILINE))


class Reader:
    """Pastes blocks into a shell in `folder`, with other addresses and paths."""

    def __init__(self, folder, blocks, replacements, bootstrap=""):
        self.folder, self.blocks, self.replacements, self.bootstrap = folder, blocks, replacements, bootstrap
        self.pasted = set()

    def paste(self, name, subject=None):
        """Returns the output. A failure adds the text of `subject.explain()`."""
        assert name in self.blocks, f"the manual has no block {name}"
        commands = self.blocks[name]
        for written, meant in self.replacements.items():
            commands = commands.replace(written, str(meant))
        self.pasted.add(name)
        variables = [f"PATH={RINGLOG.resolve().parent}{os.pathsep}{os.environ['PATH']}", f"RINGLOG_BOOTSTRAP={self.bootstrap}"]
        try:
            return command(["env", f"--chdir={self.folder}", *variables, "bash", "-e", "-c", commands], timeout=SECONDS + 30)[1]
        except AssertionError as problem:
            raise AssertionError(f"the block {name}: {str(problem).split(' -> ', 1)[1]}{subject.explain() if subject else ''}") from None

    def assert_all_pasted(self):
        same(self.pasted, set(self.blocks))
