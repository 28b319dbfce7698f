"""The packages for ARM64, under QEMU. `cargo xtask soak 1 --only arm64` builds them, and puts a script beside them that runs their program."""

import json
import os
import re
from unittest import mock

from broker import RINGLOG
from suite import Skip, command

PACKAGES = RINGLOG.parent
ELF_MACHINE = (183).to_bytes(2, "little")  # EM_AARCH64
PAGE_BYTES_MAX = 64 << 10
RECORDS = "".join(f"{number} {'x' * 1000}\n" for number in range(3000))


def run(t):
    if not any(PACKAGES.glob("*_arm64.deb")):
        with t.case("the packages for ARM64"):
            raise Skip("only in `cargo xtask soak 1 --only arm64`")
        return
    home = t.broker(start=False).home
    debian(t, home / "debian")
    image(t, home)
    with t.case("an ARMv8.0 core computes the checksums of batches with its CRC instruction"):
        log = home / "instructions.txt"
        round_trip(t, QEMU_CPU="cortex-a53", QEMU_LOG="in_asm", QEMU_LOG_FILENAME=str(log))
        command(["grep", "-q", "crc32cx", log])
    # With 64 KiB, QEMU 7.2 maps only a part of the dynamic loader's last page, and an access to the rest fails.
    with t.case("records survive kill -9 if the C library reports pages of 16 KiB"):
        round_trip(t, QEMU_PAGESIZE="16384")


def debian(t, files):
    with t.case("the Debian package has a program for ARM64, whose segments are aligned for pages of 64 KiB"):
        [package] = PACKAGES.glob("*.deb")
        fields = command(["dpkg-deb", "--field", package])[1]
        assert "Architecture: arm64" in fields and re.search(r"libc6 \(>= [\d.]+\)", fields) and "-cross" not in fields, fields
        command(["dpkg-deb", "--extract", package, files])
        assert machines(files) == {ELF_MACHINE}
        headers = command(["readelf", "--segments", "--wide", files / "usr/bin/ringlog"])[1]
        assert min(int(align, 16) for align in re.findall(r"LOAD .* (\w+)\n", headers)) >= PAGE_BYTES_MAX, headers


def image(t, home):
    with t.case("the image has only programs for ARM64, and all their libraries"):
        [archive] = PACKAGES.glob("*.oci.tar")
        command(["tar", "-xf", archive, "-C", home])
        [manifest] = json.loads((home / "manifest.json").read_text())
        assert json.loads((home / manifest["Config"]).read_text())["architecture"] == "arm64"
        files = home / "image"
        files.mkdir()
        command(["tar", "-xf", home / manifest["Layers"][0], "-C", files])
        assert machines(files) == {ELF_MACHINE}
        for program in ["ringlog", "bash", "busybox"]:
            said = command(["qemu-aarch64", "-L", files, "-E", "LD_PRELOAD=libgssapi_krb5.so.2", files / "usr/bin" / program, "--help"])[2]
            assert "ld.so" not in said, said


def machines(folder):
    """The architectures of all programs and libraries below a folder."""
    heads = (file.read_bytes()[:20] for file in folder.rglob("*") if file.is_file() and not file.is_symlink())
    return {head[18:] for head in heads if head.startswith(b"\x7fELF")}


def round_trip(t, **qemu_variables):
    """kcat computes and checks the checksums natively, so both architectures must agree."""
    with mock.patch.dict(os.environ, qemu_variables):
        broker = t.broker()
        kcat = ["kcat", "-b", broker.bootstrap, "-t", "records", "-p", "0"]
        command([*kcat, "-P", "-X", "enable.idempotence=true"], input=RECORDS.encode())
        broker.kill()
        broker.start()
        assert command([*kcat, "-C", "-e", "-q", "-X", "check.crcs=true"])[1] == RECORDS
        assert broker.stop() == 0
