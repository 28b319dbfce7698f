import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes to all partitions of a topic until its input has a byte, and prints each outcome as writer.py does. */
public final class Writer {
    public static void main(String[] arguments) throws Exception {
        var properties = new Properties();
        try (var file = new FileReader(arguments[0])) {
            properties.load(file);
        }
        String topic = arguments[1];
        try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            int partitions = producer.partitionsFor(topic).size();
            for (int number = 0; System.in.available() == 0; number++) {
                String value = Integer.toString(number);
                int partition = number % partitions;
                producer.send(new ProducerRecord<>(topic, partition, null, value), (stored, error) ->
                    System.out.println(partition + " " + value + " " + System.currentTimeMillis() + (error == null ? "" : " " + error)));
                Thread.sleep(20);
            }
        }
    }
}
