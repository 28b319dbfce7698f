// A member of a group reads COUNT records with franz-go, prints their offsets and commits them. usage: mover HOST:PORT TOPIC GROUP COUNT
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	count, err := strconv.Atoi(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumeTopics(os.Args[2]),
		kgo.ConsumerGroup(os.Args[3]), kgo.DisableAutoCommit())
	if err != nil {
		log.Fatal(err)
	}
	defer consumer.Close()
	for count > 0 {
		fetches := consumer.PollRecords(context.Background(), count)
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(record.Offset) })
		if err := consumer.CommitRecords(context.Background(), fetches.Records()...); err != nil {
			log.Fatal(err)
		}
		count -= fetches.NumRecords()
	}
}
