import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.function.LongConsumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Transactions without a pause, until the input ends. It retries nothing itself: an exception of the client ends the program.
 *
 * <p>usage: Ledger.java PROPERTIES HOST:PORT
 *
 * <p>Transaction n writes n to each partition of "ledger", and commits the offset n + 1. Others are aborted in between. A reader of
 * committed records prints how many transactions it has seen. One more transaction, on "slow", stays open from one line of input to the
 * next.
 */
public class Ledger {
    static final List<TopicPartition> LEDGER = List.of(
        new TopicPartition("ledger", 0), new TopicPartition("ledger", 1), new TopicPartition("ledger", 2));
    static final TopicPartition SLOW = new TopicPartition("slow", 0);
    static final int TIMEOUT_MS = 150_000;
    static final Properties COMMON = new Properties();
    static volatile boolean isEnded;
    static volatile long committed;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, problem) -> {
            problem.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        try (var file = new FileReader(arguments[0])) {
            COMMON.load(file);
        }
        COMMON.put("bootstrap.servers", arguments[1]);
        var writer = new Thread(Ledger::write);
        var reader = new Thread(() -> follow(writer));
        writer.start();
        reader.start();
        long slow = writeSlowly();
        isEnded = true;
        writer.join();
        reader.join();
        readAll(LEDGER, committed);
        readAll(List.of(SLOW), slow);
    }

    static void write() {
        try (var producer = producer("ledger"); var group = consumer(List.of())) {
            for (long number = 0; !isEnded; number++) {
                if (number % 4 == 0) {
                    begin(producer, group, "aborted", 1_000_000_000);
                    producer.flush(); // or the client drops the records before they are sent
                    producer.abortTransaction();
                }
                begin(producer, group, Long.toString(number), number + 1);
                producer.commitTransaction();
                committed = number + 1;
                long offset = group.committed(Set.of(LEDGER.get(0))).get(LEDGER.get(0)).offset();
                check(offset == committed, "the group has the offset " + offset + " after " + committed + " transactions");
            }
        }
    }

    static void begin(KafkaProducer<String, String> producer, KafkaConsumer<String, String> group, String value, long offset) {
        producer.beginTransaction();
        LEDGER.forEach(at -> producer.send(new ProducerRecord<>(at.topic(), at.partition(), null, value)));
        producer.sendOffsetsToTransaction(Map.of(LEDGER.get(0), new OffsetAndMetadata(offset)), group.groupMetadata());
    }

    /** Returns the number of its transactions. */
    static long writeSlowly() throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        try (var producer = producer("slow")) {
            long count = 0;
            for (String line = ""; line != null; count++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(SLOW.topic(), SLOW.partition(), null, Long.toString(count))).get();
                System.out.println("open " + count);
                line = input.readLine();
                producer.commitTransaction();
            }
            return count;
        }
    }

    static void follow(Thread writer) {
        try (var consumer = consumer(LEDGER)) {
            long[] next = new long[LEDGER.size()];
            while (writer.isAlive() || next[0] < committed) {
                poll(consumer, next, count -> System.out.println("read " + count));
            }
        }
    }

    /** A new reader gets exactly these numbers from each partition, and no open transaction holds it back. */
    static void readAll(List<TopicPartition> partitions, long count) {
        try (var consumer = consumer(partitions); var uncommitted = consumer(List.of(), "read_uncommitted")) {
            long[] next = new long[partitions.size()];
            while (Arrays.stream(next).anyMatch(read -> read < count)) {
                poll(consumer, next, read -> { });
            }
            var ends = uncommitted.endOffsets(partitions);
            while (partitions.stream().anyMatch(at -> consumer.position(at) < ends.get(at))) {
                poll(consumer, next, read -> { });
            }
            check(Arrays.stream(next).allMatch(read -> read == count), partitions + " have more than " + count + " records");
        }
    }

    static void poll(KafkaConsumer<String, String> consumer, long[] next, LongConsumer progress) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
            String expected = Long.toString(next[record.partition()]++);
            check(record.value().equals(expected), "expected " + expected + " in " + record);
            if (record.partition() == 0) {
                progress.accept(next[0]);
            }
        }
    }

    static KafkaProducer<String, String> producer(String id) {
        var properties = with(Map.of("transactional.id", id, "transaction.timeout.ms", 900_000, "max.block.ms", TIMEOUT_MS));
        var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static KafkaConsumer<String, String> consumer(List<TopicPartition> partitions) {
        return consumer(partitions, "read_committed");
    }

    static KafkaConsumer<String, String> consumer(List<TopicPartition> partitions, String isolation) {
        var properties = with(Map.of("group.id", "ledger", "enable.auto.commit", false, "isolation.level", isolation,
            "auto.offset.reset", "none", "default.api.timeout.ms", TIMEOUT_MS));
        var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        consumer.assign(partitions);
        partitions.forEach(at -> consumer.seek(at, 0));
        return consumer;
    }

    static Properties with(Map<String, Object> more) {
        var properties = new Properties();
        properties.putAll(COMMON);
        properties.putAll(more);
        return properties;
    }

    static void check(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }
}
