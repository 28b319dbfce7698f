"""Tests the commands of `ringlog` on one broker: their output, their exit codes, and what they wait for."""

import fcntl
import json
import os
import re
import struct
import subprocess
import sys
import termios
from pathlib import Path

from broker import RINGLOG
from suite import ROOT, TARGET, TIMEOUT_SECONDS, Skip, closed_pipe, command, wait_until

sys.path.append(str(Path(__file__).resolve().parent))

import balancing
import groups
import mirrors
import questions
import texts
import trouble

# Commands that end by themselves, with arguments that make them print something. `{data}` is the broker's directory.
PRINTING = {
    "topic list": [],
    "topic create": ["new"],
    "topic describe": ["numbers"],
    "topic add-partitions": ["grown", "{next}"],
    "topic delete-records": ["numbers", "--before", "1"],
    "topic offsets": ["numbers"],
    "topic delete": ["new"],
    "config describe": ["--topic", "numbers", "--all"],
    "config diff": [],
    "config set": ["--topic", "numbers", "retention.ms=-1"],
    "config unset": ["--topic", "numbers", "retention.ms"],
    "acl add": ["--allow-principal", "User:alice", "--topic", "guarded"],
    "acl list": [],
    "acl check": ["--principal", "User:alice", "--operation", "read", "--topic", "guarded"],
    "acl remove": ["--all", "--topic", "guarded"],
    "group list": [],
    "group describe": ["readers"],
    "group lag": ["readers"],
    "group reset-offsets": ["readers", "--to-earliest"],
    "group remove-members": ["readers", "--all"],
    "group delete-offsets": ["readers", "numbers"],
    "group delete": ["readers"],
    "transaction list": [],
    "transaction producers": ["numbers"],
    "transaction find-hanging": [],
    "quota set": ["--user", "alice", "producer_byte_rate=1000000"],
    "quota list": [],
    "quota remove": ["--user", "alice", "producer_byte_rate"],
    "cluster info": [],
    "cluster store": [],
    "cluster health": [],
    "cluster check": ["settings"],
    "cluster brokers": [],
    "cluster activity": [],
    "cluster clients": [],
    "cluster log": [],
    "cluster log-dirs": [],
    "cluster features": [],
    "cluster elect-leaders": [],
    "cluster balance": ["--no-preview"],
    "cluster decommission": ["--from", "99"],
    "reassign": ["--sample", "0"],
    "user create": ["alice"],
    "user list": [],
    "user delete": ["alice"],
    "audit": [],
    "profile create": ["mine", "--replace"],
    "profile list": [],
    "profile use": ["--none"],
    "profile delete": ["mine"],
    "completion": ["fish"],
    "consume": ["numbers", "--to-end"],
    "produce": ["numbers", "--json"],
    "mirror status": [],
    "probe": ["in-sync", "--admin", "{admin}"],
    "copy": ["numbers", "numbers-again"],
    "log dump": ["{data}/numbers-0"],
    "log verify": ["{data}/numbers-0"],
    "bench run": [str(ROOT / "benches/workloads/steady.yaml"), "--dry-run"],
    "bench produce": ["--records", "10"],
    "bench consume": ["--topic", "numbers", "--records", "10"],
    "bench latency": ["--records", "10"],
    "bench first-ack": [],
    "bench connections": ["--connections", "10"],
    "bench groups": ["--members", "3", "--seconds", "0.1"],
    "bench transactions": ["--seconds", "0.1", "--warmup", "0"],
    "bench disk": ["{data}", "--seconds", "0.05"],
}
# Commands that run until they are stopped, or need several brokers.
OTHERS = {"serve", "bench ceiling", "cluster quorum", "cluster unregister", "cluster add-voter", "cluster remove-voter",
          "cluster may-stop", "cluster rebuild-quorum", "cluster move-store", "cluster restore-store"}
# Commands that need an open transaction or authentication: see tests/inspection.
OTHERS |= {"transaction describe", "transaction abort", "token create", "token list", "token renew", "token expire"}
# It needs the result of a run: see tests/records.
OTHERS |= {"bench report"}
# Commands that need a bucket: see tests/tiered.
OTHERS |= {"topic list-deleted", "topic restore", "topic purge", "cluster restore", "cluster upload"}
# Commands that need a second cluster: see mirrors.py.
OTHERS |= {f"mirror {verb}" for verb in ["check", "create", "alter", "pause", "resume", "promote", "failover", "delete"]}
# See tests/mirror.
OTHERS |= {"mirror rollback", "mirror verify", "user import"}
# Commands that need the schema registry: see tests/registry.
OTHERS |= {f"schema {verb}" for verb in ["list", "show", "diff", "register", "check", "compatibility", "delete", "verify"]}
# Only the broker or the build of a package starts them, so `--help` does not list them.
HIDDEN = {"watchdog", "manual"}
WITHOUT_BROKER = {"probe", "log dump", "log verify", "bench disk", "profile list", "profile use", "profile delete", "completion"}


