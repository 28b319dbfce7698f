"""Sends every advertised API in every version of its range.

The requests and schemas come from Kafka's own client library (tests/clients/java/src/Walk.java), so this test does not depend on
ringlog's encoders. Answers.java checks details in which the answers once differed from Kafka's.
"""

from broker import java

# The broker must advertise exactly Kafka 4.4's ranges, or less where it does not implement a version.
MUST = ["every advertised range lies within Kafka's"]


def run(t):
    broker = t.broker({"auto.create.topics.enable": "false"})
    t.program(java("classes+clients-4.4.0", "Walk", broker.bootstrap), expect=MUST)
    t.program(java("classes+clients-4.4.0", "Answers", broker.bootstrap), expect=["details of a streams group"])
