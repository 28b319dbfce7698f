"""A small client of S3's protocol, with which tests look at a bucket and damage it."""

import hashlib
import hmac
import http.client
import time
from urllib.parse import quote
from xml.etree import ElementTree

from broker import TIMEOUT_SECONDS

ACCESS_KEY = "ringlog-test-access"
SECRET_KEY = "ringlog-test-secret"
REGION = "us-east-1"


class S3Error(Exception):
    def __init__(self, request, status, body):
        super().__init__(f"{request}: {status} {body[:300]!r}")
        self.status = status


class S3:
    def __init__(self, address, bucket):
        self.address, self.bucket = address, bucket

    def create_bucket(self):
        self.request("PUT", accepted=[409])

    def create_locked_bucket(self):
        """Object Lock keeps each version for a day."""
        self.request("PUT", headers={"x-amz-bucket-object-lock-enabled": "true"})
        rule = (b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode>"
                b"<Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
        self.request("PUT", query={"object-lock": ""}, body=rule)

    def get(self, key, first=None, last=None):
        """The object, or its bytes from `first` to `last`, inclusive. None if it does not exist."""
        status, body = self.request("GET", key, headers={} if first is None else {"range": f"bytes={first}-{last}"}, accepted=[404])
        return None if status == 404 else body

    def put(self, key, body):
        self.request("PUT", key, body=body)

    def delete(self, key):
        self.request("DELETE", key, accepted=[404])

    def list(self, prefix=""):
        """Sizes of the objects by key."""
        sizes, query = {}, {"list-type": "2", "prefix": prefix}
        while True:
            page = ElementTree.fromstring(self.request("GET", query=query)[1])
            sizes |= {found.findtext("{*}Key"): int(found.findtext("{*}Size")) for found in page.iterfind("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return {key: size for key, size in sorted(sizes.items()) if not key.endswith("/")}
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")

    def open_uploads(self, prefix=""):
        """Keys of the multipart uploads that are neither completed nor aborted."""
        page = ElementTree.fromstring(self.request("GET", query={"uploads": ""})[1])
        return [key for found in page.iterfind("{*}Upload") if (key := found.findtext("{*}Key").lstrip("/")).startswith(prefix)]

    def request(self, method, key="", query=None, body=b"", headers=None, accepted=()):
        path = quote(f"/{self.bucket}/{key}" if key else f"/{self.bucket}")
        query = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted((query or {}).items()))
        headers = signature(self.address, method, path, query) | (headers or {})
        connection = http.client.HTTPConnection(*self.address, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, f"{path}?{query}" if query else path, body, headers)
            answer = connection.getresponse()
            status, body = answer.status, answer.read()
        finally:
            connection.close()
        if status >= 300 and status not in accepted:
            raise S3Error(f"{method} {path}", status, body)
        return status, body


def signature(address, method, path, query):
    """The headers of AWS Signature Version 4."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": "{}:{}".format(*address), "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    names, scope = ";".join(headers), [now[:8], REGION, "s3", "aws4_request"]
    request = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, "UNSIGNED-PAYLOAD"])
    signed = "\n".join(["AWS4-HMAC-SHA256", now, "/".join(scope), hashlib.sha256(request.encode()).hexdigest()])
    digest = f"AWS4{SECRET_KEY}".encode()
    for part in [*scope, signed]:
        digest = hmac.digest(digest, part.encode(), "sha256")
    credential = "/".join([ACCESS_KEY, *scope])
    return headers | {"authorization": f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={digest.hex()}"}
