"""Runs Kafka's administration tools in one JVM for the whole suite. A JVM for each call would cost seconds of CPU time."""

import base64
import select
import subprocess
import threading

import evidence
from broker import TIMEOUT_SECONDS, java

_lock = threading.Lock()
_jvm = None


def kafka_tool(name, *arguments, check=True):
    """Like `suite.command`, for the main class of a tool that reads no input."""
    global _jvm
    words = [name, *map(str, arguments)]
    with _lock:
        _jvm = _jvm or subprocess.Popen(java("tools-4.3.1+classes", "Tools"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        print(*words, sep="\t", file=_jvm.stdin, flush=True)
        answer = select.select([_jvm.stdout], [], [], 2 * TIMEOUT_SECONDS)[0] and _jvm.stdout.readline()
        if not answer:
            evidence.keep_stacks(f"{name} to end")
            close()
            raise AssertionError(f"{' '.join(words)} -> no answer")
    code, *outputs = answer.split(" ")
    out, err = (base64.b64decode(output).decode(errors="replace") for output in outputs)
    assert code == "0" or not check, f"{' '.join(words)} -> {code}: {(err or out).strip()[-800:]}"
    return int(code), out, err


def close():
    global _jvm
    if _jvm:
        _jvm.kill()
        _jvm.wait()
    _jvm = None