def leaves(command_words=()):
    """Every command that `--help` lists."""
    said = command([RINGLOG, *command_words, "--help"])[1]
    listed = re.findall(r"^(?:C|\w[\w ]* c)ommands:\n((?:  .*\n)+)", said, re.MULTILINE)
    if not listed:
        return {" ".join(command_words)}
    names = re.findall(r"^  (\S+)", "".join(listed), re.MULTILINE)
    return set().union(*(leaves((*command_words, name)) for name in names if name != "help"))


def documented():
    """Every command in the documents, by its first two words, with the name of the document."""
    for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
        for code in re.findall(r"```.*?```|`[^`]+`", path.read_text(), re.DOTALL):
            for words in re.findall(r"(?:^|[`$(|;] ?)ringlog ([a-z][a-z-]*(?: [a-z][a-z-]*)?)", code, re.MULTILINE):
                yield words, path.name


class Runner:
    def __init__(self, broker):
        self.broker, self.partitions = broker, 1

    def line(self, name):
        self.partitions += name == "topic add-partitions"
        places = {"data": self.broker.data_dir, "next": self.partitions, "admin": f"127.0.0.1:{self.broker.admin_port}"}
        arguments = [word.format(**places) for word in PRINTING[name]]
        bootstrap = [] if name in WITHOUT_BROKER else ["--bootstrap", self.broker.bootstrap]
        return [str(RINGLOG), *name.split(), *arguments, *bootstrap]

    def prepare(self, name):
        """Creates what the command needs to print something."""
        bootstrap = ["--bootstrap", self.broker.bootstrap]
        if name == "topic delete":
            command([RINGLOG, "topic", "create", "new", "--if-not-exists", *bootstrap])
        elif name == "topic create":
            command([RINGLOG, "topic", "delete", "new", "--if-exists", *bootstrap])
        elif name in {"user list", "user delete"}:
            command([RINGLOG, "user", "create", "alice", *bootstrap], input=b"secret")
        elif name == "profile delete":
            command(self.line("profile create"))
        elif name in {"group list", "group delete"}:
            command([RINGLOG, "consume", "numbers", "--to-end", "--group", "readers", *bootstrap])

    def run(self, name, stdout):
        self.prepare(name)
        return subprocess.run(self.line(name), input=b"more\n" if name in {"produce", "user create"} else b"", stdout=stdout, stderr=subprocess.PIPE,
                              timeout=TIMEOUT_SECONDS)


def copied(broker, topic):
    """Partition, timestamp, key, value and headers of all records, read by librdkafka. Lengths distinguish null (-1) from empty."""
    form = "%p %T %K %S %k %s %h\\n"
    out = subprocess.run(["kcat", "-C", "-b", broker.bootstrap, "-t", topic, "-e", "-q", "-f", form], stdin=subprocess.DEVNULL,
                         stdout=subprocess.PIPE, check=True, timeout=TIMEOUT_SECONDS).stdout
    return sorted(out.splitlines())


def unread(pipe):
    """Number of unread bytes in the pipe."""
    return struct.unpack("i", fcntl.ioctl(pipe, termios.FIONREAD, b"\0" * 4))[0]


