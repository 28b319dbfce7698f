"""Starts the image with Testcontainers for Python. Usage: kafka_module.py IMAGE zookeeper|kraft"""

import subprocess
import sys

from testcontainers.community.kafka import KafkaContainer

image, mode = sys.argv[1:]
with KafkaContainer(image).with_kraft() if mode == "kraft" else KafkaContainer(image) as kafka:
    subprocess.run(["tests/round-trip", kafka.get_bootstrap_server()], check=True)
