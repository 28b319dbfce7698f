import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.Function;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigsResult;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeTopicsResult;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** The admin commands of driver.py. */
final class Administration {
    private final AdminClient admin;

    Administration(Properties config) {
        admin = AdminClient.create(config);
    }

    void close() {
        admin.close();
    }

    List<String> run(String[] words) throws Exception {
        String name = words.length > 1 ? words[1] : "";
        return switch (words[0]) {
            case "brokers" -> each(admin.describeCluster().nodes().get(), node -> node.host() + ":" + node.port());
            case "topics" -> List.copyOf(admin.listTopics().names().get());
            case "create-topic" -> done(admin.createTopics(List.of(new NewTopic(name, Driver.PARTITIONS, Short.parseShort(words[2])))).all());
            case "replicas" -> each(describe(name).partitions(), partition -> partition.replicas().size());
            case "add-partitions" -> done(admin.createPartitions(Map.of(name, NewPartitions.increaseTo(Integer.parseInt(words[2])))).all());
            case "config" -> List.of(admin.describeConfigs(List.of(topic(name))).all().get().get(topic(name)).get(words[2]).value());
            case "set-config" -> done(alter(topic(name), new ConfigEntry(words[2], words[3])).all());
            case "delete-records" ->
                done(admin.deleteRecords(Map.of(new TopicPartition(name, 0), RecordsToDelete.beforeOffset(Long.parseLong(words[2])))).all());
            case "delete-topic" -> done(admin.deleteTopics(List.of(name)).all());
            case "groups" -> groups();
            case "member-hosts" -> each(admin.describeConsumerGroups(List.of(name)).all().get().get(name).members(), member -> member.host());
            case "offsets" -> each(admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().entrySet(),
                entry -> entry.getKey().partition() + ":" + entry.getValue().offset());
            case "delete-group" -> done(admin.deleteConsumerGroups(List.of(name)).all());
            default -> throw new IllegalArgumentException("unknown command " + words[0]);
        };
    }

    private TopicDescription describe(String topic) throws Exception {
        String all = Releases.has(DescribeTopicsResult.class, "allTopicNames") ? "allTopicNames" : "all";
        KafkaFuture<Map<String, TopicDescription>> descriptions = Releases.call(admin.describeTopics(List.of(topic)), all);
        return descriptions.get().get(topic);
    }

    private AlterConfigsResult alter(ConfigResource topic, ConfigEntry entry) throws Exception {
        if (Releases.has(AdminClient.class, "incrementalAlterConfigs")) {
            return admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(entry, AlterConfigOp.OpType.SET))));
        }
        return Releases.call(admin, "alterConfigs", Map.of(topic, new Config(List.of(entry))));
    }

    private List<String> groups() throws Exception {
        Object result = Releases.call(admin, Releases.has(AdminClient.class, "listGroups") ? "listGroups" : "listConsumerGroups");
        KafkaFuture<Collection<Object>> listings = Releases.call(result, "all");
        List<String> names = new ArrayList<>();
        for (Object listing : listings.get()) names.add(Releases.call(listing, "groupId"));
        return names;
    }

    private static ConfigResource topic(String name) {
        return new ConfigResource(ConfigResource.Type.TOPIC, name);
    }

    private static List<String> done(KafkaFuture<Void> result) throws Exception {
        result.get();
        return List.of();
    }

    private static <T> List<String> each(Collection<T> items, Function<T, Object> word) {
        return items.stream().map(word).map(String::valueOf).toList();
    }
}
