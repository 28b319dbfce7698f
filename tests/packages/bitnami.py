"""The image with the variables and mounts of a compose file for bitnami/kafka."""

import shutil

from certificates import Certificates
from containers import LONG_TIMEOUTS, Containers
from kcat_client import is_rejected, login, round_trip
from suite import command


def run(t, image):
    with t.case("Bitnami's variables give users, TLS and the volume, and nobody gets in without them"), Containers(image(), ["kafka"]) as [one]:
        (certs := one.root / "opt/bitnami/kafka/config/certs").mkdir(parents=True)
        Certificates(certs).issue("broker", "/CN=broker", f"IP:{one.address}")
        for ours, theirs in [("broker.key", "keystore.key"), ("broker.pem", "keystore.pem"), ("ca.pem", "truststore.pem")]:
            shutil.copy(certs / ours, certs / f"kafka.{theirs}")
        command(["chmod", "-R", "a+r", certs])
        sasl, tls = f"{one.address}:9092", f"{one.address}:9094"
        one.volumes = ["/bitnami"]
        one.env = LONG_TIMEOUTS | {
            "KAFKA_CFG_NODE_ID": "0",
            "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
            "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "0@kafka:9093",
            "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CFG_LISTENERS": "CLIENT://:9092,CONTROLLER://:9093,SECURE://:9094",
            "KAFKA_CFG_ADVERTISED_LISTENERS": f"CLIENT://{sasl},SECURE://{tls}",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,SECURE:SSL",
            "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "CLIENT",
            "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
            "KAFKA_CLIENT_USERS": "shop,billing",
            "KAFKA_CLIENT_PASSWORDS": "horse,staple",
            "KAFKA_CONTROLLER_PASSWORD": "sesame",
            "KAFKA_TLS_TYPE": "PEM",
        }
        one.start().ready()
        round_trip(sasl, *login("PLAIN", "shop", "horse"), topic="plain")
        round_trip(sasl, *login("SCRAM-SHA-512", "billing", "staple"), topic="scram")
        trusting = ["security.protocol=SSL", f"ssl.ca.location={certs}/ca.pem"]
        round_trip(tls, *trusting, f"ssl.certificate.location={certs}/broker.pem", f"ssl.key.location={certs}/broker.key", topic="tls")
        assert is_rejected(sasl) and is_rejected(sasl, *login("PLAIN", "user", "bitnami")) and is_rejected(tls, *trusting)
        one.stop()
        assert "node.id=0" in (one.root / "bitnami/kafka/data/meta.properties").read_text()
        said = one.said()
        assert "KAFKA_CONTROLLER_PASSWORD: has no effect" in said and not any(word in said for word in ["horse", "staple", "sesame"]), said

    with t.case("a volume that had no SASL gets Bitnami's users for SCRAM, too"), Containers(image(), ["kafka"]) as [one]:
        address = f"{one.address}:9092"
        one.env = LONG_TIMEOUTS | {
            "KAFKA_CFG_LISTENERS": "CLIENT://:9092",
            "KAFKA_CFG_ADVERTISED_LISTENERS": f"CLIENT://{address}",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:PLAINTEXT",
            "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "CLIENT",
            "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        }
        one.start().ready().stop()
        one.env |= {
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CLIENT:SASL_PLAINTEXT",
            "KAFKA_CLIENT_USERS": "shop,billing",
            "KAFKA_CLIENT_PASSWORDS": "horse,staple",
        }
        one.start().ready()
        round_trip(address, *login("SCRAM-SHA-512", "shop", "horse"), topic="orders")
        round_trip(address, *login("SCRAM-SHA-256", "billing", "staple"), topic="invoices")
