"""Bad input: the broker answers with the right Kafka error or closes the connection. Another client is not disturbed, memory stays
below a limit, and no acknowledged record is lost.

The expected answers are those of Kafka 4.3: this suite also ran against it.
"""

import os
import random
import resource
import socket
import struct
import threading
import time
from contextlib import contextmanager

import wire
from broker import MemoryWatch
from storage import metric
from suite import SEED, TARGET, TIMEOUT_SECONDS, Skip, wait_until
from wire import Closed, Wire, batch, batches, int8, int16, int32, record, request, string, uncompressed_values

# Limit for the growth of resident memory in one test, from our reliability targets. A JVM's heap does not show the cost of a request, so
# Kafka only has to stay within -Xmx.
MEMORY_BOUND = 256 << 20 if TARGET == "ringlog" else 2 << 30
# Limit for the bystander's slowest round trip. It is not a performance target. It fails if the broker stops serving others, but not if a
# busy two-core CI machine stops for seconds.
BYSTANDER_SECONDS = 30.0
CLOSED = "closed"


class Bystander(threading.Thread):
    """A correct client that runs beside the hostile one. It produces with acks=all, reads each record back and remembers it."""

    def __init__(self, address, topic):
        super().__init__(daemon=True)
        self.address, self.topic = address, topic
        self.acked, self.slowest, self.problem = [], 0.0, None
        self.started = threading.Event()
        self._stop_asked = threading.Event()

    def run(self):
        try:
            with Wire(self.address, timeout=60) as connection:
                error = connection.create_topic(self.topic)
                if error:
                    raise AssertionError(f"the bystander's topic was answered with error {error}")
                wait_until(lambda: connection.produce(self.topic, 0, batch([record(b"warm")]))[0] == 0, "the bystander's topic")
                self.started.set()
                while not self._stop_asked.wait(0.01):
                    value = f"{self.topic} {len(self.acked)}".encode()
                    began = time.monotonic()
                    error, offset = connection.produce(self.topic, 0, batch([record(value)]))
                    if error:
                        raise AssertionError(f"the bystander's produce was answered with error {error}")
                    self.acked.append((offset, value))
                    error, _, records = connection.fetch(self.topic, 0, offset)
                    found = [uncompressed_values(one) for _, _, one in batches(records)]
                    if error or found[:1] != [[value]]:
                        raise AssertionError(f"the bystander read back error {error}, {found[:1]} for {value}")
                    self.slowest = max(self.slowest, time.monotonic() - began)
        except Exception as problem:  # reported by undisturbed()
            self.problem = problem
            self.started.set()

    def finish(self):
        self._stop_asked.set()
        self.join(TIMEOUT_SECONDS)
        if self.is_alive():
            raise AssertionError("the bystander hangs")
        if self.problem:
            raise AssertionError(f"the bystander was disturbed: {type(self.problem).__name__} {self.problem}")


