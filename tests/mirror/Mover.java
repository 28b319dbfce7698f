import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.LogTruncationException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Java's clients on either side of a mirror. NAME is a group or a transactional id. Consumers print the offsets that they read.
 *
 * usage: Mover HOST:PORT TOPIC NAME COUNT consume|continue|share|share-start|transact
 */
public final class Mover {
    private static final Duration POLL = Duration.ofMillis(200);

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", arguments[0]));
        String topic = arguments[1], name = arguments[2];
        int count = Integer.parseInt(arguments[3]);
        switch (arguments[4]) {
            case "consume" -> consume(config, topic, name, count, "earliest");
            case "continue" -> consume(config, topic, name, count, "none");
            case "share" -> share(config, topic, name, count);
            case "share-start" -> printShareStart(config, topic, name);
            case "transact" -> transact(config, topic, name, count);
            default -> throw new IllegalArgumentException(arguments[4]);
        }
    }

    /** The commit has the leader epoch of the last record. Prints where the log diverges, if the committed offset lies beyond that. */
    private static void consume(Map<String, Object> config, String topic, String group, int count, String reset) {
        config.putAll(Map.of("group.id", group, "enable.auto.commit", false, "auto.offset.reset", reset, "max.poll.records", 1));
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (count > 0) count -= print(consumer.poll(POLL));
            consumer.commitSync();
        } catch (LogTruncationException truncation) {
            truncation.divergentOffsets().values().forEach(found -> System.out.println("truncated " + found.offset()));
        }
    }

    private static void share(Map<String, Object> config, String topic, String group, int count) {
        config.put("group.id", group);
        try (KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (count > 0) count -= print(consumer.poll(POLL));
            consumer.commitSync();
        }
    }

    private static void printShareStart(Map<String, Object> config, String topic, String group) throws Exception {
        try (Admin admin = Admin.create(config)) {
            var offsets = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all().get();
            System.out.println(offsets.get(group).get(new TopicPartition(topic, 0)).startOffset());
        }
    }

    /** Aborts every second transaction. With Kafka 4 each one has a new producer epoch (KIP-890). */
    private static void transact(Map<String, Object> config, String topic, String id, int count) {
        config.put("transactional.id", id);
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int number = 0; number < count; number++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(topic, 0, null, "java " + number));
                producer.flush();
                if (number % 2 == 0) producer.commitTransaction();
                else producer.abortTransaction();
            }
        }
    }

    private static int print(Iterable<ConsumerRecord<String, String>> records) {
        int count = 0;
        for (ConsumerRecord<String, String> record : records) {
            System.out.println(record.offset());
            count += 1;
        }
        return count;
    }
}
