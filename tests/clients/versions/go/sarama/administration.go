package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/IBM/sarama"

	. "ringlog/tests/clients/versions/driver"
)

var administration = Commands{
	"brokers": func([]string) []string {
		found, _, err := admin().DescribeCluster()
		return Each(Must(found, err), func(broker *sarama.Broker) any { return broker.Addr() })
	},
	"topics": func([]string) []string { return slices.Collect(maps.Keys(Must(admin().ListTopics()))) },
	"create-topic": Action(func(words []string) {
		Check(admin().CreateTopic(words[0], &sarama.TopicDetail{NumPartitions: Partitions, ReplicationFactor: int16(Number(words[1]))}, false))
	}),
	"replicas": func(words []string) []string {
		partitions := Must(admin().DescribeTopics(words))[0].Partitions
		return Each(partitions, func(partition *sarama.PartitionMetadata) any { return len(partition.Replicas) })
	},
	"add-partitions": Action(func(words []string) { Check(admin().CreatePartitions(words[0], int32(Number(words[1])), nil, false)) }),
	"config": func(words []string) []string {
		entries := Must(admin().DescribeConfig(sarama.ConfigResource{Type: sarama.TopicResource, Name: words[0], ConfigNames: words[1:]}))
		return Each(entries, func(entry sarama.ConfigEntry) any { return entry.Value })
	},
	"set-config": Action(func(words []string) {
		Check(admin().AlterConfig(sarama.TopicResource, words[0], map[string]*string{words[1]: &words[2]}, false))
	}),
	"delete-records": Action(func(words []string) {
		Check(admin().DeleteRecords(words[0], map[int32]int64{0: int64(Number(words[1]))}))
	}),
	"delete-topic": Action(func(words []string) { Check(admin().DeleteTopic(words[0])) }),
	"groups":       func([]string) []string { return slices.Collect(maps.Keys(Must(admin().ListConsumerGroups()))) },
	"member-hosts": func(words []string) []string {
		members := slices.Collect(maps.Values(Must(admin().DescribeConsumerGroups(words))[0].Members))
		return Each(members, func(member *sarama.GroupMemberDescription) any { return member.ClientHost })
	},
	"offsets": func(words []string) (offsets []string) {
		for partition, block := range Must(admin().ListConsumerGroupOffsets(words[0], nil)).Blocks[words[0]] {
			offsets = append(offsets, fmt.Sprintf("%d:%d", partition, block.Offset))
		}
		return offsets
	},
	"delete-group": Action(func(words []string) { Check(admin().DeleteConsumerGroup(words[0])) }),
}

func admin() sarama.ClusterAdmin {
	if openAdmin == nil {
		openAdmin = Must(sarama.NewClusterAdmin(brokers, config()))
	}
	return openAdmin
}
