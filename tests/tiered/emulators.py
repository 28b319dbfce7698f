"""Stores that only the soak uses, on loopback: MinIO, Azurite, and a mock of GCS. Each context manager gives a place."""

import base64
import hmac
import http.client
import itertools
import json
import os
import re
import shutil
import subprocess
import threading
import time
from contextlib import contextmanager, suppress
from email.utils import formatdate
from urllib.parse import parse_qsl, unquote, urlsplit

import evidence
from broker import CACHE, TIMEOUT_SECONDS, free_port
from bucket_cases import service_account
from places import BucketLocation
from s3 import ACCESS_KEY, S3, SECRET_KEY, S3Error
from suite import Skip, wait_until
from web_mock import error, web_mock

BUCKET = "ringlog"


class Emulated(BucketLocation):
    """A place that only brokers and commands look into."""

    def __init__(self, scheme, endpoint, **keys):
        self.url = f"{scheme}://{BUCKET}/prefix"
        self.access = {"ringlog.remote.endpoint": endpoint} | {f"ringlog.remote.{name}.key": key for name, key in keys.items()}


@contextmanager
def running(folder, name, arguments, home, variables, create_bucket):
    program = shutil.which(name, path=f"{CACHE / folder}:{os.environ['PATH']}")
    if not program:
        raise Skip(f"{name} is not installed: use cargo xtask soak 1 --only stores")

    def has_bucket():
        assert process.poll() is None, f"{name} has ended: {(home / 'output.txt').read_text()[-800:]}"
        with suppress(OSError, S3Error):
            create_bucket()
            return True
        return False

    with open(home / "output.txt", "ab") as output:
        process = subprocess.Popen([program, *arguments], cwd=home, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                                   env={"HOME": str(home), "PATH": os.environ["PATH"], **variables, **evidence.mark()})
    try:
        wait_until(has_bucket, f"{name} to create the bucket", every=0.1)
        yield
    finally:
        process.kill()
        process.wait()


@contextmanager
def minio(home):
    port = free_port()
    (home / "data").mkdir()
    variables = {"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY, "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off",
                 "MINIO_BROWSER": "off"}
    s3 = S3(("127.0.0.1", port), BUCKET)
    with running("minio/bin", "minio", ["server", "data", "--quiet", "--address", f"127.0.0.1:{port}"], home, variables, s3.create_bucket):
        place = Emulated("s3", f"http://127.0.0.1:{port}", access=ACCESS_KEY, secret=SECRET_KEY)
        place.s3 = s3
        yield place


@contextmanager
def azurite(home):
    port, account, key = free_port(), "account", base64.b64encode(SECRET_KEY.encode()).decode()

    def create_container():
        headers = {"x-ms-date": formatdate(usegmt=True), "x-ms-version": "2023-11-03"}
        # Shared Key signs the method, eleven standard headers that are empty here, Azure's own headers, and the resource.
        lines = ["PUT", *[""] * 11, *(f"{name}:{value}" for name, value in headers.items()), f"/{account}/{account}/{BUCKET}", "restype:container"]
        signature = base64.b64encode(hmac.digest(SECRET_KEY.encode(), "\n".join(lines).encode(), "sha256")).decode()
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)
        connection.request("PUT", f"/{account}/{BUCKET}?restype=container", headers=headers | {"Authorization": f"SharedKey {account}:{signature}"})
        answer = connection.getresponse()
        assert answer.status == 201, answer.read()
        connection.close()

    arguments = ["--blobHost", "127.0.0.1", "--blobPort", str(port), "--disableTelemetry", "--silent", "--skipApiVersionCheck"]
    with running("azurite/node_modules/.bin", "azurite-blob", arguments, home, {"AZURITE_ACCOUNTS": f"{account}:{key}"}, create_container):
        yield Emulated("az", f"http://127.0.0.1:{port}/{account}", access=account, secret=key)


@contextmanager
def gcs(_home):
    """fake-gcs-server and gcp-storage-emulator lack the conditional writes and the multipart uploads of the XML API, which the driver uses."""
    with web_mock(GcsMock().answer) as server:
        yield Emulated("gs", server.endpoint, secret=json.dumps(service_account()))


class GcsMock:
    """Compares generations, allows one write a second to a key, and checks no token."""

    def __init__(self):
        self.objects, self.uploads, self.written_at = {}, {}, {}
        self.numbers, self.lock = itertools.count(1), threading.Lock()

    def answer(self, request):
        url = urlsplit(request.path)
        key, query = unquote(url.path)[1:].partition("/")[2], dict(parse_qsl(url.query, keep_blank_values=True))
        with self.lock:
            if "uploads" in query or "uploadId" in query:
                return self.multipart(request, key, query)
            if request.method == "GET":
                return self.read(key, request.headers.get("Range")) if key else self.listing(query.get("prefix", ""), "delimiter" in query)
            if request.method == "DELETE":
                return (204, "", {}) if self.objects.pop(key, None) else error(404, "NoSuchKey")
            generation = self.objects.get(key, (b"", "0"))[1]
            if request.headers.get("x-goog-if-generation-match", generation) != generation:
                return error(412, "PreconditionFailed")
            if time.monotonic() < self.written_at.get(key, -1) + 1:
                return error(429, "SlowDown")
            return 200, "", self.write(key, request.body)

    def write(self, key, body):
        self.objects[key], self.written_at[key] = (body, str(next(self.numbers))), time.monotonic()
        return self.version(key)

    def version(self, key):
        generation = self.objects[key][1]
        return {"ETag": f'"{generation}"', "x-goog-generation": generation, "Last-Modified": formatdate(0, usegmt=True)}

    def read(self, key, span):
        if key not in self.objects:
            return error(404, "NoSuchKey")
        body = self.objects[key][0]
        if not span:
            return 200, body, self.version(key)
        first, last = map(int, re.findall(r"\d+", span))
        last = min(last, len(body) - 1)
        return 206, body[first:last + 1], self.version(key) | {"Content-Range": f"bytes {first}-{last}/{len(body)}"}

    def listing(self, prefix, has_folders):
        rows = set()
        for key, (body, _) in self.objects.items():
            name, slash, _ = key.removeprefix(prefix).partition("/")
            if key.startswith(prefix) and has_folders and slash:
                rows.add(f"<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>")
            elif key.startswith(prefix):
                rows.add(f"<Contents><Key>{key}</Key><Size>{len(body)}</Size><LastModified>1970-01-01T00:00:00Z</LastModified></Contents>")
        return 200, f"<ListBucketResult>{''.join(sorted(rows))}</ListBucketResult>", {}

    def multipart(self, request, key, query):
        if "uploads" in query:
            self.uploads[name := str(next(self.numbers))] = {}
            return 200, f"<InitiateMultipartUploadResult><UploadId>{name}</UploadId></InitiateMultipartUploadResult>", {}
        if query["uploadId"] not in self.uploads:
            return error(404, "NoSuchUpload")
        if request.method == "PUT":
            self.uploads[query["uploadId"]][int(query["partNumber"])] = request.body
            return 200, "", {"ETag": '"part"'}
        parts = self.uploads.pop(query["uploadId"])
        if request.method == "DELETE":
            return 204, "", {}
        version = self.write(key, b"".join(part for _, part in sorted(parts.items())))
        return 200, f"<CompleteMultipartUploadResult><Key>{key}</Key><ETag>{version['ETag']}</ETag></CompleteMultipartUploadResult>", version
