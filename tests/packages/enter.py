"""Becomes a program, as a container runtime would start it: in another root, as another user, under a filter of system calls.

usage: enter.py JSON   with root, user, group, folder, env, command, seccomp (a profile in Docker's format), hostname and
                       mounts, the arguments of `mount`. The last two need namespaces of the caller's own.

A system call that the profile does not name kills the process. The profile would only refuse it, and nobody would notice the gap.
"""

import ctypes
import json
import os
import socket
import subprocess
import sys

KILL_PROCESS, ERRNO, ALLOW = 0x8000_0000, 0x0005_0000, 0x7FFF_0000
OPERATORS = {"SCMP_CMP_MASKED_EQ": 7}
UNKNOWN_CALL = -1


class Comparison(ctypes.Structure):
    _fields_ = (("index", ctypes.c_uint), ("operator", ctypes.c_int), ("first", ctypes.c_uint64), ("second", ctypes.c_uint64))


def compiled(library, profile):
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(KILL_PROCESS)))
    for rule in profile["syscalls"]:
        action = {"SCMP_ACT_ALLOW": ALLOW, "SCMP_ACT_ERRNO": ERRNO | rule.get("errnoRet", 1)}[rule["action"]]
        tests = [Comparison(one["index"], OPERATORS[one["op"]], one["value"], one["valueTwo"]) for one in rule.get("args", [])]
        for name in rule["names"]:
            number = library.seccomp_syscall_resolve_name(name.encode())
            if number != UNKNOWN_CALL:  # runtimes skip those, too
                code = library.seccomp_rule_add_array(context, ctypes.c_uint32(action), number, len(tests), (Comparison * len(tests))(*tests))
                assert code == 0, f"{name}: {code}"
    return context


def main(wanted):
    library = ctypes.CDLL("libseccomp.so.2")
    context = compiled(library, wanted["seccomp"])
    for arguments in wanted["mounts"]:
        subprocess.run(["mount", *arguments], check=True)
    socket.sethostname(wanted["hostname"])
    # the harness finds the processes of a run by this variable
    env = {name: value for name, value in os.environ.items() if name == "RINGLOG_TEST_EVIDENCE"} | wanted["env"]
    os.chroot(wanted["root"])
    os.chdir(wanted["folder"])
    os.setgroups([])
    os.setgid(wanted["group"])
    os.setuid(wanted["user"])
    assert library.seccomp_load(context) == 0
    os.execvpe(wanted["command"][0], wanted["command"], env)


main(json.loads(sys.argv[1]))
