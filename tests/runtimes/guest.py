"""A machine with Linux 6.1 and systemd in QEMU. It needs no KVM, and has no network device."""

import subprocess

from suite import CACHE, command, wait_until

CPU_COUNT = 2
# An emulated boot takes minutes on a busy machine.
SCRIPT_SECONDS = 900


class Guest:
    """Commands run in the folder `share`. Call `close` in the end."""

    def __init__(self, home, share):
        self.disk, self.console, self.share = home / "disk.img", home / "console.txt", share
        command(["cp", "--sparse=always", CACHE / "guest/disk.img", self.disk])
        self.boot()

    def boot(self):
        line = ["qemu-system-x86_64", "-accel", "tcg,thread=single", "-smp", str(CPU_COUNT), "-m", "2G", "-nodefaults", "-nic", "none",
                "-display", "none", "-serial", "stdio", "-kernel", CACHE / "guest/kernel", "-initrd", CACHE / "guest/initrd",
                "-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off nowatchdog cryptomgr.notests",
                "-virtfs", f"local,path={self.share},mount_tag=share,security_model=none",
                "-drive", f"file={self.disk},if=virtio,format=raw,cache=unsafe"]
        with open(self.console, "ab") as console:
            self.process = subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def run(self, script):
        """Waits for the boot. Returns the standard output and the standard error."""
        code = self.share / "code"
        code.unlink(missing_ok=True)
        (self.share / "next").write_text(script)
        (self.share / "next").rename(self.share / "job")
        wait_until(lambda: code.exists() or self.process.poll() is not None, script, SCRIPT_SECONDS, every=0.2)
        assert code.exists(), f"the guest has ended: {self.console.read_text(errors='replace')[-800:]}"
        output = (self.share / "output").read_text().strip()
        assert int(code.read_text()) == 0, f"{script}: {output[-1500:]}"
        return output

    def cut_power(self):
        """The guest loses its page cache. Its disk keeps every completed write, also without a flush."""
        self.process.kill()
        self.process.wait()

    def close(self):
        self.cut_power()
        self.disk.unlink()
