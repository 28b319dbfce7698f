import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.AbortTransactionSpec;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.ProducerState;
import org.apache.kafka.clients.admin.TransactionDescription;
import org.apache.kafka.clients.admin.TransactionListing;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Transactions of Java's clients, as applications use them. usage: Transactions HOST:PORT */
public final class Transactions {
    private static final String FEATURE = "transaction.version";

    private static String bootstrap;
    /** With 2, each transaction has its own epoch, and the broker adds its partitions (KIP-890). */
    private static short level;
    private static Admin admin;

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        for (short version = 1; version <= 2; version++) {
            level = version;
            Case.run(named("the feature level"), Transactions::setLevel);
            Case.run(named("commits and aborts"), Transactions::commitsAndAborts);
            Case.run(named("consume, transform and produce"), Transactions::copies);
            Case.run(named("offsets of an aborted transaction do not count"), Transactions::offsets);
            Case.run(named("a new producer fences the one before"), Transactions::fencing);
            Case.run(named("a transaction ends after its timeout"), Transactions::timeout);
            Case.run(named("administration"), Transactions::administration);
        }
        Case.run("a producer continues when the feature level is raised", Transactions::raising);
        admin.close();
        Case.finish();
    }

    private static String named(String name) {
        return "transaction.version " + level + ": " + name;
    }

    private static void setLevel() throws Exception {
        short now = Optional.ofNullable(admin.describeFeatures().featureMetadata().get().finalizedFeatures().get(FEATURE))
            .map(range -> range.maxVersionLevel()).orElse((short) 0);
        if (now == level) return;
        FeatureUpdate.UpgradeType type = now < level ? FeatureUpdate.UpgradeType.UPGRADE : FeatureUpdate.UpgradeType.SAFE_DOWNGRADE;
        admin.updateFeatures(Map.of(FEATURE, new FeatureUpdate(level, type)), new UpdateFeaturesOptions()).all().get();
        Case.equal(admin.describeFeatures().featureMetadata().get().finalizedFeatures().get(FEATURE).maxVersionLevel(), level, "level");
    }

    /** The name of a topic, a group or a producer. */
    private static String name(String name) {
        return "java-" + level + "-" + name;
    }

    private static void create(String topic, int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all().get();
    }

    private static KafkaProducer<String, String> producer(String id, int timeoutMs) {
        return producer(id, timeoutMs, 540_000);
    }

    private static KafkaProducer<String, String> producer(String id, int timeoutMs, int maxIdleMs) {
        KafkaProducer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap, "transactional.id", id,
            "transaction.timeout.ms", timeoutMs, "connections.max.idle.ms", maxIdleMs,
            "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class));
        producer.initTransactions();
        return producer;
    }

    private static KafkaConsumer<String, String> consumer(String group, String isolation) {
        return new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap, "group.id", group, "isolation.level", isolation,
            "enable.auto.commit", false, "auto.offset.reset", "earliest", "max.poll.records", 40,
            "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
    }

    private static List<String> numbered(String name, int count) {
        return IntStream.range(0, count).mapToObj(i -> name + " " + i).toList();
    }

    private static void send(KafkaProducer<String, String> producer, String topic, int partition, List<String> values) {
        for (String value : values) producer.send(new ProducerRecord<>(topic, partition, null, value));
    }

    /** All values of a partition up to its end for this kind of reader. */
    private static List<String> read(String topic, int partition, String isolation, int count) throws Exception {
        try (KafkaConsumer<String, String> consumer = consumer("reader", isolation)) {
            TopicPartition from = new TopicPartition(topic, partition);
            consumer.assign(List.of(from));
            consumer.seekToBeginning(List.of(from));
            List<String> values = new ArrayList<>();
            Case.waitUntil(() -> {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
                long end = consumer.endOffsets(List.of(from)).get(from);
                return values.size() >= count && consumer.position(from) >= end;
            }, count + " records of " + from);
            return values;
        }
    }

    private static long committed(String group, String topic) throws Exception {
        return admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().get(new TopicPartition(topic, 0)).offset();
    }

    private static void commitsAndAborts() throws Exception {
        create(name("commits"), 3);
        try (KafkaProducer<String, String> producer = producer(name("commits"), 60_000)) {
            for (String name : List.of("first", "second", "third")) {
                producer.beginTransaction();
                for (int partition = 0; partition < 3; partition++) send(producer, name("commits"), partition, numbered(name, 50));
                producer.flush();
                if (name.equals("second")) producer.abortTransaction();
                else producer.commitTransaction();
            }
        }
        List<String> expected = new ArrayList<>(numbered("first", 50));
        expected.addAll(numbered("third", 50));
        for (int partition = 0; partition < 3; partition++) {
            Case.equal(read(name("commits"), partition, "read_committed", 100), expected, "committed records of partition " + partition);
            Case.equal(read(name("commits"), partition, "read_uncommitted", 150).size(), 150, "all records of partition " + partition);
        }
    }

    private static void copies() throws Exception {
        create(name("source"), 1);
        create(name("copies"), 1);
        try (KafkaProducer<String, String> source = producer(name("source"), 60_000)) {
            source.beginTransaction();
            send(source, name("source"), 0, numbered("record", 500));
            source.commitTransaction();
        }
        int copied = 0;
        while (copied < 500) {
            // The producer before is left with an open transaction, as after a crash.
            KafkaProducer<String, String> producer = producer(name("copier"), 60_000);
            try (KafkaConsumer<String, String> consumer = consumer(name("copiers"), "read_committed")) {
                consumer.subscribe(List.of(name("source")));
                for (int batch = 0; batch < 4 && copied < 500; ) {
                    List<String> values = new ArrayList<>();
                    Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
                    for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(500))) {
                        values.add("copy of " + record.value());
                        offsets.put(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
                    }
                    if (values.isEmpty()) continue;
                    producer.beginTransaction();
                    send(producer, name("copies"), 0, values);
                    producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                    producer.flush();
                    batch += 1;
                    if (batch == 4) break;
                    producer.commitTransaction();
                    copied += values.size();
                }
            }
            producer.close(Duration.ZERO);
        }
        List<String> expected = numbered("record", 500).stream().map(value -> "copy of " + value).toList();
        Case.equal(read(name("copies"), 0, "read_committed", 500), expected, "copies");
        // the marker of the source's transaction has an offset, too
        Case.check(committed(name("copiers"), name("source")) >= 500, "committed offset");
    }

    private static void offsets() throws Exception {
        TopicPartition partition = new TopicPartition(name("source"), 0);
        try (KafkaProducer<String, String> producer = producer(name("offsets"), 60_000);
             KafkaConsumer<String, String> member = consumer(name("offsets"), "read_committed")) {
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(7)), member.groupMetadata());
            producer.commitTransaction();
            Case.waitUntil(() -> member.committed(Set.of(partition)).get(partition) != null, "the offset");
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(9)), member.groupMetadata());
            producer.abortTransaction();
            Case.equal(member.committed(Set.of(partition)).get(partition).offset(), 7L, "committed offset");
        }
    }

    private static void fencing() throws Exception {
        create(name("fenced"), 1);
        KafkaProducer<String, String> old = producer(name("fenced"), 60_000);
        old.beginTransaction();
        send(old, name("fenced"), 0, List.of("of the old one"));
        old.flush();
        try (KafkaProducer<String, String> producer = producer(name("fenced"), 60_000)) {
            refused(old::commitTransaction);
            producer.beginTransaction();
            send(producer, name("fenced"), 0, List.of("of the new one"));
            producer.commitTransaction();
        }
        old.close(Duration.ZERO);
        Case.equal(read(name("fenced"), 0, "read_committed", 1), List.of("of the new one"), "committed records");
    }

    private static void refused(Runnable commit) {
        try {
            commit.run();
        } catch (KafkaException expected) {
            return;
        }
        throw new AssertionError("the producer has committed");
    }

    private static void timeout() throws Exception {
        create(name("late"), 1);
        KafkaProducer<String, String> late = producer(name("late"), 2000);
        late.beginTransaction();
        send(late, name("late"), 0, List.of("late"));
        late.flush();
        try (KafkaProducer<String, String> other = producer(name("in-time"), 60_000)) {
            other.beginTransaction();
            send(other, name("late"), 0, List.of("behind it"));
            other.commitTransaction();
        }
        Case.equal(read(name("late"), 0, "read_committed", 1), List.of("behind it"), "committed records");
        refused(late::commitTransaction);
        late.close(Duration.ZERO);
    }

    private static void raising() throws Exception {
        level = 1;
        setLevel();
        create("raised", 1);
        List<String> sent = new ArrayList<>();
        List<Integer> epochs = new ArrayList<>();
        // It learns the level when it connects again.
        int maxIdleMs = 100;
        int first;
        try (KafkaProducer<String, String> producer = producer("raised", 60_000, maxIdleMs)) {
            // The client also closes a connection whose InitProducerId takes that long, and its next one raises the epoch.
            first = admin.describeTransactions(List.of("raised")).description("raised").get().producerEpoch();
            long[] last = new long[1];
            Case.waitUntil(() -> {
                if (System.nanoTime() - last[0] < 3_000_000L * maxIdleMs) return false;
                producer.beginTransaction();
                if (sent.size() == 2) {
                    level = 2;
                    setLevel();
                }
                sent.add("record " + sent.size());
                send(producer, "raised", 0, sent.subList(sent.size() - 1, sent.size()));
                producer.commitTransaction();
                epochs.add(admin.describeTransactions(List.of("raised")).description("raised").get().producerEpoch());
                last[0] = System.nanoTime();
                int count = epochs.size();
                return count > 4 && epochs.get(count - 1) > epochs.get(count - 2) && epochs.get(count - 2) > epochs.get(count - 3);
            }, "a new epoch for each transaction");
        }
        Case.equal(epochs.subList(0, 2), List.of(first, first), "epochs before");
        Case.equal(read("raised", 0, "read_committed", sent.size()), sent, "committed records");
    }

    private static void administration() throws Exception {
        create(name("open"), 1);
        TopicPartition partition = new TopicPartition(name("open"), 0);
        KafkaProducer<String, String> open = producer(name("open"), 60_000);
        open.beginTransaction();
        send(open, name("open"), 0, List.of("open"));
        open.flush();
        TransactionDescription found = admin.describeTransactions(List.of(name("open"))).description(name("open")).get();
        Case.equal(found.state(), TransactionState.ONGOING, "state");
        Case.equal(found.topicPartitions(), Set.of(partition), "partitions");
        ListTransactionsOptions pattern = new ListTransactionsOptions().filterOnTransactionalIdPattern(name("op.."));
        Case.equal(admin.listTransactions(pattern).all().get().stream().map(TransactionListing::transactionalId).toList(), List.of(name("open")), "listed");
        ProducerState state = admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().get(0);
        Case.equal(state.producerId(), found.producerId(), "producer id");
        Case.equal(state.currentTransactionStartOffset().getAsLong(), 0L, "start of the open transaction");

        admin.fenceProducers(List.of(name("open"))).all().get();
        refused(open::commitTransaction);
        open.close(Duration.ZERO);
        Case.equal(read(name("open"), 0, "read_committed", 0), List.of(), "committed records");

        // An administrator can also end it in the partition only, if its coordinator has forgotten it.
        KafkaProducer<String, String> hanging = producer(name("hanging"), 60_000);
        hanging.beginTransaction();
        send(hanging, name("open"), 0, List.of("hanging"));
        hanging.flush();
        ProducerState last = admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().stream()
            .filter(producer -> producer.currentTransactionStartOffset().isPresent()).findFirst().get();
        admin.abortTransaction(new AbortTransactionSpec(partition, last.producerId(), (short) last.producerEpoch(),
            last.coordinatorEpoch().orElse(0))).all().get();
        Case.equal(read(name("open"), 0, "read_committed", 0), List.of(), "committed records");
        hanging.close(Duration.ZERO);
    }
}
