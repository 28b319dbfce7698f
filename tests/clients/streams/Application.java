import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * An application of Kafka Streams that pauses in the middle of a transaction. Then the suite can kill it, or the broker.
 * usage: Application HOST:PORT STATE_FOLDER count|copy|join PAUSE_AFTER [classic|streams]
 *
 * It prints `paused` and waits for a line. It closes at the end of its input.
 */
public final class Application {
    private static final int PARTITIONS = 4;

    private static Admin admin;
    private static String output;
    private static int recordsUntilPause;
    private static final Semaphore resumed = new Semaphore(0);

    public static void main(String[] arguments) {
        admin = Admin.create(Map.of("bootstrap.servers", arguments[0]));
        recordsUntilPause = Integer.parseInt(arguments[3]);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> results = switch (arguments[2]) {
            case "count" -> count(builder);
            case "join" -> join(builder);
            default -> builder.stream("originals");
        };
        output = Map.of("count", "counts", "join", "joined", "copy", "copies").get(arguments[2]);
        results.peek((key, value) -> pauseInTransaction()).to(output);

        KafkaStreams streams = new KafkaStreams(builder.build(), config(arguments));
        streams.start();
        Scanner input = new Scanner(System.in);
        while (input.hasNextLine()) {
            input.nextLine();
            resumed.release();
        }
        boolean isClosed = streams.close(Duration.ofSeconds(60));
        System.exit(isClosed ? 0 : 1);
    }

    /** Every count of every word, because the store has no cache. */
    private static KStream<String, String> count(StreamsBuilder builder) {
        return builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.as("by-word"))
            .count(Materialized.as("store"))
            .toStream()
            .mapValues(String::valueOf);
    }

    /** Orders by the city of their customer. The two subtopologies of a foreign-key join read each other's topics. */
    private static KStream<String, String> join(StreamsBuilder builder) {
        KTable<String, String> orders = builder.table("orders"), customers = builder.table("customers");
        return orders.join(customers, customer -> customer, (customer, city) -> city)
            .groupBy((order, city) -> KeyValue.pair(city, order))
            .count()
            .toStream()
            .mapValues(String::valueOf);
    }

    private static Properties config(String[] arguments) {
        String bootstrap = arguments[0], folder = arguments[1], name = arguments[2];
        Properties config = new Properties();
        config.put("group.protocol", arguments.length > 4 ? arguments[4] : "classic");
        config.putAll(Map.of(
            "application.id", "streams-" + name,
            "bootstrap.servers", bootstrap,
            "state.dir", folder,
            "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class,
            "statestore.cache.max.bytes", 0));
        config.putAll(Map.of(
            // an application that was killed stays in its group for a session
            "consumer.session.timeout.ms", 6000,
            // If the state is lost, its transaction stays open until the timeout. No transaction may time out while the broker is down:
            // Kafka 4.3 then commits its records with the next one.
            "producer.transaction.timeout.ms", name.equals("count") ? 6000 : 60_000,
            "producer.linger.ms", 0));
        return config;
    }

    /** Pauses once, at the first record after `recordsUntilPause` that finds records of an open transaction in the log. */
    private static void pauseInTransaction() {
        recordsUntilPause -= 1;
        if (recordsUntilPause > 0) return;
        try {
            if (end(IsolationLevel.READ_UNCOMMITTED) == end(IsolationLevel.READ_COMMITTED)) return;
            System.out.println("paused");
            resumed.acquire();
        } catch (ExecutionException | InterruptedException problem) {
            throw new IllegalStateException(problem);
        }
        recordsUntilPause = Integer.MAX_VALUE;
    }

    private static long end(IsolationLevel level) throws ExecutionException, InterruptedException {
        Map<TopicPartition, OffsetSpec> latest = IntStream.range(0, PARTITIONS).boxed()
            .collect(Collectors.toMap(partition -> new TopicPartition(output, partition), partition -> OffsetSpec.latest()));
        return admin.listOffsets(latest, new ListOffsetsOptions(level)).all().get().values().stream()
            .mapToLong(found -> found.offset()).sum();
    }
}
