"""Fresh places for a cluster's objects: a prefix in the S3 server behind a proxy of its own, or a folder.

    place = store.fresh()                        or store.fresh_folder(), which has no proxy
    broker = t.broker(place.settings)            brokers reach the server through place.proxy
    place.list(), place.get(key), place.flip(key), place.delete(key)      past the proxy; keys are below the URL
    command([RINGLOG, "log", "verify", *place.flags])
"""

import itertools
import json
import os
import re
import shutil
import tempfile
from contextlib import ExitStack, suppress
from pathlib import Path

from broker import RINGLOG
from s3 import ACCESS_KEY, REGION, SECRET_KEY
from s3_proxy import S3Proxy
from seaweedfs import BUCKET, SeaweedFs
from suite import command

# A web proxy in the developer's environment must not get the requests of brokers and commands.
os.environ |= {"NO_PROXY": "127.0.0.1", "no_proxy": "127.0.0.1"}
# Uploads and deletions follow their cause at once.
SHORT_INTERVALS = {
    "remote.log.manager.task.interval.ms": "100",
    "log.retention.check.interval.ms": "200",
    "ringlog.remote.delete.delay.ms": "500",
    "ringlog.remote.backup.ms": "1000",
}


class Store:
    """Makes places. A context manager. The S3 server starts with the first place that needs it."""

    def __init__(self):
        self._numbers, self._server = itertools.count(1), None
        self._lasting, self._places = ExitStack(), ExitStack()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close_places()
        self._lasting.close()

    @property
    def server(self):
        self._server = self._server or self._lasting.enter_context(SeaweedFs())
        return self._server

    def fresh(self, name="place"):
        return Prefix(self.server.s3, f"{name}-{next(self._numbers)}", self.proxy())

    def fresh_folder(self, name="place"):
        folder = Path(tempfile.mkdtemp(prefix=f"ringlog-test-{name}-"))
        self._places.callback(shutil.rmtree, folder, ignore_errors=True)
        return Folder(folder)

    def proxy(self):
        """A further proxy, for faults that hit one broker only: its `endpoint` is the value of ringlog.remote.endpoint."""
        return self._places.enter_context(S3Proxy(self.server.address))

    def close_places(self):
        self._places.close()


class BucketLocation:
    url: str
    access: dict

    @property
    def settings(self):
        """The properties of a broker."""
        return {"ringlog.remote.url": self.url, **self.access, **SHORT_INTERVALS}

    @property
    def flags(self):
        """The URL and the flags with which a command reaches it."""
        return [self.url, *(word for name, value in self.access.items() for word in ["--set", f"{name}={value}"])]

    def keys(self, pattern=""):
        return [key for key in self.list() if re.search(pattern, key)]

    def json(self, key):
        body = self.get(key)
        return None if body is None else json.loads(body)

    def manifest_key(self, topic, partition=0):
        """None before the first write."""
        return next(iter(self.keys(rf"/topics/{re.escape(topic)}-[^/]{{22}}/{partition}/manifest\.json$")), None)

    def manifest(self, topic, partition=0):
        key = self.manifest_key(topic, partition)
        return key and self.json(key)

    def flip(self, key, position=None):
        """Changes one bit, by default in the middle. Returns the sound object."""
        sound = self.get(key)
        damaged = bytearray(sound)
        damaged[len(sound) // 2 if position is None else position] ^= 1
        self.put(key, bytes(damaged))
        return sound

    def verify(self, *more, check=True):
        """Runs `ringlog log verify`. Returns exit code, stdout and stderr."""
        return command([RINGLOG, "log", "verify", *self.flags, *more], check=check)


class Prefix(BucketLocation):
    def __init__(self, s3, prefix, proxy):
        self.s3, self.prefix, self.proxy = s3, prefix, proxy
        self.url = f"s3://{BUCKET}/{prefix}"
        self.access = {"ringlog.remote.endpoint": proxy.endpoint, "ringlog.remote.region": REGION, "ringlog.remote.credentials": "keys",
                       "ringlog.remote.access.key": ACCESS_KEY, "ringlog.remote.secret.key": SECRET_KEY}

    def list(self, prefix=""):
        """Sizes of the objects by key."""
        return {key.removeprefix(f"{self.prefix}/"): size for key, size in self.s3.list(f"{self.prefix}/{prefix}").items()}

    def get(self, key):
        return self.s3.get(f"{self.prefix}/{key}")

    def put(self, key, body):
        self.s3.put(f"{self.prefix}/{key}", body)

    def delete(self, key):
        self.s3.delete(f"{self.prefix}/{key}")

    def open_uploads(self):
        return self.s3.open_uploads(f"{self.prefix}/")


class Folder(BucketLocation):
    def __init__(self, folder):
        self.folder, self.url, self.access = folder, f"file://{folder}", {}

    def list(self, prefix=""):
        """Sizes of the objects by key. The driver's own files begin with a dot."""
        sizes = {}
        for folder, _, names in os.walk(self.folder):
            for path in (Path(folder, name) for name in names if not name.startswith(".")):
                with suppress(FileNotFoundError):
                    sizes[str(path.relative_to(self.folder))] = path.stat().st_size
        return {key: size for key, size in sorted(sizes.items()) if key.startswith(prefix)}

    def get(self, key):
        with suppress(FileNotFoundError):
            return (self.folder / key).read_bytes()
        return None

    def put(self, key, body):
        path = self.folder / key
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_name(".test").write_bytes(body)
        path.with_name(".test").replace(path)

    def delete(self, key):
        (self.folder / key).unlink(missing_ok=True)
