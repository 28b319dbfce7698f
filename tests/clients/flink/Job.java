import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A job that writes the numbers below 6,000 to two topics, 500 between two checkpoints. It goes on from the last checkpoint in its folder.
 * usage: Job HOST:PORT CHECKPOINT_FOLDER checkpoint|record
 *
 * The last argument says where the job breaks off. With `checkpoint` the process ends when a checkpoint is complete and its transactions
 * are about to be committed. With `record` it prints `paused` in open transactions, and waits for a line.
 */
public final class Job {
    private static final int RECORDS = 6000;
    private static final int RECORDS_PER_CHECKPOINT = 500;

    public static void main(String[] arguments) throws Exception {
        Path folder = Path.of(arguments[1]);
        Configuration config = new Configuration();
        config.setString("execution.checkpointing.interval", "100 ms");
        config.setString("execution.checkpointing.storage", "filesystem");
        config.setString("execution.checkpointing.dir", folder.toUri().toString());
        config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        config.setString("restart-strategy.type", "disable");
        lastCheckpoint(folder).ifPresent(path -> config.setString("execution.state-recovery.path", path.toUri().toString()));

        DataGeneratorSource<String> numbers = new DataGeneratorSource<>(String::valueOf, RECORDS,
            RateLimiterStrategy.perCheckpoint(RECORDS_PER_CHECKPOINT), Types.STRING);
        StreamExecutionEnvironment environment = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        DataStream<String> records = environment.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers")
            .map(new Break(arguments[2])).disableChaining();
        records.sinkTo(sink(arguments[0], "incrementing", TransactionNamingStrategy.INCREMENTING));
        records.sinkTo(sink(arguments[0], "pooling", TransactionNamingStrategy.POOLING));
        environment.execute();
        System.exit(0);
    }

    static KafkaSink<String> sink(String bootstrap, String topic, TransactionNamingStrategy strategy) {
        return KafkaSink.<String>builder()
            .setBootstrapServers(bootstrap)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(topic)
            .setTransactionNamingStrategy(strategy)
            .setProperty("transaction.timeout.ms", "600000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic(topic)
                .setKeySerializationSchema(new SimpleStringSchema())
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();
    }

    private static Optional<Path> lastCheckpoint(Path folder) throws IOException {
        try (Stream<Path> files = Files.walk(folder)) {
            return files.filter(path -> path.endsWith("_metadata")).map(Path::getParent)
                .max(Comparator.comparingLong(path -> path.toFile().lastModified()));
        }
    }

    private static final class Break implements MapFunction<String, String>, CheckpointListener {
        private static final long serialVersionUID = 1;

        private static boolean isResumed;

        private final String when;
        private int checkpoints;
        /** Since the last complete checkpoint. They belong to open transactions. */
        private int records;

        Break(String when) {
            this.when = when;
        }

        @Override
        public String map(String value) throws IOException {
            records += 1;
            if (when.equals("record") && checkpoints >= 2 && records == 50) pause();
            return value;
        }

        /** The other subtask waits, too. */
        private static synchronized void pause() throws IOException {
            if (isResumed) return;
            System.out.println("paused");
            isResumed = System.in.read() >= 0;
        }

        @Override
        public void notifyCheckpointComplete(long id) {
            checkpoints += 1;
            records = 0;
            if (when.equals("checkpoint") && checkpoints == 2) Runtime.getRuntime().halt(137);
        }
    }
}
