import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/**
 * A query of Structured Streaming. It copies the available records of TOPIC to TOPIC-out, and continues from its checkpoint.
 * usage: Query.java HOST:PORT CHECKPOINT_FOLDER TOPIC
 */
public final class Query {
    public static void main(String[] arguments) throws Exception {
        SparkSession spark = SparkSession.builder().master("local[1]")
            .config("spark.ui.enabled", "false")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.log.level", "WARN")
            .getOrCreate();
        try {
            spark.readStream().format("kafka")
                .option("kafka.bootstrap.servers", arguments[0])
                .option("subscribe", arguments[2])
                .option("startingOffsets", "earliest")
                .load().select("key", "value")
                .writeStream().format("kafka")
                .option("kafka.bootstrap.servers", arguments[0])
                .option("topic", arguments[2] + "-out")
                .option("checkpointLocation", arguments[1])
                .trigger(Trigger.AvailableNow())
                .start().awaitTermination();
        } finally {
            spark.stop();
        }
    }
}
