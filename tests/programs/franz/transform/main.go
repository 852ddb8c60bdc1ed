// Copies records in transactions with franz-go and prints its operations, like copier.py.
//
//	transform BOOTSTRAP NAME TRANSACTIONAL_ID PROTOCOL
//
// It supports only the classic protocol.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"log"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 3

func emit(fields map[string]any) {
	line, err := json.Marshal(fields)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(line))
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: transform BOOTSTRAP NAME TRANSACTIONAL_ID PROTOCOL")
	}
	name := os.Args[2]
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ClientID(name),
		kgo.TransactionalID(os.Args[3]),
		kgo.TransactionTimeout(10*time.Second),
		kgo.ConsumerGroup("transformers"),
		kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(6*time.Second),
		kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.ConsumeTopics("numbers"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close()
	reading, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	seed := fnv.New64a()
	_, _ = seed.Write([]byte(name))
	chance := rand.New(rand.NewSource(int64(seed.Sum64())))
	for number := 0; reading.Err() == nil; number++ {
		fetches := session.PollRecords(reading, 200)
		if records := fetches.Records(); len(records) > 0 {
			transform(session, fmt.Sprintf("%s/%d", name, number), records, chance.Intn(100) < 15)
		}
	}
}

// Runs one transaction. If it is aborted, the session reads its records again.
func transform(session *kgo.GroupTransactSession, transaction string, records []*kgo.Record, givesUp bool) {
	ctx := context.Background()
	if err := session.Begin(); err != nil {
		log.Fatal(err)
	}
	following := map[int32]int64{}
	count := 0
	write := func(partition int32, source any) {
		value := fmt.Sprintf("%s.%d", transaction, count)
		count++
		emit(map[string]any{"op": "send", "partition": partition, "value": value, "source": source})
		session.Produce(ctx, &kgo.Record{Topic: "copies", Partition: partition, Value: []byte(value)}, nil)
	}
	for _, record := range records {
		value, _, _ := strings.Cut(string(record.Value), " ")
		write(record.Partition, []any{record.Partition, record.Offset, value})
		following[record.Partition] = record.Offset + 1
	}
	write(partitions, nil)
	offsets := [][]any{}
	for partition, offset := range following {
		offsets = append(offsets, []any{partition, offset})
	}
	emit(map[string]any{"op": "offsets", "transaction": transaction, "offsets": offsets})
	committed, err := session.End(ctx, kgo.TransactionEndTry(!givesUp))
	if err != nil {
		log.Fatal(err) // the outcome is unknown: the application must be restarted
	}
	outcome := "refused"
	if committed {
		outcome = "committed"
	} else if givesUp {
		outcome = "aborted"
	}
	emit(map[string]any{"op": "ended", "transaction": transaction, "outcome": outcome})
}
