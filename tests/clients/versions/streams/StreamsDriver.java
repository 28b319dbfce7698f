import java.nio.file.Files;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.api.RecordMetadata;

/** Adds the command `stream` to Java's driver. Its member is an instance of Kafka Streams with exactly-once processing. */
public final class StreamsDriver extends Driver {
    public static void main(String[] arguments) throws Exception {
        new StreamsDriver().serve();
    }

    @Override
    List<String> run(String[] words) throws Exception {
        if (!words[0].equals("stream")) return super.run(words);
        String member = words[1], topic = words[2];
        Properties config = Member.withGroupSettings(config());
        config.put("application.id", topic);
        config.put("state.dir", Files.createTempDirectory("state").toString());
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("transaction.timeout.ms", 60_000);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // Otherwise the group waits for the session of a closed instance to expire.
        config.put("consumer.internal.leave.group.on.close", true);
        KafkaStreams streams = new KafkaStreams(topology(member, topic), config);
        streams.setUncaughtExceptionHandler(problem -> {
            System.out.println("failed " + member + " " + describe(problem));
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        members.put(member, streams);
        return List.of();
    }

    /** Counts each value, through a repartition topic and a store. TOPIC-counted gets the value, or a negative number for a repetition. */
    private static Topology topology(String member, String topic) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(topic)
            .process(() -> new Printer(member))
            .groupBy((key, value) -> value)
            .count()
            .toStream()
            .mapValues((value, count) -> count == 1 ? value : String.valueOf(-count))
            .to(topic + "-counted");
        return builder.build();
    }

    private static final class Printer extends ContextualProcessor<String, String, String, String> {
        private final String member;

        Printer(String member) {
            this.member = member;
        }

        @Override
        public void process(Record<String, String> record) {
            RecordMetadata source = context().recordMetadata().orElseThrow();
            Member.print(member, source.partition(), source.offset(), record.value());
            context().forward(record);
        }
    }
}
