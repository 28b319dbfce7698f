"""`ringlog produce`: the same records as kcat writes, and refusals that tell where to continue."""

import json
import subprocess
import tempfile
from pathlib import Path

from suite import TIMEOUT_SECONDS
from tools import finished

WITHOUT_TIME = r"%K %S %k %s %h\n"


def like_kcat(t, tools):
    with t.case("produce writes the same headers, tombstones and keys as kcat"):
        lines = b"k1\tv1\ndeleted\t\n\tno key\nno separator\n\xff\x00\t\x80\tmore\n"
        flags = ["-K", r"\t", "-Z", "-H", "trace=a=b", "-H", "empty=", "-H", "null", "-H", "trace=again"]
        for topic in ["by-kcat", "by-ringlog"]:
            tools.create(topic)
        tools.kcat("-P", "-t", "by-kcat", *flags, input=lines)
        tools.ringlog("produce", "by-ringlog", *flags, input=lines)
        written = tools.content("by-ringlog", form=WITHOUT_TIME)
        assert written == tools.content("by-kcat", form=WITHOUT_TIME), written
        assert written[0][1] == b"7 -1 deleted  trace=a=b,empty=,null=NULL,trace=again\n", written


def partitioners(t, tools, folder):
    lines = b"".join(b"%s:v\n" % key for key in [b"\xff\x80", *(b"key" * (number % 5) + b"%d" % number for number in range(40))])

    with t.case("each partitioner puts keys where kcat puts them"):
        for name in ["consistent", "consistent_random", "murmur2", "murmur2_random", "fnv1a", "fnv1a_random"]:
            given = lines + (b"" if name == "consistent_random" else b":empty\n") + (b"" if "random" in name else b"null\n")
            tools.create(name, 7)
            tools.kcat("-P", "-t", name, "-K:", "-X", f"partitioner={name}", input=given)
            tools.ringlog("produce", name, "-K:", "--partitioner", name, input=given)
            for records in tools.content(name, form="%K %k %s").values():
                assert records == records[:len(records) // 2] * 2, (name, records)

    with t.case("tombstones follow the partitioner of kcat's file, and others get a warning"):
        (folder / "kcat.conf").write_text("partitioner=consistent_random\n")
        delete = tools.line("produce", "consistent_random", "-K:", "-Z", "-F", folder / "kcat.conf")
        assert finished(delete, lines.replace(b":v", b":")).stderr == b""
        assert sum(len(set(keys)) for keys in tools.content("consistent_random", form="%k").values()) == 41
        said = finished([*delete, "--partitioner", "murmur2"], b"a:\nb:\n").stderr
        assert said.count(b"--partitioner consistent_random fits all") == 1, said


def files(t, tools, folder):
    with t.case("produce writes files as records with a fixed key, as kcat does"):
        paths = [folder / "order.json", folder / "binary"]
        paths[0].write_bytes(b'{\r\n  "id": 7\n}\n')
        paths[1].write_bytes(b"\xff\xfea\0\n\0")
        for topic in ["files-by-kcat", "files"]:
            tools.create(topic, 1, "max.message.bytes=1000")
        tools.kcat("-P", "-t", "files-by-kcat", "-k", "alice", *paths)
        tools.ringlog("produce", "files", "-k", "alice", paths[0], "-", input=paths[1].read_bytes())
        assert tools.content("files", form=WITHOUT_TIME) == tools.content("files-by-kcat", form=WITHOUT_TIME)
        tools.ringlog("produce", "files", "-k", "fixed", "-K:", input=b"own:1\n2\n")
        assert tools.content("files", form="%k")[0][2:] == [b"own", b"fixed"]

    with t.case("a missing file writes nothing, and a rejected one is named"):
        assert "cannot read" in tools.refusal("produce", "files", paths[0], folder / "missing") and tools.ends("files") == [4]
        paths[1].write_bytes(b"x" * 2000)
        said = tools.refusal("produce", "files", *paths)
        assert f"{paths[1]}: " in said and "1 record written before it" in said and tools.ends("files") == [5], said

    with t.case("produce says that it has created a topic, and which one was probably meant"):
        assert finished(tools.line("produce", "flies"), b"x\n").stderr == b"ringlog: warning: created topic flies; did you mean files?\n"
        assert finished(tools.line("produce", "flies"), b"x\n").stderr == b""


def formats(t, tools):
    with t.case("produce --format reads what consume --format prints"):
        for topic in ["fields", "fields-again"]:
            tools.create(topic, 2)
        form = r"%p|%T|%h|%k{hex}|%v{base64}\n"
        lines = b"1|1700000000000|a=1,b=2|ff00|Cgo=\n1|1700000000005||6b|\n"
        tools.ringlog("produce", "fields", "--format", form, input=lines)
        assert tools.content("fields") == {1: [b"1700000000000 2 2 \xff\x00 \n\n a=1,b=2\n", b"1700000000005 1 0 k  \n"]}
        assert tools.ringlog("consume", "fields", "-e", "-f", form) == lines
        form = r"%t %o %p %T{iso} %h %k{base64} %v{hex}\n"
        tools.ringlog("produce", "fields-again", "-f", form, input=tools.ringlog("consume", "fields", "-e", "-f", form))
        assert tools.content("fields-again") == tools.content("fields")

    with t.case("an unknown letter in a format is a wrong usage"):
        for command in ["produce", "consume"]:
            assert "unknown letter %q" in tools.refusal(command, "never", "-f", "%k %q", code=2)
        assert b"never" not in tools.ringlog("topic", "list")

    with t.case("a line that does not fit the format ends the command behind the lines before it"):
        tools.create("unfit", 2)
        for bad, why in [(b"no-space", "` ` of --format is missing"), (b"7 c", "unfit-7 does not exist")]:
            said = tools.refusal("produce", "unfit", "-f", "%p %v", input=b"0 a\n1 b\n" + bad + b"\n0 d\n")
            assert "line 3" in said and why in said and "2 records written: all before line 3" in said, said
        assert tools.content("unfit", form="%s") == {0: [b"a", b"a"], 1: [b"b", b"b"]}


def misreadings(t, tools, folder):
    with t.case("input that would be cut at the wrong place, or lose its meaning, writes nothing"):
        tools.create("misread")
        record = {"key": "k", "value": "v"}
        (folder / "records.jsonl").write_text(f"{json.dumps(record)}\n" * 2)
        for flags, given, why in [(["-K,"], '"Smith, Ann",12', "inside quotes"), (["-f", "%k,%v"], '"Smith, Ann",12', "inside quotes"),
                                  (["-K:"], '{"id":7}', "inside quotes"), (["--json"], json.dumps(record, indent=2), "jq -c"),
                                  (["--json"], json.dumps([record]), "array of records"),
                                  (["--json", folder / "records.jsonl"], "", "standard input")]:
            assert why in tools.refusal("produce", "misread", *flags, input=given.encode()), flags
        assert "NAME=VALUE" in tools.refusal("produce", "misread", "-H", "trace:7", code=2)
        tools.ringlog("produce", "misread", "-K;", input=b'"Smith, Ann";"a;b"\n')
        assert tools.content("misread", form="%k|%s") == {0: [b'"Smith, Ann"|"a;b"']}


def refusals(t, tools):
    with t.case("a refusal names the line, the setting and the number of written records"):
        tools.create("narrow", 1, "max.message.bytes=1000")
        fitting = [b"%03d" % number * 30 for number in range(40)]
        said = tools.refusal("produce", "narrow", input=b"\n".join([*fitting, b"x" * 2000, b"later"]))
        assert "line 41" in said and "max.message.bytes=1000" in said and "40 records written: all before line 41\n" in said, said
        assert tools.content("narrow", form="%s") == {0: fitting}

        tools.create("keyed", 1, "cleanup.policy=compact")
        said = tools.refusal("produce", "keyed", "-K:", "-z", "zstd", input=b"a:1\nkeyless\nb:2\n")
        assert "line 2" in said and "compacted topic does not accept records without a key" in said, said
        assert "1 record written: all before line 2\n" in said, said
        assert tools.content("keyed", form="%k") == {0: [b"a"]}

    with t.case("a refusal ends the command although its input stays open"):
        with subprocess.Popen(tools.line("produce", "keyed"), stdin=subprocess.PIPE, stderr=subprocess.PIPE) as typing:
            typing.stdin.write(b"keyless\n")
            typing.stdin.flush()
            assert typing.wait(TIMEOUT_SECONDS) == 1 and b"0 records written" in typing.stderr.read()


def large(t, tools):
    value = b"0123456789" * 10_000_000
    with t.case("a value of 100 MB is refused at once by a topic with the default limit"):
        tools.create("usual", 3)
        said = tools.refusal("produce", "usual", "-K:", input=b"a:1\nb:2\nc:" + value + b"\nd:4\ne:5\n")
        assert "line 3" in said and "max.message.bytes=" in said and "2 records written: all before line 3\n" in said, said
        assert "trying again" not in said and sum(tools.ends("usual")) == 2, said

    with t.case("a value of 100 MB passes through produce, copy and consume where the topic allows it"):
        tools.create("roomy", 1, "max.message.bytes=101000000")
        lines = b"before\n" + value + b"\nafter\n"
        tools.ringlog("produce", "roomy", input=lines)
        tools.ringlog("copy", "roomy", "roomy-copy")
        is_equal = tools.ringlog("consume", "roomy-copy", "-e") == lines
        assert is_equal
        tools.ringlog("topic", "delete", "roomy", "roomy-copy")


def run(t, tools):
    like_kcat(t, tools)
    with tempfile.TemporaryDirectory() as folder:
        partitioners(t, tools, Path(folder))
        files(t, tools, Path(folder))
        misreadings(t, tools, Path(folder))
    formats(t, tools)
    refusals(t, tools)
    large(t, tools)
