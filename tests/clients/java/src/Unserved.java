import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListConfigResourcesOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.SecurityDisabledException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** The errors that Java's clients get for features that the broker lacks. usage: Unserved HOST:PORT */
public final class Unserved {
    private static Admin admin;

    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        admin.createTopics(List.of(new NewTopic("unserved", 1, (short) 1))).all().get();
        security();
        cluster();
        groups();
        admin.close();
        Case.finish();
    }

    /** The call must fail with this error, and not with a lost connection or a timeout. */
    private static String refused(KafkaFuture<?> answer, Class<? extends Throwable> error) throws InterruptedException {
        try {
            answer.get();
        } catch (ExecutionException problem) {
            Case.equal(problem.getCause().getClass(), error, "the error (" + problem.getCause().getMessage() + ")");
            return problem.getCause().getMessage();
        }
        throw new AssertionError("accepted, expected " + error.getSimpleName());
    }

    private static void security() {
        Case.run("access control lists", () -> {
            refused(admin.describeAcls(AclBindingFilter.ANY).values(), SecurityDisabledException.class);
            AclBinding binding = new AclBinding(new ResourcePattern(ResourceType.TOPIC, "unserved", PatternType.LITERAL),
                new AccessControlEntry("User:alice", "*", AclOperation.READ, AclPermissionType.ALLOW));
            refused(admin.createAcls(List.of(binding)).all(), SecurityDisabledException.class);
            refused(admin.deleteAcls(List.of(binding.toFilter())).all(), SecurityDisabledException.class);
        });
    }

    private static void cluster() {
        Case.run("the broker is the one voter", () -> {
            QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
            Case.equal(quorum.voters().stream().map(QuorumInfo.ReplicaState::replicaId).toList(), List.of(quorum.leaderId()), "voters");
            Case.equal(quorum.voters().get(0).logEndOffset(), quorum.highWatermark(), "the end of its log");
            Case.check(quorum.highWatermark() > 0 && quorum.leaderEpoch() > 0, quorum.toString());
        });
        Case.run("its loggers are described where they are listed", () -> {
            Set<ConfigResource.Type> wanted = Set.of(ConfigResource.Type.BROKER_LOGGER);
            var loggers = admin.listConfigResources(wanted, new ListConfigResourcesOptions()).all().get();
            Case.equal(loggers.size(), 1, "resources");
            var levels = admin.describeConfigs(loggers).all().get().values().iterator().next();
            Case.check(levels.get("root") != null && !levels.get("root").value().isEmpty(), levels.toString());
        });
        Case.run("a broker that runs is not unregistered", () -> {
            int own = admin.describeCluster().nodes().get().iterator().next().id();
            String said = refused(admin.unregisterBroker(own).all(), InvalidRequestException.class);
            Case.check(said.contains("Stop it first"), said);
            Case.equal(admin.describeTopics(List.of("unserved")).allTopicNames().get().get("unserved").partitions().get(0).leader().id(), own,
                "the leader");
        });
    }

    private static void groups() {
        Case.run("offsets of partitions that do not exist are not deleted", () -> {
            TopicPartition there = new TopicPartition("unserved", 0);
            admin.alterConsumerGroupOffsets("unserved-group", Map.of(there, new OffsetAndMetadata(0))).all().get();
            for (TopicPartition missing : List.of(new TopicPartition("unserved", 7), new TopicPartition("unservd", 0))) {
                var deleted = admin.deleteConsumerGroupOffsets("unserved-group", Set.of(there, missing));
                refused(deleted.partitionResult(missing), UnknownTopicOrPartitionException.class);
                deleted.partitionResult(there).get();
            }
        });
    }
}
