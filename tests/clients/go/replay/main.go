// Prints the first values of a topic as franz-go reads them, one on each line. usage: replay HOST:PORT TOPIC COUNT
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	count, err := strconv.Atoi(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(os.Args[2]))
	if err != nil {
		log.Fatal(err)
	}
	defer consumer.Close()
	for count > 0 {
		fetches := consumer.PollRecords(context.Background(), count)
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		fetches.EachRecord(func(record *kgo.Record) { fmt.Printf("%s\n", record.Value) })
		count -= fetches.NumRecords()
	}
}