class Hostile:
    """The broker under test, and all records that it has acknowledged."""

    def __init__(self, t, broker):
        self.t, self.broker, self.topics, self.acked = t, broker, 0, []
        with Wire(broker.address) as connection:
            assert connection.create_topic("hostile") == 0
            wait_until(lambda: connection.produce("hostile", 0, batch([record(b"first")]))[0] == 0, "the topic")

    @contextmanager
    def case(self, name):
        """Runs a case while a bystander works and memory is measured."""
        with self.t.case(name):
            self.topics += 1
            topic = f"bystander-{self.topics}"
            bystander = Bystander(self.broker.address, topic)
            with MemoryWatch(self.broker) as memory:
                bystander.start()
                bystander.started.wait(TIMEOUT_SECONDS)  # finish() reports the bystander's own problems
                try:
                    yield
                    before = len(bystander.acked)
                    wait_until(lambda: len(bystander.acked) > before or bystander.problem, "the bystander to continue")
                finally:
                    bystander.finish()
                    self.acked += [(topic, *one) for one in bystander.acked]
            assert self.broker.alive, "the broker has ended"
            assert bystander.slowest < BYSTANDER_SECONDS, f"the bystander waited {bystander.slowest:.1f} s"
            assert memory.growth < MEMORY_BOUND, f"resident memory grew by {memory.growth >> 20} MiB"
            if memory.growth > 16 << 20 or bystander.slowest > 0.5:
                self.t.note(f"memory +{memory.growth >> 20} MiB, slowest round trip {bystander.slowest * 1000:.0f} ms")

    def connect(self, **more):
        return Wire(self.broker.address, **more)

    def closes(self, raw, what, shut=False):
        """Checks that the broker closes the connection after these bytes. `shut`: the client also closes its sending side."""
        with self.connect() as connection:
            try:
                connection.send(raw)
                if shut:
                    connection.socket.shutdown(socket.SHUT_WR)
            except (Closed, OSError):
                return
            assert connection.is_closed(), f"the connection stays open after {what}"

    def answers_or_closes(self, raw, what):
        """Checks that the broker answers these bytes, with any code, or closes the connection. It must not hang."""
        with self.connect() as connection:
            try:
                connection.send(raw)
                connection.answer()
            except Closed:
                pass
            except TimeoutError:
                raise AssertionError(f"neither an answer nor a closed connection after {what}") from None

    def answer_to(self, records, version=7):
        """Error code of the produce response, or CLOSED."""
        try:
            with self.connect() as connection:
                if version == 7:
                    return connection.produce("hostile", 0, records)[0]
                rest = connection.call(wire.PRODUCE, version, wire.produce_body("hostile", 0, records))
                return struct.unpack(">h", rest[21:23])[0]  # 1 topic, "hostile", 1 partition, its index
        except Closed:
            return CLOSED

    def end_offset(self):
        with self.connect() as connection:
            return connection.fetch("hostile", 0, 0, max_wait_ms=0)[1]


def run(t):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))  # the broker inherits the limit, as from `ulimit -n`
    broker = t.broker()
    hostile = Hostile(t, broker)
    framing(hostile)
    bodies(hostile)
    versions(hostile)
    record_batches(hostile)
    bombs(hostile)
    connections(hostile, hard, 2000 if t.pace == "quick" else 10_000)
    slowness(hostile)
    long_waits(hostile)
    nothing_lost(hostile)