def run(t):
    if TARGET == "kafka":
        with t.case("commands"):
            raise Skip("only ringlog has these commands")
        return
    broker = t.broker({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                       "allow.everyone.if.no.acl.found": "true"})
    bootstrap = ["--bootstrap", broker.bootstrap]
    command([RINGLOG, "produce", "numbers", *bootstrap], input="".join(f"{i}\n" for i in range(1000)).encode())
    command([RINGLOG, "topic", "create", "grown", "--partitions", "1", *bootstrap])
    runner = Runner(broker)
    os.environ["XDG_CONFIG_HOME"] = str(broker.home)

    with t.case("each command prints its result, and fails if the disk for its output is full"):
        assert leaves() == set(PRINTING) | OTHERS, leaves() ^ (set(PRINTING) | OTHERS)
        wrong = []
        for name in PRINTING:
            done = runner.run(name, subprocess.PIPE)
            if done.returncode != 0 or not done.stdout:
                wrong.append(f"{name}: exit code {done.returncode}: {done.stdout[-100:]} {done.stderr[-300:]}")
            with open("/dev/full", "wb") as full:
                done = runner.run(name, full)
            if done.returncode != 1 or b"standard output" not in done.stderr:
                wrong.append(f"{name} to a full disk: exit code {done.returncode}: {done.stderr[-300:]}")
        for question in [["--help"], ["--version"], ["topic", "create", "--help"]]:
            with open("/dev/full", "wb") as full:
                done = subprocess.run([RINGLOG, *question], stdout=full, stderr=subprocess.PIPE)
            if done.returncode != 1 or b"standard output" not in done.stderr:
                wrong.append(f"{question} to a full disk: exit code {done.returncode}: {done.stderr[-300:]}")
        assert not wrong, "\n".join(wrong)

    with t.case("topic delete --if-exists reports only the topics that it has deleted"):
        command([RINGLOG, "topic", "create", "present", "-b", broker.bootstrap])
        printed = command([RINGLOG, "topic", "delete", "absent", "present", "--if-exists", "--json", "-b", broker.bootstrap])[1]
        assert json.loads(printed) == {"deleted": ["present"]}, printed

    with t.case("the commands in the documents exist"):
        commands = leaves() | HIDDEN
        folders = {name.split()[0] for name in commands}
        shown = list(documented())
        wrong = [f"{file}: ringlog {words}" for words, file in shown if words not in commands | folders and words.split()[0] not in commands]
        assert len(shown) > 20 and not wrong, wrong

    with t.case("a closed output pipe is not an error"):
        for name in ["topic list", "consume", "log dump", "config describe"]:
            done = runner.run(name, closed_pipe())
            assert (done.returncode, done.stderr) == (0, b""), (name, done.returncode, done.stderr)
        done = subprocess.run([RINGLOG, "--help"], stdout=closed_pipe(), stderr=subprocess.PIPE)
        assert (done.returncode, done.stderr) == (0, b""), done

    with t.case("a group member that cannot print leaves the records to the next member"):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([RINGLOG, "consume", "numbers", "--to-end", "--group", "cut-off", *bootstrap], stdout=full,
                                  stderr=subprocess.PIPE, timeout=TIMEOUT_SECONDS)
        assert done.returncode == 1, done
        printed = command([RINGLOG, "consume", "numbers", "--to-end", "--group", "cut-off", *bootstrap])[1]
        assert "999" in printed.splitlines() and "1" in printed.splitlines(), printed[:100]

    with t.case("SIGTERM ends a consumer whose output pipe is full"):
        command([RINGLOG, "topic", "create", "wide", *bootstrap])
        command([RINGLOG, "produce", "wide", *bootstrap], input=(b"x" * 1000 + b"\n") * 1000)
        stuck = subprocess.Popen([RINGLOG, "consume", "wide", *bootstrap], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

        def ended():
            stuck.terminate()
            return stuck.poll() is not None
        wait_until(lambda: unread(stuck.stdout) >= 60_000, "the pipe to be full")
        wait_until(ended, "the consumer to end", every=0.5)
        stuck.stdout.close()

    with t.case("consume --json | produce --json copies a topic, byte for byte"):
        for topic in ["original", "copy", "spread"]:
            command([RINGLOG, "topic", "create", topic, "--partitions", "3", *bootstrap])
        produce = ["kcat", "-P", "-b", broker.bootstrap, "-t", "original"]
        command([*produce, "-K:", "-H", "trace=1", "-H", "empty="], input=b"k1:v1\nk2:v2\n\xff\x00\xfe:\x80\xc3\x28\xe2\x82\xac\n")
        command([*produce, "-K:", "-Z", "-p", "2"], input=b"deleted:\n:\n")  # a tombstone, and a record without key and value
        command([*produce, "-p", "1"], input=b'{"value": "no record of ours"}\n')
        copy = f"{RINGLOG} consume original --to-end --json {' '.join(bootstrap)} | {RINGLOG} produce %s --json {' '.join(bootstrap)}"
        out = command(["bash", "-e", "-o", "pipefail", "-c", copy % "copy"])[1]
        assert json.loads(out) == {"records": 6}, out
        assert copied(broker, "copy") == copied(broker, "original")
        command(["bash", "-e", "-o", "pipefail", "-c", copy % "spread --repartition"])
        assert {line.split(b" ", 1)[1] for line in copied(broker, "spread")} == {line.split(b" ", 1)[1] for line in copied(broker, "original")}

    with t.case("lines without a JSON record are produced as text, and an incomplete record is an error"):
        text = [RINGLOG, "produce", "text", "--json", *bootstrap]
        assert json.loads(command(text, input=b"1\n{}\n")[1]) == {"records": 2}
        assert command([RINGLOG, "consume", "text", "--to-end", *bootstrap])[1].split() == ["1", "{}"]
        code, _, err = command([RINGLOG, "produce", "cut", "--json", *bootstrap], input=b'{"value":"whole"}\n{"value":"cu', check=False)
        assert code == 1 and "line 2" in err, (code, err)

    with t.case("commands wait for a starting broker, and report it"):
        broker.stop()
        waits = broker.home / "waits.txt"
        with open(waits, "wb") as said:
            creating = subprocess.Popen([RINGLOG, "topic", "create", "early", *bootstrap], stdout=subprocess.PIPE, stderr=said)
        wait_until(lambda: b"trying again" in waits.read_bytes(), "the command to report what it waits for")
        broker.start()
        assert creating.communicate(timeout=TIMEOUT_SECONDS)[0] == b"created topic early\n"
        assert creating.returncode == 0
        code, _, err = command([RINGLOG, "topic", "create", "early", *bootstrap], check=False)
        assert code == 1 and "TOPIC_ALREADY_EXISTS" in err and "trying again" not in err, err
        code, _, err = command([RINGLOG, "topic", "describe", "nothing", *bootstrap], check=False)
        assert code == 1 and "UNKNOWN_TOPIC_OR_PARTITION" in err and "trying again" not in err, err

    with questions.asked(t):
        texts.run(t, broker)
        balancing.run(t, broker)
        groups.run(t)
        mirrors.run(t)
        trouble.run(t)
