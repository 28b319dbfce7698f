"""kcat as the client of a container."""

from suite import command

LINES = ["one", "two", "three"]


def kcat(address, properties, *arguments, **options):
    return command(["kcat", "-b", address, *(f"-X{one}" for one in properties), *arguments], **options)


def round_trip(address, *properties, topic="orders"):
    """Writes records to a new topic, and reads them in a group."""
    kcat(address, properties, "-P", "-t", topic, input="\n".join(LINES).encode())
    read = kcat(address, [*properties, "auto.offset.reset=earliest"], "-c", len(LINES), "-G", topic, topic)[1]
    assert sorted(read.split()) == sorted(LINES), read


def is_rejected(address, *properties):
    return kcat(address, properties, "-L", "-m", "1", check=False)[0] != 0


def login(mechanism, user, password, protocol="SASL_PLAINTEXT"):
    return [f"security.protocol={protocol}", f"sasl.mechanism={mechanism}", f"sasl.username={user}", f"sasl.password={password}"]
