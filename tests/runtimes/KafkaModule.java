import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with each Kafka container of Testcontainers for Java. Usage: KafkaModule IMAGE */
public class KafkaModule {
    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse(arguments[0]);
        // Even a quiet log must have the text that the module waits for.
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka")).withEnv("RUST_LOG", "error")) {
            kafka.start();
            run("tests/round-trip " + kafka.getBootstrapServers());
        }
        var confluent = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        try (var kafka = new ConfluentKafkaContainer(confluent)) {
            kafka.withEnv("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:SASL_PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT")
                .withEnv("KAFKA_SASL_ENABLED_MECHANISMS", "PLAIN")
                .withEnv("KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG",
                    "org.apache.kafka.common.security.plain.PlainLoginModule required user_shop=\"horse\";")
                .start();
            run("tests/round-trip " + kafka.getBootstrapServers()
                + " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=shop -X sasl.password=horse");
            run("! kcat -L -m 1 -b " + kafka.getBootstrapServers());
        }
        try (var kafka = new org.testcontainers.containers.KafkaContainer(confluent)) {
            kafka.start();
            run("tests/round-trip " + kafka.getBootstrapServers());
        }
    }

    private static void run(String line) throws Exception {
        if (new ProcessBuilder("sh", "-c", line).inheritIO().start().waitFor() != 0) {
            throw new AssertionError(line);
        }
    }
}
