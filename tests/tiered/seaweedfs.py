"""SeaweedFS, a real server of S3's protocol, on loopback and with fixed keys."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

import evidence
from broker import CACHE, free_port
from s3 import ACCESS_KEY, S3, SECRET_KEY, S3Error
from suite import wait_until

WEED = CACHE / "seaweedfs/bin/weed"
BUCKET = "ringlog"


class SeaweedFs:
    """A context manager. `address` is its S3 port, and `s3` a client of its bucket."""

    def __init__(self, volumes=100, volume_mib=256):
        self.home = Path(tempfile.mkdtemp(prefix="ringlog-test-seaweedfs-"))
        # Without a port for gRPC, each server takes its own port plus 10000, which another test may have.
        self.ports = {f"{server}.port{kind}": free_port() for server in ["master", "volume", "filer", "s3"] for kind in ["", ".grpc"]}
        self.address = ("127.0.0.1", self.ports["s3.port"])
        self.s3 = S3(self.address, BUCKET)
        self.limits = [f"-volume.max={volumes}", f"-master.volumeSizeLimitMB={volume_mib}"]
        self.process = None

    def __enter__(self):
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.process:
            self.process.kill()
            self.process.wait()
        for port in self.ports.values():
            for socket in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                socket.unlink(missing_ok=True)
        evidence.set_aside(self.home)
        shutil.rmtree(self.home, ignore_errors=True)

    def _start(self):
        assert WEED.exists(), f"{WEED} is not installed: use cargo xtask test"
        keys = [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]
        (self.home / "s3.json").write_text(json.dumps({"identities": [{"name": "test", "credentials": keys, "actions": ["Admin"]}]}))
        (self.home / "data").mkdir()
        line = [WEED, "-logtostderr", "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
                "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0", "-s3.config=s3.json", *self.limits,
                *(f"-{name}={port}" for name, port in self.ports.items())]
        with open(self.home / "output.txt", "ab") as output:
            # An empty environment but for the mark of this run: SeaweedFS would adopt a developer's keys and configuration.
            self.process = subprocess.Popen(line, cwd=self.home, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                                            env={"HOME": str(self.home), **evidence.mark()})
        wait_until(self._takes_writes, "SeaweedFS to take writes", every=0.1)

    def _takes_writes(self):
        assert self.process.poll() is None, f"SeaweedFS has ended: {(self.home / 'output.txt').read_text()[-800:]}"
        try:
            self.s3.create_bucket()
            # Once it has a volume, the master delays all writes until it is 15 s old. No case must take that for a fault.
            for _ in range(2):
                self.s3.put("ready", b"ready")
            self.s3.delete("ready")
        except (OSError, S3Error):
            return False
        return True
