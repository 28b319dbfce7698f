// The commands of driver.py for Sarama. usage: sarama default|VERSION
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"

	. "ringlog/tests/clients/versions/driver"
)

// Sarama gives up after three or four attempts, which is too early for a restart or for a coordinator's first start.
const retries = 1000

var (
	brokers, login []string
	producer       sarama.SyncProducer
	openAdmin      sarama.ClusterAdmin
)

func main() {
	sarama.Logger = log.New(os.Stderr, "", log.Lmicroseconds)
	commands := Commands{
		"connect":    Action(func(words []string) { brokers, login = strings.Split(words[0], ","), words[1:] }),
		"disconnect": Action(disconnect),
		"producer":   Action(openProducer),
		"send":       Action(func(words []string) { send(producer, words[0], Number(words[1]), Number(words[2])) }),
		"transact":   Action(func(words []string) { transact(words[0], Number(words[1]), words[2:]) }),
	}
	maps.Copy(commands, administration)
	Serve(commands, consume)
}

func config() *sarama.Config {
	config := sarama.NewConfig()
	if os.Args[1] != "default" {
		config.Version = Must(sarama.ParseKafkaVersion(os.Args[1]))
	}
	config.Metadata.Retry.Max = retries
	config.Admin.Timeout = 25 * time.Second // a busy machine may need more than the default of 3 s
	if len(login) > 0 {
		config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = true, login[0], login[1]
	}
	return config
}

func disconnect([]string) {
	closeProducer()
	if openAdmin != nil {
		Check(openAdmin.Close())
	}
	openAdmin = nil
}

func producerConfig() *sarama.Config {
	config := config()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Retry.Max = retries
	config.Producer.Transaction.Retry.Max = retries
	return config
}

func openProducer(words []string) {
	closeProducer()
	config := producerConfig()
	Check(config.Producer.Compression.UnmarshalText([]byte(words[0])))
	producer = Must(sarama.NewSyncProducer(brokers, config))
}

func closeProducer() {
	if closing := producer; closing != nil {
		producer = nil
		Check(closing.Close())
	}
}

func send(producer sarama.SyncProducer, topic string, first, count int) {
	var messages []*sarama.ProducerMessage
	for number := first; number < first+count; number++ {
		value := sarama.ByteEncoder(Value(number))
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Partition: int32(number % Partitions), Value: value})
	}
	err := producer.SendMessages(messages)
	if each, ok := err.(sarama.ProducerErrors); ok {
		err = each[0] // the list's own text has no cause
	}
	Check(err)
}

func transact(topic string, count int, outcomes []string) {
	config := producerConfig()
	config.Producer.Transaction.ID = topic
	transactional := Must(sarama.NewSyncProducer(brokers, config))
	defer transactional.Close()
	for round, outcome := range outcomes {
		Check(transactional.BeginTxn())
		send(transactional, topic, round*count, count)
		offsets := map[string][]*sarama.PartitionOffsetMetadata{topic: {{Partition: 0, Offset: int64(round + 1), LeaderEpoch: -1}}}
		Check(transactional.AddOffsetsToTxn(offsets, topic))
		if outcome == "commit" {
			Check(transactional.CommitTxn())
		} else {
			Check(transactional.AbortTxn())
		}
	}
}

func consume(ctx context.Context, member, topic string) {
	config := config()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 200 * time.Millisecond
	config.Consumer.Group.Session.Timeout = 45 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	group := Must(sarama.NewConsumerGroup(brokers, topic, config))
	defer group.Close()
	// Consume returns at each rebalance, and with an error while the coordinator is away.
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{topic}, printer(member)); err != nil {
			fmt.Fprintln(os.Stderr, member, err)
			time.Sleep(200 * time.Millisecond)
		}
	}
}

type printer string

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (member printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		PrintRecord(string(member), int(message.Partition), message.Offset, message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}
