// The commands of driver.py for kafka-go.
package main

import (
	"context"
	"log"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"

	. "ringlog/tests/clients/versions/driver"
)

var (
	background = context.Background()
	logger     = log.New(os.Stderr, "", log.Lmicroseconds)
	brokers    []string
	login      sasl.Mechanism
	writer     *kafka.Writer
	admin      *kafka.Client
)

func main() {
	commands := Commands{
		"connect":    Action(connect),
		"disconnect": Action(func([]string) { closeWriter(); closeTransport(admin.Transport) }),
		"producer":   Action(openWriter),
		"send":       Action(func(words []string) { send(words[0], Number(words[1]), Number(words[2])) }),
	}
	maps.Copy(commands, administration)
	Serve(commands, consume)
}

func connect(words []string) {
	brokers, login = strings.Split(words[0], ","), nil
	if len(words) > 1 {
		login = plain.Mechanism{Username: words[1], Password: words[2]}
	}
	admin = &kafka.Client{Addr: kafka.TCP(brokers...), Transport: transport()}
}

// A transport answers Metadata from a cache, which is up to 6 s old by default.
func transport() *kafka.Transport {
	return &kafka.Transport{SASL: login, MetadataTTL: 2 * time.Second}
}

func closeTransport(transport kafka.RoundTripper) {
	transport.(*kafka.Transport).CloseIdleConnections()
}

func openWriter(words []string) {
	closeWriter()
	// A writer ignores the partition of a message, so its balancer gets that as the writer's data.
	balancer := kafka.BalancerFunc(func(message kafka.Message, _ ...int) int { return message.WriterData.(int) })
	writer = &kafka.Writer{Addr: kafka.TCP(brokers...), Transport: transport(), Balancer: balancer, RequiredAcks: kafka.RequireAll,
		BatchTimeout: 10 * time.Millisecond, ErrorLogger: logger}
	Check(writer.Compression.UnmarshalText([]byte(words[0])))
}

func closeWriter() {
	if writer != nil {
		Check(writer.Close())
		closeTransport(writer.Transport)
	}
	writer = nil
}

func send(topic string, first, count int) {
	var messages []kafka.Message
	for number := first; number < first+count; number++ {
		messages = append(messages, kafka.Message{Topic: topic, Value: Value(number), WriterData: number % Partitions})
	}
	Check(writer.WriteMessages(background, messages...))
}

func consume(ctx context.Context, member, topic string) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: topic, Topic: topic, ErrorLogger: logger,
		Dialer: &kafka.Dialer{SASLMechanism: login, Timeout: 10 * time.Second}, MaxWait: time.Second, SessionTimeout: 45 * time.Second,
		HeartbeatInterval: 500 * time.Millisecond, JoinGroupBackoff: 500 * time.Millisecond, CommitInterval: 200 * time.Millisecond})
	defer reader.Close()
	for ctx.Err() == nil {
		// A reader also returns the errors from which it recovers.
		if message, err := reader.ReadMessage(ctx); err != nil {
			logger.Println(member, err)
		} else {
			PrintRecord(member, message.Partition, message.Offset, message.Value)
		}
	}
}
