import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/** The commands of driver.py for Java's client. It is compiled once, and runs with the jars of every release. */
public class Driver {
    static final int PARTITIONS = 3;

    final Map<String, AutoCloseable> members = new HashMap<>();
    private final Properties connection = new Properties();
    private KafkaProducer<String, String> producer;
    private Administration administration;

    public static void main(String[] arguments) throws Exception {
        new Driver().serve();
    }

    void serve() throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                System.out.println("ok " + String.join(" ", run(line.split(" "))));
            } catch (Exception | LinkageError problem) {
                System.out.println("error " + describe(problem));
            }
        }
        System.exit(0);
    }

    List<String> run(String[] words) throws Exception {
        switch (words[0]) {
            case "connect" -> connect(words);
            case "disconnect" -> disconnect();
            case "producer" -> {
                if (producer != null) producer.close();
                producer = producer("compression.type", words[1]);
            }
            case "send" -> send(producer, words[1], Integer.parseInt(words[2]), Integer.parseInt(words[3]));
            case "transact" -> transact(words[1], Integer.parseInt(words[2]), List.of(words).subList(3, words.length));
            case "join" -> members.put(words[1], new Member(words[1], words[2], config()));
            case "leave" -> members.remove(words[1]).close();
            default -> {
                if (administration == null) administration = new Administration(config());
                return administration.run(words);
            }
        }
        return List.of();
    }

    Properties config() {
        return (Properties) connection.clone();
    }

    /** Logs the stack trace, and returns one line with all causes. */
    static String describe(Throwable problem) {
        problem.printStackTrace();
        StringBuilder text = new StringBuilder(problem.toString());
        for (Throwable cause = problem.getCause(); cause != null; cause = cause.getCause()) text.append(", caused by ").append(cause);
        return text.toString().replace('\n', ' ');
    }

    private void connect(String[] words) {
        connection.clear();
        connection.put("bootstrap.servers", words[1]);
        if (words.length == 2) return;
        connection.put("security.protocol", "SASL_PLAINTEXT");
        connection.put("sasl.mechanism", "PLAIN");
        connection.put("sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"%s\" password=\"%s\";".formatted(words[2], words[3]));
    }

    private void disconnect() {
        if (producer != null) producer.close();
        if (administration != null) administration.close();
        producer = null;
        administration = null;
    }

    private KafkaProducer<String, String> producer(String setting, String value) {
        Properties config = config();
        config.put("enable.idempotence", "true");
        config.put(setting, value);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private static void send(KafkaProducer<String, String> producer, String topic, int first, int count) throws Exception {
        List<Future<?>> acknowledgements = new ArrayList<>();
        for (int number = first; number < first + count; number++) {
            acknowledgements.add(producer.send(new ProducerRecord<>(topic, number % PARTITIONS, null, number + ".".repeat(200))));
        }
        for (Future<?> acknowledgement : acknowledgements) acknowledgement.get();
    }

    private void transact(String topic, int count, List<String> outcomes) throws Exception {
        try (var transactional = producer("transactional.id", topic); var consumer = Member.consumer(topic, config())) {
            Object group = Releases.has(KafkaConsumer.class, "groupMetadata") ? consumer.groupMetadata() : topic;
            transactional.initTransactions();
            for (int round = 0; round < outcomes.size(); round++) {
                transactional.beginTransaction();
                send(transactional, topic, round * count, count);
                var offsets = Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(round + 1));
                Releases.call(transactional, "sendOffsetsToTransaction", offsets, group);
                if (outcomes.get(round).equals("commit")) transactional.commitTransaction();
                else transactional.abortTransaction();
            }
        }
    }
}
