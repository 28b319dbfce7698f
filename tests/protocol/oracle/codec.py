"""Encodes requests and decodes responses with Kafka's own message classes, through Codec.java."""

import json
import subprocess
from pathlib import Path

from broker import java

KAFKA_JARS = "kafka-4.4"


class Codec:
    def __init__(self):
        self._process = subprocess.Popen(java(KAFKA_JARS, Path(__file__).with_name("Codec.java")), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        tables = json.loads(self._process.stdout.readline())
        self.keys = tables["keys"]
        self.apis = {key: api for api, key in self.keys.items()}
        self._errors = {int(code): name for code, name in tables["errors"].items()}

    def close(self):
        self._process.communicate()

    def encode(self, api, version, fields):
        result = json.loads(self._translate(api, version, request=fields))
        assert "frame" in result, f"{api} v{version} cannot be encoded: {result['malformed']}"
        return bytes.fromhex(result["frame"])

    def decode(self, api, version, frame):
        """Returns the fields that the version has. Error codes become their names."""
        def name_errors(fields):
            return {name: self._errors.get(value, value) if name.endswith("error_code") else value for name, value in fields.items()}

        return json.loads(self._translate(api, version, response=frame), object_hook=name_errors)

    def _translate(self, api, version, **task):
        self._process.stdin.write(json.dumps({"key": self.keys[api], "version": version, **task}, default=bytes.hex).encode() + b"\n")
        self._process.stdin.flush()
        return self._process.stdout.readline()
