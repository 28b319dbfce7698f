import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;

/**
 * Details of answers, with the values that Kafka 4.4 gives. The soak's suite protocol/oracle has found them by comparison.
 * usage: Answers HOST:PORT
 */
public final class Answers {
    private static final String TOPIC = "answers", OTHER_TOPIC = "answers-other", MEMBER = "AAAAAAAAAAAAAAAAAAAAAQ";
    private static final String CONSUMERS = "answers-consumers", WORKERS = "answers-workers", APPLICATION = "answers-application";

    private static Wire wire;

    public static void main(String[] arguments) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", arguments[0]))) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 1), new NewTopic(OTHER_TOPIC, 1, (short) 1))).all().get();
            admin.alterConsumerGroupOffsets("answers-plain", Map.of(new TopicPartition(TOPIC, 0), new OffsetAndMetadata(0))).all().get();
        }
        wire = new Wire(arguments[0]);
        Case.waitUntil(() -> wire.ask(new ListGroupsRequestData(), 5, ListGroupsResponseData.class).errorCode() == 0, "the coordinators");
        Case.run("a missing group differs from a group of another kind", Answers::missingGroups);
        Case.run("a heartbeat needs a group id", Answers::emptyGroupIds);
        Case.run("a member without a pattern has the empty one", Answers::pattern);
        Case.run("a commit names each topic once", Answers::commit);
        Case.run("a commit without a group id begins no transaction", Answers::commitInTransaction);
        Case.run("a group that is named twice is deleted once", Answers::deleteTwice);
        Case.run("a page has at least one partition", Answers::page);
        Case.run("an unknown topic id has no name", Answers::unknownId);
        Case.run("the producers of a topic with an invalid name", Answers::producers);
        Case.run("a rejected request of a share session has no lock timeout", Answers::shareSessions);
        Case.run("a share group has only the offsets that were set", Answers::shareOffsets);
        Case.run("the share state of a negative partition", Answers::shareState);
        Case.run("details of a streams group", Answers::streams);
        Case.run("the removal of a quota that does not apply", Answers::quota);
        Case.finish();
    }

    private static void expect(short code, Errors error, String what) {
        Case.equal(Errors.forCode(code), error, what);
    }

    private static ConsumerGroupHeartbeatResponseData joinConsumers(String group) throws Exception {
        return wire.ask(new ConsumerGroupHeartbeatRequestData().setGroupId(group).setMemberId(MEMBER).setRebalanceTimeoutMs(60_000)
            .setSubscribedTopicNames(List.of(TOPIC)).setTopicPartitions(List.of()), 1, ConsumerGroupHeartbeatResponseData.class);
    }

    private static StreamsGroupHeartbeatResponseData joinApplication(String group, int version) throws Exception {
        var subtopology = new StreamsGroupHeartbeatRequestData.Subtopology().setSubtopologyId("0").setSourceTopics(List.of(TOPIC))
            .setStateChangelogTopics(List.of(new StreamsGroupHeartbeatRequestData.TopicInfo().setName(OTHER_TOPIC)));
        return wire.ask(new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId(MEMBER).setRebalanceTimeoutMs(60_000)
            .setTopology(new StreamsGroupHeartbeatRequestData.Topology().setSubtopologies(List.of(subtopology))).setProcessId("process")
            .setActiveTasks(List.of()).setStandbyTasks(List.of()).setWarmupTasks(List.of()), version, StreamsGroupHeartbeatResponseData.class);
    }

    private static StreamsGroupDescribeResponseData.DescribedGroup describeApplication(String group) throws Exception {
        return wire.ask(new StreamsGroupDescribeRequestData().setGroupIds(List.of(group)).setIncludeTopologyDescription(true), 1,
            StreamsGroupDescribeResponseData.class).groups().get(0);
    }

    /** The messages of DescribeGroups, ShareGroupDescribe and StreamsGroupDescribe. */
    private static List<String> messages(String group) throws Exception {
        return List.of(
            wire.ask(new DescribeGroupsRequestData().setGroups(List.of(group)), 6, DescribeGroupsResponseData.class).groups().get(0).errorMessage(),
            wire.ask(new ShareGroupDescribeRequestData().setGroupIds(List.of(group)), 1, ShareGroupDescribeResponseData.class)
                .groups().get(0).errorMessage(),
            describeApplication(group).errorMessage());
    }

    private static void missingGroups() throws Exception {
        for (String message : messages("absent")) Case.equal(message, "Group absent not found.", "the message");
        expect(joinConsumers(CONSUMERS).errorCode(), Errors.NONE, "the join");
        Case.equal(messages(CONSUMERS),
            List.of("classic", "share", "streams").stream().map(kind -> "Group " + CONSUMERS + " is not a " + kind + " group.").toList(), "messages");
    }

    private static void emptyGroupIds() throws Exception {
        var consumer = joinConsumers("");
        var instance = joinApplication("", 1);
        var worker = wire.ask(new ShareGroupHeartbeatRequestData().setMemberId(MEMBER).setSubscribedTopicNames(List.of(TOPIC)), 1,
            ShareGroupHeartbeatResponseData.class);
        for (short code : List.of(consumer.errorCode(), instance.errorCode(), worker.errorCode())) expect(code, Errors.INVALID_REQUEST, "the error");
        for (String message : List.of(consumer.errorMessage(), instance.errorMessage(), worker.errorMessage())) {
            Case.equal(message, "GroupId can't be empty.", "the message");
        }
        Case.equal(instance.acceptableRecoveryLag(), -1L, "the lag beside an error");
    }

    private static void pattern() throws Exception {
        var group = wire.ask(new ConsumerGroupDescribeRequestData().setGroupIds(List.of(CONSUMERS)), 1, ConsumerGroupDescribeResponseData.class);
        Case.equal(group.groups().get(0).members().get(0).subscribedTopicRegex(), "", "the pattern");
    }

    private static void commit() throws Exception {
        var topic = new OffsetCommitRequestData.OffsetCommitRequestTopic().setName(TOPIC);
        for (int index : List.of(0, 7)) topic.partitions().add(new OffsetCommitRequestData.OffsetCommitRequestPartition().setPartitionIndex(index));
        var answer = wire.ask(new OffsetCommitRequestData().setGroupId("answers-plain").setTopics(List.of(topic)), 9, OffsetCommitResponseData.class);
        Case.equal(answer.topics().stream().map(one -> one.partitions().size()).toList(), List.of(2), "partitions of each topic");
    }

    /** The producer does not exist, so an attempt to begin its transaction would give another error. */
    private static void commitInTransaction() throws Exception {
        var topic = new TxnOffsetCommitRequestData.TxnOffsetCommitRequestTopic().setName(TOPIC)
            .setPartitions(List.of(new TxnOffsetCommitRequestData.TxnOffsetCommitRequestPartition()));
        var answer = wire.ask(new TxnOffsetCommitRequestData().setTransactionalId("absent").setTopics(List.of(topic)), 5,
            TxnOffsetCommitResponseData.class);
        expect(answer.topics().get(0).partitions().get(0).errorCode(), Errors.INVALID_GROUP_ID, "the error");
    }

    private static List<Errors> deleteGroups(String... groups) throws Exception {
        var answer = wire.ask(new DeleteGroupsRequestData().setGroupsNames(List.of(groups)), 2, DeleteGroupsResponseData.class);
        return answer.results().stream().map(result -> Errors.forCode(result.errorCode())).toList();
    }

    private static void deleteTwice() throws Exception {
        Case.equal(deleteGroups("answers-plain", "answers-plain"), List.of(Errors.NONE), "results");
    }

    private static void page() throws Exception {
        var topics = List.of(new DescribeTopicPartitionsRequestData.TopicRequest().setName(TOPIC));
        var answer = wire.ask(new DescribeTopicPartitionsRequestData().setTopics(topics).setResponsePartitionLimit(0), 0,
            DescribeTopicPartitionsResponseData.class);
        Case.equal(answer.topics().stream().map(topic -> topic.partitions().size()).toList(), List.of(1), "partitions of each topic");
    }

    private static void unknownId() throws Exception {
        var topics = List.of(new MetadataRequestData.MetadataRequestTopic().setTopicId(Uuid.randomUuid()));
        Case.equal(wire.ask(new MetadataRequestData().setTopics(topics), 12, MetadataResponseData.class).topics().iterator().next().name(), null, "name");
    }

    private static void producers() throws Exception {
        var request = new DescribeProducersRequestData();
        request.topics().add(new DescribeProducersRequestData.TopicRequest().setName("with space").setPartitionIndexes(List.of(0)));
        var answer = wire.ask(request, 0, DescribeProducersResponseData.class);
        expect(answer.topics().get(0).partitions().get(0).errorCode(), Errors.INVALID_TOPIC_EXCEPTION, "the error");
    }

    private static void shareSessions() throws Exception {
        var fetched = wire.ask(new ShareFetchRequestData().setGroupId(WORKERS).setMemberId(MEMBER).setShareSessionEpoch(5), 2,
            ShareFetchResponseData.class);
        var acknowledged = wire.ask(new ShareAcknowledgeRequestData().setGroupId(WORKERS).setMemberId(MEMBER).setShareSessionEpoch(5), 2,
            ShareAcknowledgeResponseData.class);
        expect(fetched.errorCode(), Errors.SHARE_SESSION_NOT_FOUND, "the error");
        var nameless = wire.ask(new ShareAcknowledgeRequestData().setGroupId(WORKERS).setMemberId("").setShareSessionEpoch(5), 2,
            ShareAcknowledgeResponseData.class);
        expect(nameless.errorCode(), Errors.INVALID_REQUEST, "the error without a member id");
        Case.equal(List.of(fetched.acquisitionLockTimeoutMs(), acknowledged.acquisitionLockTimeoutMs()), List.of(0, 0), "timeouts");
    }

    private static short setShareOffset(String topicName, long offset) throws Exception {
        var request = new AlterShareGroupOffsetsRequestData().setGroupId(WORKERS);
        request.topics().add(new AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestTopic().setTopicName(topicName)
            .setPartitions(List.of(new AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestPartition().setStartOffset(offset))));
        return wire.ask(request, 0, AlterShareGroupOffsetsResponseData.class).responses().iterator().next().partitions().get(0).errorCode();
    }

    private static void shareOffsets() throws Exception {
        expect(setShareOffset("absent", 0), Errors.UNKNOWN_TOPIC_OR_PARTITION, "a missing topic");
        Case.equal(deleteGroups(WORKERS), List.of(Errors.GROUP_ID_NOT_FOUND), "the group after a request that set nothing");
        for (long offset : List.of(0L, -1L)) {
            expect(setShareOffset(TOPIC, offset), Errors.NONE, "the change");
            var all = List.of(new DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestGroup().setGroupId(WORKERS).setTopics(null));
            var described = wire.ask(new DescribeShareGroupOffsetsRequestData().setGroups(all), 1, DescribeShareGroupOffsetsResponseData.class);
            Case.equal(described.groups().get(0).topics().get(0).partitions().get(0).startOffset(), offset, "the start offset");
        }
        var unread = List.of(new DeleteShareGroupOffsetsRequestData.DeleteShareGroupOffsetsRequestTopic().setTopicName(OTHER_TOPIC));
        var deleted = wire.ask(new DeleteShareGroupOffsetsRequestData().setGroupId(WORKERS).setTopics(unread), 0,
            DeleteShareGroupOffsetsResponseData.class);
        expect(deleted.responses().get(0).errorCode(), Errors.UNKNOWN_TOPIC_OR_PARTITION, "a topic without offsets");
        var committed = wire.ask(new OffsetFetchRequestData().setGroupId(WORKERS).setTopics(null), 7, OffsetFetchResponseData.class);
        expect(committed.errorCode(), Errors.NONE, "OffsetFetch");
    }

    private static void shareState() throws Exception {
        var topic = new DeleteShareGroupStateRequestData.DeleteStateData().setTopicId(Uuid.randomUuid())
            .setPartitions(List.of(new DeleteShareGroupStateRequestData.PartitionData().setPartition(-1)));
        var answer = wire.ask(new DeleteShareGroupStateRequestData().setGroupId(WORKERS).setTopics(List.of(topic)), 0,
            DeleteShareGroupStateResponseData.class);
        expect(answer.results().get(0).partitions().get(0).errorCode(), Errors.INVALID_REQUEST, "the error");
    }

    private static short deleteOffset(String group, String topicName) throws Exception {
        var request = new OffsetDeleteRequestData().setGroupId(group);
        request.topics().add(new OffsetDeleteRequestData.OffsetDeleteRequestTopic().setName(topicName)
            .setPartitions(List.of(new OffsetDeleteRequestData.OffsetDeleteRequestPartition())));
        return wire.ask(request, 0, OffsetDeleteResponseData.class).topics().find(topicName).partitions().find(0).errorCode();
    }

    private static void streams() throws Exception {
        var missing = describeApplication(APPLICATION);
        Case.equal(missing.assignorName(), null, "the assignor of a missing group");
        var joined = joinApplication(APPLICATION, 0);
        expect(joined.errorCode(), Errors.NONE, "the join");
        Case.equal(joined.acceptableRecoveryLagLegacy(), 0, "the lag in version 0");
        var described = describeApplication(APPLICATION);
        Case.equal(described.topologyDescriptionStatus(), (byte) 1, "the status NOT_STORED");
        Case.equal(described.topology().subtopologies().get(0).stateChangelogTopics().get(0).partitions(), 1, "partitions of the changelog");
        expect(deleteOffset(APPLICATION, TOPIC), Errors.GROUP_SUBSCRIBED_TO_TOPIC, "an offset of a source");
        expect(deleteOffset(APPLICATION, OTHER_TOPIC), Errors.NONE, "an offset of a changelog");
    }

    private static void quota() throws Exception {
        var entry = new AlterClientQuotasRequestData.EntryData()
            .setEntity(List.of(new AlterClientQuotasRequestData.EntityData().setEntityType("user").setEntityName("alice")))
            .setOps(List.of(new AlterClientQuotasRequestData.OpData().setKey("connection_creation_rate").setRemove(true)));
        var answer = wire.ask(new AlterClientQuotasRequestData().setEntries(List.of(entry)), 1, AlterClientQuotasResponseData.class);
        expect(answer.entries().get(0).errorCode(), Errors.NONE, "the error");
    }
}
