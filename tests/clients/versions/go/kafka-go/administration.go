package main

import (
	"fmt"

	"github.com/segmentio/kafka-go"

	. "ringlog/tests/clients/versions/driver"
)

var administration = Commands{
	"brokers": func([]string) []string {
		return Each(metadata().Brokers, func(broker kafka.Broker) any { return fmt.Sprintf("%s:%d", broker.Host, broker.Port) })
	},
	"topics": func([]string) []string {
		return Each(metadata().Topics, func(topic kafka.Topic) any { return topic.Name })
	},
	"create-topic": Action(func(words []string) {
		topics := []kafka.TopicConfig{{Topic: words[0], NumPartitions: Partitions, ReplicationFactor: Number(words[1])}}
		Check(Must(admin.CreateTopics(background, &kafka.CreateTopicsRequest{Topics: topics})).Errors[words[0]])
	}),
	"replicas": func(words []string) []string {
		return Each(metadata(words...).Topics[0].Partitions, func(partition kafka.Partition) any { return len(partition.Replicas) })
	},
	"add-partitions": Action(func(words []string) {
		topics := []kafka.TopicPartitionsConfig{{Name: words[0], Count: int32(Number(words[1]))}}
		Check(Must(admin.CreatePartitions(background, &kafka.CreatePartitionsRequest{Topics: topics})).Errors[words[0]])
	}),
	"config": func(words []string) []string {
		topics := []kafka.DescribeConfigRequestResource{{ResourceType: kafka.ResourceTypeTopic, ResourceName: words[0], ConfigNames: words[1:]}}
		found := Must(admin.DescribeConfigs(background, &kafka.DescribeConfigsRequest{Resources: topics})).Resources[0]
		Check(found.Error)
		return Each(found.ConfigEntries, func(entry kafka.DescribeConfigResponseConfigEntry) any { return entry.ConfigValue })
	},
	"set-config": Action(func(words []string) {
		configs := []kafka.IncrementalAlterConfigsRequestConfig{{Name: words[1], Value: words[2], ConfigOperation: kafka.ConfigOperationSet}}
		topics := []kafka.IncrementalAlterConfigsRequestResource{{ResourceType: kafka.ResourceTypeTopic, ResourceName: words[0], Configs: configs}}
		Check(Must(admin.IncrementalAlterConfigs(background, &kafka.IncrementalAlterConfigsRequest{Resources: topics})).Resources[0].Error)
	}),
	"delete-topic": Action(func(words []string) {
		Check(Must(admin.DeleteTopics(background, &kafka.DeleteTopicsRequest{Topics: words})).Errors[words[0]])
	}),
	"groups": func([]string) []string {
		found := Must(admin.ListGroups(background, &kafka.ListGroupsRequest{}))
		Check(found.Error)
		return Each(found.Groups, func(group kafka.ListGroupsResponseGroup) any { return group.GroupID })
	},
	"member-hosts": func(words []string) []string {
		found := Must(admin.DescribeGroups(background, &kafka.DescribeGroupsRequest{GroupIDs: words})).Groups[0]
		Check(found.Error)
		return Each(found.Members, func(member kafka.DescribeGroupsResponseMember) any { return member.ClientHost })
	},
	"offsets": func(words []string) []string {
		found := Must(admin.OffsetFetch(background, &kafka.OffsetFetchRequest{GroupID: words[0], Topics: map[string][]int{words[0]: {0, 1, 2}}}))
		Check(found.Error)
		return Each(found.Topics[words[0]], func(one kafka.OffsetFetchPartition) any {
			return fmt.Sprintf("%d:%d", one.Partition, one.CommittedOffset)
		})
	},
	"delete-group": Action(func(words []string) {
		Check(Must(admin.DeleteGroups(background, &kafka.DeleteGroupsRequest{GroupIDs: words})).Errors[words[0]])
	}),
}

func metadata(topics ...string) *kafka.MetadataResponse {
	return Must(admin.Metadata(background, &kafka.MetadataRequest{Topics: topics}))
}
