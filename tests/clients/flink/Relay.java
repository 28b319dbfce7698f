import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A job for the suite `mirror`. It copies TOPIC to TOPIC-incrementing and TOPIC-pooling, and continues from the savepoint in its folder.
 * usage: Relay HOST:PORT FOLDER TOPIC
 *
 * It stops with a savepoint at the end of its input. It takes no other checkpoint, so the savepoint names transactions, like a busy job's.
 */
public final class Relay {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];
        Path folder = Path.of(arguments[1]);
        String topic = arguments[2];
        Path last = folder.resolve("last-savepoint");
        Configuration config = new Configuration();
        config.setString("execution.checkpointing.interval", "1 h");
        config.setString("execution.checkpointing.min-pause", "1 h");
        config.setString("restart-strategy.type", "disable");
        if (Files.exists(last)) config.setString("execution.state-recovery.path", Files.readString(last));

        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(bootstrap)
            .setTopics(topic)
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        StreamExecutionEnvironment environment = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        DataStream<String> records = environment.fromSource(source, WatermarkStrategy.noWatermarks(), topic);
        records.sinkTo(Job.sink(bootstrap, topic + "-incrementing", TransactionNamingStrategy.INCREMENTING));
        records.sinkTo(Job.sink(bootstrap, topic + "-pooling", TransactionNamingStrategy.POOLING));
        records.filter(String::isEmpty).sinkTo(Job.sink(bootstrap, topic + "-empty", TransactionNamingStrategy.INCREMENTING));
        JobClient job = environment.executeAsync();
        job.getJobExecutionResult().exceptionally(failure -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        System.in.readAllBytes();
        Files.writeString(last, job.stopWithSavepoint(false, folder.toUri().toString(), SavepointFormatType.CANONICAL).get());
        System.exit(0);
    }
}
