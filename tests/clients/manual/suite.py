"""The programs of docs/start/clients.md, saved and run as the page says. Their libraries come from the cache."""

import os
import re
import shutil
import tempfile
from pathlib import Path

from manual import marked_blocks
from storage import metric
from suite import CACHE, ROOT, command
from waiting import same

PAGE = (ROOT / "docs/start/clients.md").read_text()
LIBRARIES = [
    f"PATH={CACHE / 'python/bin'}{os.pathsep}{os.environ['PATH']}",
    f"CLASSPATH={CACHE / 'java/clients-4.4.0'}/*",
    "GOFLAGS='-gcflags=all=-N -l -dwarf=false'",  # as in the build of tests/clients/go, which has compiled franz-go
]


def run(t):
    programs = marked_blocks(PAGE, "file")
    assert len(programs) == 3, list(programs)
    for name, source in programs.items():
        with t.case(f"{name} prints what the page shows, and commits its offsets"), tempfile.TemporaryDirectory() as folder:
            broker = t.broker()
            Path(folder, name).write_text(source.replace("127.0.0.1:9092", broker.bootstrap))
            for module_file in ["go.mod", "go.sum"]:
                shutil.copy(ROOT / "tests/clients/go" / module_file, folder)
            line = re.search(rf"run\s`([^`]+ {re.escape(name)})`", PAGE)[1]
            printed = command(["env", f"--chdir={folder}", *LIBRARIES, *line.split()])[1]
            same(printed, marked_blocks(PAGE, "output")["stations"])
            same(metric(broker, "group_lag"), 0)
            broker.remove()
