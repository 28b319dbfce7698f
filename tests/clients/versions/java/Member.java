import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A consumer in a thread of its own. It prints each record, and commits after each poll. */
final class Member implements AutoCloseable {
    private static final long POLL_MS = 100;
    private static final boolean POLLS_WITH_DURATION = pollsWithDuration();

    private final String name;
    private final Thread thread;
    private volatile boolean isLeaving;

    Member(String name, String topic, Properties config) {
        this.name = name;
        thread = new Thread(() -> consume(topic, config), name);
        thread.start();
    }

    static KafkaConsumer<String, String> consumer(String group, Properties config) {
        config.put("group.id", group);
        config.put("enable.auto.commit", "false");
        config.put("isolation.level", "read_committed");
        return new KafkaConsumer<>(withGroupSettings(config), new StringDeserializer(), new StringDeserializer());
    }

    static Properties withGroupSettings(Properties config) {
        config.put("auto.offset.reset", "earliest");
        config.put("session.timeout.ms", "45000");
        config.put("heartbeat.interval.ms", "500");
        return config;
    }

    static void print(String member, int partition, long offset, String value) {
        System.out.println("record " + member + " " + partition + " " + offset + " " + value.replace(".", ""));
    }

    @Override
    public void close() {
        isLeaving = true;
        try {
            thread.join();
        } catch (InterruptedException problem) {
            throw new IllegalStateException(problem);
        }
    }

    private void consume(String topic, Properties config) {
        try (KafkaConsumer<String, String> consumer = consumer(topic, config)) {
            consumer.subscribe(List.of(topic));
            while (!isLeaving) {
                ConsumerRecords<String, String> records = poll(consumer);
                for (ConsumerRecord<String, String> record : records) print(name, record.partition(), record.offset(), record.value());
                if (!records.isEmpty()) commit(consumer);
            }
        } catch (Exception | LinkageError problem) {
            System.out.println("failed " + name + " " + Driver.describe(problem));
        }
    }

    /** A rebalance may reject a commit. The partition's next owner then reads the records again. */
    private static void commit(KafkaConsumer<String, String> consumer) {
        try {
            consumer.commitSync();
        } catch (KafkaException problem) {
            boolean isRebalance = problem.getClass().getSimpleName().equals("RebalanceInProgressException");
            if (!isRebalance && !(problem instanceof CommitFailedException)) throw problem;
            problem.printStackTrace();
        }
    }

    @SuppressWarnings("unchecked")
    private static ConsumerRecords<String, String> poll(KafkaConsumer<String, String> consumer) throws ReflectiveOperationException {
        if (POLLS_WITH_DURATION) return consumer.poll(Duration.ofMillis(POLL_MS));
        return (ConsumerRecords<String, String>) KafkaConsumer.class.getMethod("poll", long.class).invoke(consumer, POLL_MS);
    }

    private static boolean pollsWithDuration() {
        try {
            KafkaConsumer.class.getMethod("poll", Duration.class);
            return true;
        } catch (NoSuchMethodException before2) {
            return false;
        }
    }
}
