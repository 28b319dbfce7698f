"""Programs that run in namespaces and control groups of their own, such as container engines."""

import subprocess

from suite import command

NAMESPACES = ["--mount", "--net", "--pid", "--uts", "--ipc", "--cgroup"]


class Isolation:
    """Runs the command line `init` as the first process of new namespaces. It must print "isolated", and end with its standard input.

    Its processes are in the child `leaf` of each of the `groups`: a control group with processes cannot pass its controllers on.
    """

    def __init__(self, init, *, groups, leaf, environment, folder, log):
        self.leaves, self.environment, self.log = [group / leaf for group in groups], environment, log
        line = [*joining(groups), *environment, "unshare", *NAMESPACES, "--fork", *joining(self.leaves), *init]
        with open(log, "wb") as errors:
            self.process = subprocess.Popen(line, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)

    def wait(self):
        assert self.process.stdout.readline() == b"isolated\n", self.log.read_text()
        for leaf in self.leaves:
            (leaf / "cgroup.procs").write_text(str(self.process.pid))
        self.init = int(command(["pgrep", "-P", self.process.pid])[1])

    def entering(self):
        """The start of a command line that runs inside."""
        return [*joining(self.leaves), "nsenter", f"--target={self.init}", *NAMESPACES, *self.environment]

    def close(self):
        self.process.communicate()


def joining(groups):
    """The start of a command line that runs in these control groups."""
    return ["sh", "-ec", "".join(f"echo 0 >{group}/cgroup.procs; " for group in groups) + 'exec "$@"', "sh"]
