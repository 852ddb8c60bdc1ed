// Consumes through a group with franz-go, and prints each record's value.
//
//	consume BOOTSTRAP GROUP TOPIC COUNT
//
// It ends after COUNT records: it commits what it has read, and leaves the group.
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
	if len(os.Args) != 5 {
		log.Fatal("usage: consume BOOTSTRAP GROUP TOPIC COUNT")
	}
	count, err := strconv.Atoi(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.ConsumerGroup(os.Args[2]),
		kgo.ConsumeTopics(os.Args[3]),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx := context.Background()
	for read := 0; read < count; {
		fetches := client.PollRecords(ctx, count-read)
		if errs := fetches.Errors(); len(errs) > 0 {
			log.Fatal(errs)
		}
		records := fetches.Records()
		for _, record := range records {
			fmt.Println(string(record.Value))
		}
		if err := client.CommitRecords(ctx, records...); err != nil {
			log.Fatal(err)
		}
		read += len(records)
	}
}