def framing(h):
    with h.case("random bytes"):
        chance = random.Random(SEED)
        for size in [1, 3, 4, 5, 8, 64, 1000, 70_000] * 8:
            h.closes(chance.randbytes(size), f"{size} random bytes", shut=True)
        for _ in range(100):  # a complete frame with random content
            body = chance.randbytes(chance.randrange(1, 300))
            h.closes(int32(len(body)) + body, "a frame of nonsense", shut=True)

    with h.case("HTTP on the port"):
        h.closes(b"GET / HTTP/1.1\r\nHost: broker\r\n\r\n", "HTTP")
        h.closes(b"POST /topics HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}", "HTTP")

    with h.case("TLS on the port"):
        hello = bytes.fromhex("16030100c8010000c40303") + bytes(32) + bytes(160)
        h.closes(hello, "a TLS ClientHello")

    with h.case("negative, empty and huge sizes"):
        for size in [-1, -2**31, 0, 2**31 - 1, 104_857_601]:
            h.closes(int32(size) + bytes(64), f"a size of {size}")

    with h.case("frames too short for a header"):
        for size in range(1, 10):
            h.closes(int32(size) + bytes([0, 3, 0, 1, 0, 0, 0, 1, 0])[:size], f"a frame of {size} bytes")

    with h.case("truncated requests"):
        whole = [request(wire.METADATA, 1, 1, wire.metadata_body("hostile")),
                 request(wire.PRODUCE, 7, 1, wire.produce_body("hostile", 0, batch([record(b"cut")]))),
                 request(wire.FETCH, 4, 1, wire.fetch_body("hostile", [0], 0)),
                 request(wire.CREATE_TOPICS, 2, 1, wire.create_topic_body("cut", 1))]
        before = h.end_offset()
        for frame in whole:
            step = max(1, (len(frame) - 15) // 20)
            for cut in range(15, len(frame), step):
                h.closes(int32(cut - 4) + frame[4:cut], f"a frame cut at {cut} of {len(frame)}")
                h.closes(frame[:cut], f"the end of the stream at {cut} of {len(frame)}", shut=True)
        assert h.end_offset() == before, "a truncated produce request was appended"


def bodies(h):
    huge = 2**31 - 1
    with h.case("huge and negative counts"):
        for count in [-2, -2**31]:  # Kafka reads any negative count as null if the field is nullable
            h.answers_or_closes(request(wire.METADATA, 1, 1, int32(count)), f"Metadata of {count} topics")
            h.closes(request(wire.CREATE_TOPICS, 2, 1, int32(count)), f"CreateTopics of {count}")
        for count in [huge, 10_000_000]:
            h.closes(request(wire.METADATA, 1, 1, int32(count)), f"Metadata of {count} topics")
            h.closes(request(wire.CREATE_TOPICS, 2, 1, int32(count)), f"CreateTopics of {count}")
            h.closes(request(wire.PRODUCE, 7, 1, int16(-1) + int16(-1) + int32(1000) + int32(count)), f"Produce to {count} topics")
            h.closes(request(wire.PRODUCE, 7, 1, int16(-1) + int16(-1) + int32(1000) + int32(1) + string("hostile")
                             + int32(count)), f"Produce to {count} partitions")
            h.closes(request(wire.FETCH, 4, 1, int32(-1) + int32(500) + int32(1) + int32(1 << 20) + int8(0) + int32(count)),
                     f"Fetch of {count} topics")
            # JoinGroup v1: group, session timeout, rebalance timeout, member, protocol type, protocols
            h.closes(request(11, 1, 1, string("g") + int32(10000) + int32(10000) + string("") + string("consumer") + int32(count)),
                     f"JoinGroup with {count} protocols")

    with h.case("huge records sizes and string lengths"):
        for size in [huge, 50_000_000]:
            h.closes(request(wire.PRODUCE, 7, 1, int16(-1) + int16(-1) + int32(1000) + int32(1) + string("hostile")
                             + int32(1) + int32(0) + int32(size) + bytes(100)), f"records of {size} bytes")
        for length in [32767, -2, -32768]:
            h.closes(request(wire.METADATA, 1, 1, int32(1) + int16(length) + b"short"), f"a string of {length} bytes")

    with h.case("compact arrays, strings and tagged fields with wrong lengths"):
        header = int16(wire.METADATA) + int16(9) + int32(1) + string("wire")
        for name, body in {
            "a compact array of 2^32-2": b"\0" + b"\xff\xff\xff\xff\x0f",
            "a varint without an end": b"\0" + b"\xff" * 12,
            "a compact string of 2^31": b"\0\x02" + b"\xff\xff\xff\xff\x07",
            "2^32-1 tagged fields in the header": b"\xff\xff\xff\xff\x0f",
            "a tagged field of 2 GiB": b"\x01\x05\xff\xff\xff\xff\x07",
        }.items():
            h.closes(int32(len(header) + len(body)) + header + body, name)

    with h.case("invalid acks"):
        with h.connect() as connection:
            error, _ = connection.produce("hostile", 0, batch([record(b"acks 2")]), acks=2)
            assert error == wire.INVALID_REQUIRED_ACKS, error

    with h.case("unknown topics and partitions, offsets out of range"):
        with h.connect() as connection:
            assert connection.produce("hostile-absent-topic", 0, batch([record(b"x")]))[0] == wire.UNKNOWN_TOPIC_OR_PARTITION
            assert connection.produce("hostile", 99, batch([record(b"x")]))[0] == wire.UNKNOWN_TOPIC_OR_PARTITION
            assert connection.produce("hostile", -1, batch([record(b"x")]))[0] == wire.UNKNOWN_TOPIC_OR_PARTITION
            assert connection.fetch("hostile", 99, 0)[0] == wire.UNKNOWN_TOPIC_OR_PARTITION
            for offset in [-1, -2**63, 2**63 - 1, 10_000_000]:
                assert connection.fetch("hostile", 0, offset)[0] == wire.OFFSET_OUT_OF_RANGE, offset


def versions(h):
    with h.case("unknown APIs"):
        for key in [4, 7, 95, 200, 32767, -1]:
            h.closes(request(key, 0, 1, bytes(20)), f"API {key}")

    with h.case("unknown versions"):
        for key, version in [(wire.METADATA, 99), (wire.METADATA, -1), (wire.FETCH, 3), (wire.FETCH, 99), (wire.PRODUCE, 99), (wire.LIST_OFFSETS, 0)]:
            h.closes(request(key, version, 1, bytes(20)), f"API {key} version {version}")

    with h.case("ApiVersions of an unknown version: body v0, error 35, one entry"):
        for version in [6, 99, 32767]:
            with h.connect() as connection:
                rest = connection.call(wire.API_VERSIONS, version, b"\0\x02a\x02b\0")
                error, count, key, lowest, highest = struct.unpack(">hihhh", rest)
                assert (error, count, key, lowest) == (wire.UNSUPPORTED_VERSION, 1, 18, 0), rest.hex()
                assert highest >= 4, rest.hex()
                rest = connection.call(wire.API_VERSIONS, 0, b"")  # the connection remains usable
                error, count = struct.unpack(">hi", rest[:6])
                assert error == 0 and len(rest) == 6 + 6 * count, rest[:20].hex()


# Produce v7 requests with Kafka 4.3's answer to each. A set lists equally good answers.
def wrong_batches():
    good = record(b"value")
    two = [record(b"a"), record(b"b", offset_delta=1)]
    corrupt, invalid = {wire.CORRUPT_MESSAGE}, {wire.INVALID_RECORD}
    either = corrupt | invalid
    # Kafka 4.3 accepts these or fails with UNKNOWN_SERVER_ERROR (-1); ringlog must return a specific error
    stricter = either | ({0, -1} if TARGET == "kafka" else set())
    far = 2**31 - 1
    yield "wrong CRC", batch([good], crc=12345), corrupt
    yield "one flipped bit", (lambda raw: raw[:-1] + bytes([raw[-1] ^ 1]))(batch([good])), corrupt
    for magic in [0, 1]:
        yield f"magic {magic}", batch([good], magic=magic), either
    for magic in [3, 127, -1]:
        yield f"magic {magic}", batch([good], magic=magic), either
    yield "fewer records than the count says", batch(two, count=3), either
    yield "more records than the count says", batch(two, count=1), either
    yield "a count of zero", batch([], count=0), either
    yield "a negative count", batch([good], count=-1, last_offset_delta=0), either
    yield "a count of 2^31-1", batch([good], count=far, last_offset_delta=far - 1), either
    yield "a last offset delta below the count", batch(two, last_offset_delta=0), either
    yield "a last offset delta above the count", batch(two, last_offset_delta=5), either
    yield "a last offset delta of 2^31-1", batch([good], last_offset_delta=far), either
    yield "a negative last offset delta", batch([good], last_offset_delta=-1), either
    yield "an offset delta that jumps", batch([record(b"a"), record(b"b", offset_delta=7)]), stricter
    yield "an offset delta twice", batch([record(b"a"), record(b"b")]), stricter
    yield "a negative offset delta", batch([record(b"a", offset_delta=-1)]), stricter
    whole = batch([good])
    yield "a length that is too long", batch([good], length=len(whole) - 12 + 50), either
    yield "a length that is too short", batch([good], length=len(whole) - 12 - 3), either
    yield "a length of zero", batch([good], length=0), either
    yield "a negative length", batch([good], length=-5), either
    yield "a length of 2^31-1", batch([good], length=far), stricter
    yield "a batch cut in its header", whole[:40], either
    yield "a batch and half of another", whole + whole[:30], stricter
    yield "two batches", whole + batch([record(b"second")]), invalid
    yield "a record longer than the batch", batch([], count=1, payload=wire.varint(5000) + good[1:]), either
    yield "a record of negative length", batch([], count=1, payload=wire.varint(-9) + good[1:]), either
    yield "a key longer than the record", batch([], count=1, payload=wire.varint(6) + b"\0\0\0" + wire.varint(1000) + b"kk"), either
    yield "a value longer than the record", batch([], count=1, payload=wire.varint(7) + b"\0\0\0\x01" + wire.varint(1000) + b"v"), either
    yield "a thousand headers that are not there", batch([], count=1, payload=wire.varint(8) + b"\0\0\0\x01\x01" + wire.varint(1000) + b"\0"), either
    yield "a negative count of headers", batch([], count=1, payload=wire.varint(6) + b"\0\0\0\x01\x01" + wire.varint(-3)), either
    yield "a varint without an end", batch([], count=1, payload=b"\xff" * 20), stricter
    for codec in [5, 6, 7]:
        yield f"codec {codec}, which nobody knows", batch([good], attributes=codec), stricter | {wire.UNSUPPORTED_COMPRESSION, CLOSED}
    for name, (codec, _) in wire.BOMBS.items():
        yield f"{name} that is not {name}", batch([], count=1, attributes=codec, payload=b"this is not compressed"), stricter
        yield f"empty {name}", batch([], count=1, attributes=codec, payload=b""), stricter
    yield "a control batch from a producer", batch([good], attributes=0x20), either
    yield "a transactional batch without a transaction", batch([good], attributes=0x10), either | {48, 42, 53, CLOSED}
    yield "a sequence without a producer", batch([good], base_sequence=5), either | {0}


def record_batches(h):
    for name, raw, expected in wrong_batches():
        with h.t.case(f"batch: {name}"):
            before = h.end_offset()
            found = h.answer_to(raw)
            assert found in expected, f"answered {found}, expected one of {sorted(expected, key=str)}"
            assert h.broker.alive, "the broker has ended"
            assert found == 0 or h.end_offset() == before, "the batch was rejected but appended"
            assert h.answer_to(batch([record(b"right")])) == 0, "a correct batch is rejected afterwards"

    with h.t.case("batch: empty and null records"):
        with h.connect() as connection:
            for size in [0, -1]:
                body = int16(-1) + int16(-1) + int32(1000) + int32(1) + string("hostile") + int32(1) + int32(0) + int32(size)
                try:
                    rest = connection.call(wire.PRODUCE, 7, body)
                    error = struct.unpack(">h", rest[21:23])[0]
                    assert error in {wire.INVALID_RECORD, wire.CORRUPT_MESSAGE, wire.INVALID_REQUEST}, error
                except Closed:
                    break
                except TimeoutError:
                    if TARGET == "kafka":
                        raise Skip("Kafka 4.3 never answers null records") from None
                    raise

    with h.t.case("batch: zstd in a produce version without zstd"):
        unfinished = wire.zstd_bomb(record(b"value"), 0)
        whole = unfinished[:6] + bytes([unfinished[6] | 1]) + unfinished[7:]  # marks its only block as the last one
        found = [h.answer_to(batch([], count=1, attributes=4, payload=frame), version=3) for frame in [unfinished, whole]]
        # Kafka rejects zstd before version 7. ringlog accepts it in every version, and rejects only the broken frame.
        assert found == ([wire.UNSUPPORTED_COMPRESSION] * 2 if TARGET == "kafka" else [wire.INVALID_RECORD, 0]), found

    with h.t.case("batch: too large for the topic"):
        before = h.end_offset()
        found = h.answer_to(batch([record(bytes(1_100_000))]))
        assert found == wire.MESSAGE_TOO_LARGE, found
        assert h.end_offset() == before

    with h.t.case("batch: sequences of an idempotent producer"):
        with h.connect() as connection:
            def new_producer():  # InitProducerId v0: transactional id null, timeout
                return struct.unpack(">ihqh", connection.call(22, 0, int16(-1) + int32(60000)))

            # Kafka returns COORDINATOR_LOAD_IN_PROGRESS until it has its first block of producer ids
            wait_until(lambda: new_producer()[1] != 14, "producer ids")
            _, error, producer, epoch = new_producer()
            assert error == 0, error

            def send(sequence, value=b"s", epoch=epoch):
                return connection.produce("hostile", 0, batch([record(value)], producer_id=producer, producer_epoch=epoch, base_sequence=sequence))

            error, first = send(0)
            assert error == 0, error
            assert send(0) == (0, first), "a duplicate is answered with the first offset"
            assert send(2)[0] == wire.OUT_OF_ORDER_SEQUENCE
            error, second = send(1)
            assert (error, second) == (0, first + 1), (error, second)
            assert send(0) == (0, first), "an older duplicate within the last five batches"
            assert send(0, epoch=epoch + 1)[0] == 0, "a new epoch begins at sequence 0"
            assert send(2)[0] == wire.INVALID_PRODUCER_EPOCH, "the former epoch is fenced"
            h.acked += [("hostile", first, b"s"), ("hostile", second, b"s")]


def bombs(h):
    for name, (codec, build) in wire.BOMBS.items():
        zeros = {"gzip": 512 << 20, "zstd": 1 << 30, "lz4": 200 << 20, "snappy": 18 << 20}[name]
        with h.case(f"decompression bomb: {name}, {zeros >> 20} MiB"):
            # one valid record whose value consists of these zeros; the last zero is its header count
            head = int8(0) + b"\0\0" + wire.varint(-1) + wire.varint(zeros - 1)
            valid = build(wire.varint(len(head) + zeros) + head, zeros)
            nonsense = build(b"\xff" * 16, zeros)
            assert len(valid) < 1_000_000, f"the bomb has {len(valid)} bytes and would be rejected because of its size"
            for kind, payload in [("a valid record", valid), ("nonsense", nonsense)]:
                found = h.answer_to(batch([], count=1, attributes=codec, payload=payload))
                refusals = {wire.CORRUPT_MESSAGE, wire.MESSAGE_TOO_LARGE, wire.INVALID_RECORD}
                # Kafka 4.3 streams the valid record and accepts it; ringlog may accept it too if its limit allows that size
                assert found in refusals or (kind == "a valid record" and (TARGET == "kafka" or name == "snappy") and found == 0), \
                    f"{kind}: answered {found}"

    with h.case("decompression bomb: many at once"):
        payload = wire.zstd_bomb(b"\xff" * 16, 256 << 20)
        raw = batch([], count=1, attributes=4, payload=payload)

        def throw():
            for _ in range(5):
                try:
                    h.answer_to(raw)
                except TimeoutError:
                    return  # only the bystander must not wait

        threads = [threading.Thread(target=throw) for _ in range(16)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(TIMEOUT_SECONDS)

    with h.case("snappy that announces 4 GiB"):
        for announced in [2**32 - 1, 2**31, 2**31 - 1, 500_000_000]:
            found = h.answer_to(batch([], count=1, attributes=2, payload=wire.snappy_lie(announced)))
            assert found in {wire.CORRUPT_MESSAGE, wire.MESSAGE_TOO_LARGE, wire.INVALID_RECORD} or TARGET == "kafka", found


def connections(h, limit, wanted):
    with h.case(f"{wanted:,} idle connections"):
        if limit < wanted + 500:
            raise Skip(f"ulimit -n is {limit}")
        idle = []
        try:
            began = time.monotonic()
            for number in range(wanted):
                one = socket.socket()
                one.settimeout(TIMEOUT_SECONDS)
                one.connect(h.broker.address)
                idle.append(one)
                if number % 4 == 0:  # some connections have already sent a request
                    one.sendall(request(wire.API_VERSIONS, 0, number, b""))
            wait_until(lambda: h.broker.descriptors() >= wanted, f"{wanted} connections to be accepted")
            h.t.note(f"{wanted} connections in {time.monotonic() - began:.1f} s, {h.broker.rss_bytes() >> 20} MiB resident")
            for number in range(0, wanted, 400):
                assert idle[number].recv(4), "no answer on a connection among many"
            with h.connect() as late:
                assert late.call(wire.API_VERSIONS, 0, b"")[:2] == b"\0\0"
        finally:
            for one in idle:
                one.close()
        wait_until(lambda: h.broker.descriptors() < wanted // 2, "the broker to release the closed connections")


def slowness(h):
    with h.case("slow writers, and many clients that announce large sizes"):
        if TARGET == "kafka":
            raise Skip("Kafka 4.3 allocates the announced size and runs out of heap")
        writers = [h.connect() for _ in range(100)]
        for writer in writers:
            writer.send(int32(100_000_000))  # below socket.request.max.bytes, so allowed; but there is nothing to reserve yet
        frame = request(wire.METADATA, 1, 1, wire.metadata_body("hostile"))
        slow = h.connect()
        for byte in frame:
            slow.send(bytes([byte]))
            for writer in writers:
                writer.send(b"x" * 50)
            time.sleep(0.02)
        assert slow.answer()[0] == 1, "a request that came byte by byte"
        for writer in [*writers, slow]:
            writer.close()

    with h.case("slow readers of large answers"):
        with h.connect() as producer:
            producer.create_topic("hostile-large")
            wait_until(lambda: producer.produce("hostile-large", 0, batch([record(os.urandom(900_000))]))[0] == 0, "the topic")
            for _ in range(20):
                assert producer.produce("hostile-large", 0, batch([record(os.urandom(900_000))]))[0] == 0
        readers = [h.connect(receive_buffer=4096) for _ in range(40)]
        fetch = wire.fetch_body("hostile-large", [0], 0, partition_max_bytes=20 << 20)
        for reader in readers:
            for number in range(20):  # 40 connections x 20 requests x 19 MB, and no client reads its responses
                reader.send(request(wire.FETCH, 4, number, fetch))
        for _ in range(40):
            for reader in readers:
                reader.socket.recv(100)
            time.sleep(0.05)
        # one client continues to read and must receive its data complete and in order; its first bytes are lost, so it asks again
        with h.connect() as waiting:
            for number in range(3):
                waiting.send(request(wire.FETCH, 4, number, fetch))
            for number in range(3):
                correlation, rest = waiting.answer()
                assert correlation == number and len(rest) > 18_000_000, (correlation, len(rest))
        for reader in readers:
            reader.close()

    with h.case("a fetch that repeats a partition of a long name"):
        # Each repetition had its own copy of the name: 600 MB for this request of 350 KB.
        partitions = int32(20_000) + (int32(0) + wire.int64(0) + int32(1 << 20)) * 20_000
        with h.connect() as connection:
            rest = connection.call(wire.FETCH, 4, int32(-1) + int32(0) + int32(1) + int32(1 << 20) + int8(0) + int32(1)
                                   + string("x" * 30_000) + partitions)
            count, _, error = struct.unpack(">iih", rest[30_010:30_020])  # after the throttle time and the topic
            assert (count, error) == (1, wire.UNKNOWN_TOPIC_OR_PARTITION), (count, error)

    with h.case("Metadata that repeats a topic describes it once"):
        with h.connect() as connection:
            once = connection.call(wire.METADATA, 1, wire.metadata_body("hostile"))
            assert connection.call(wire.METADATA, 1, wire.metadata_body(*["hostile"] * 10_000)) == once

    with h.case("a request that repeats a group, a partition or a transactional id gets four answers for it"):
        if TARGET == "kafka":
            raise Skip("Kafka answers each repetition")

        def flexible(count, item):
            return b"\0" + wire.uvarint(count + 1) + item * count

        def partitions(count):
            return wire.uvarint(8) + b"hostile" + wire.uvarint(count + 1) + int32(0) * count + b"\0"

        requests = {
            "DescribeGroups": (15, 0, lambda count: int32(count) + string("g") * count),
            "OffsetFetch of partitions": (9, 2, lambda count: string("g") + int32(1) + string("hostile") + int32(count) + int32(0) * count),
            "OffsetFetch of groups": (9, 8, lambda count: flexible(count, b"\2g\0\0") + b"\0\0"),
            "DescribeProducers": (61, 0, lambda count: b"\0\2" + partitions(count) + b"\0"),
            "DescribeTransactions": (65, 0, lambda count: flexible(count, b"\2t") + b"\0"),
            "ConsumerGroupDescribe": (69, 0, lambda count: flexible(count, b"\2g") + b"\0\0"),
            "ShareGroupDescribe": (77, 1, lambda count: flexible(count, b"\2g") + b"\0\0"),
            "StreamsGroupDescribe": (89, 0, lambda count: flexible(count, b"\2g") + b"\0\0"),
            "DescribeShareGroupOffsets": (90, 0, lambda count: flexible(count, b"\2g\0\0") + b"\0"),
            "DescribeShareGroupOffsets of partitions": (90, 0, lambda count: flexible(1, b"\2g\2" + partitions(count) + b"\0") + b"\0"),
        }
        with h.connect() as connection:
            wait_until(lambda: connection.has_coordinator("g"), "a coordinator")
            wait_until(lambda: connection.commit("g", "hostile", 1) == 0, "the coordinator to load")
            for name, (key, version, body) in requests.items():
                three, four, many = (len(connection.call(key, version, body(count))) for count in [3, 4, 10_000])
                assert three < four == many, (name, three, four, many)
            twice = (flexible(2, b"\2g\2" + partitions(count) + b"\0") + b"\0\0" for count in [1, 2, 4])
            two, four, eight = (len(connection.call(9, 8, body)) for body in twice)
            assert two < four == eight, ("OffsetFetch of a partition in two repetitions of its group", two, four, eight)
            named, listing = b"\2g\2" + partitions(4) + b"\0", b"\2g\0\0"
            for groups in [named + 3 * listing, 3 * listing + named]:
                answers = connection.call(9, 8, b"\0\5" + groups + b"\0\0").count(int32(0) + wire.int64(1))
                assert answers == 4, ("OffsetFetch of a partition by its name, and in listings of its group", answers)

    with h.case("thousands of requests without reading an answer"):
        sent, connection = 0, h.connect(timeout=3, receive_buffer=4096)
        one = request(wire.METADATA, 1, 0, wire.metadata_body("hostile"))
        try:
            while sent < 50_000:
                connection.send(b"".join(request(wire.METADATA, 1, sent + i, wire.metadata_body("hostile")) for i in range(50)))
                sent += 50
        except (TimeoutError, Closed):
            pass  # backpressure: the broker stopped reading, or closed the connection
        h.t.note(f"{sent} requests of {len(one)} bytes were accepted before the broker stopped reading")
        connection.socket.settimeout(TIMEOUT_SECONDS)
        for expected in range(min(sent, 2000)):
            correlation, _ = connection.answer()
            assert correlation == expected, f"got answer {correlation}, expected {expected}"
        connection.close()

    with h.case("clients that disconnect during a request"):
        for number in range(300):
            connection = h.connect()
            frame = request(wire.PRODUCE, 7, 1, wire.produce_body("hostile", 0, batch([record(b"gone")])))
            connection.send(frame[: number % len(frame)] if number % 2 else frame)
            if number % 3 == 0:  # RST instead of FIN
                connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.close()


def long_waits(h):
    """The partitions lie on all shards, so some of these fetches wait on another shard than that of their connection."""
    topic, partitions = "hostile-waits", range(4)
    with h.connect() as producer:
        assert producer.create_topic(topic, len(partitions)) == 0
        for partition in partitions:
            wait_until(lambda partition=partition: producer.produce(topic, partition, batch([record(b"old")]))[0] == 0, "the topic")

    def wait_for_weeks(connection, wanted):
        connection.send(request(wire.FETCH, 4, 1, wire.fetch_body(topic, wanted, 1, max_wait_ms=2**31 - 1)))

    def waiting():
        if TARGET == "kafka":
            raise Skip("Kafka has no such metric")
        return metric(h.broker, "fetches_waiting")

    with h.t.case("fetches that would wait for weeks end with their connections"):
        consumers = [(h.connect(), partition) for partition in partitions for _ in range(4)]
        for consumer, partition in consumers:
            wait_for_weeks(consumer, [partition])
        wait_until(lambda: waiting() == len(consumers), "the fetches to wait")
        for consumer, _ in consumers:
            consumer.close()
        wait_until(lambda: waiting() == 0, "the fetches to end")

    with h.t.case("a record wakes a waiting fetch, which has the offsets of all its partitions"), h.connect() as consumer:
        wait_for_weeks(consumer, partitions)
        wait_until(lambda: waiting() == 1, "the fetch to wait")
        new = batch([record(b"new")])
        with h.connect() as producer:
            assert producer.produce(topic, 2, new) == (0, 1)
        rest, results = consumer.answer()[1][14 + len(topic):], []  # after the throttle time, the topic and the two counts
        while rest:
            index, error, high_watermark, stable, _, size = struct.unpack(">ihqqii", rest[:30])
            results.append((index, error, high_watermark, stable, size))
            rest = rest[30 + size:]
        assert results == [(0, 0, 1, 1, 0), (1, 0, 1, 1, 0), (2, 0, 2, 2, len(new)), (3, 0, 1, 1, 0)], results


def nothing_lost(h):
    with h.t.case("after kill -9 all acknowledged records exist"):
        assert h.acked, "nothing was acknowledged"
        h.broker.kill()
        h.broker.start()
        with h.connect() as connection:
            for topic in sorted({topic for topic, _, _ in h.acked}):
                wanted = {offset: value for name, offset, value in h.acked if name == topic}
                wait_until(lambda topic=topic: connection.fetch(topic, 0, 0, max_wait_ms=0)[0] == 0, f"{topic} to be served")
                at = 0
                while wanted:
                    error, end, records = connection.fetch(topic, 0, at, partition_max_bytes=4 << 20)
                    assert error == 0, f"{topic}@{at}: error {error}"
                    found = list(batches(records))
                    assert found, f"{topic} ends at {at} of {end}; {len(wanted)} acknowledged records are missing, first {min(wanted)}"
                    for base, last, one in found:
                        if base in wanted:
                            assert uncompressed_values(one)[0] == wanted.pop(base), f"{topic}@{base} has another value"
                        at = base + last + 1
        h.t.note(f"{len(h.acked)} acknowledged records of {h.topics} bystanders")
