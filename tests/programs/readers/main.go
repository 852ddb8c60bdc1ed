// Reads topics with the library that its argument names. tests/clients/aged/programs.py describes its input and output.
package main

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Number of consecutive fetches without a record after which kafka-go counts as stuck.
const maxIdleFetches = 500

const pollInterval = 100 * time.Millisecond

type request struct {
	bootstrap, topic, isolation string
	end                         int64
}

func (r request) isCommitted() bool { return r.isolation == "read_committed" }

// deliver prints a record, and returns whether it is the last one.
func (r request) deliver(offset int64, key, value []byte) bool {
	keyText, digest := "-", "-"
	if len(key) > 0 {
		keyText = fmt.Sprintf("%x", key)
	}
	if len(value) > 0 {
		digest = fmt.Sprintf("%x", md5.Sum(value))
	}
	fmt.Println("record", offset, keyText, digest)
	return offset+1 >= r.end
}

func readWithKafkaGo(r request) error {
	config := kafka.ReaderConfig{Brokers: []string{r.bootstrap}, Topic: r.topic}
	if r.isCommitted() {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	// Close lasts until the pending fetch has timed out.
	defer func() { go reader.Close() }()
	for idleFetches := int64(0); idleFetches < maxIdleFetches; {
		ctx, cancel := context.WithTimeout(context.Background(), pollInterval)
		message, err := reader.ReadMessage(ctx)
		cancel()
		// Stats resets its counters.
		fetches := reader.Stats().Fetches
		var brokerError kafka.Error
		switch {
		case err == nil:
			if r.deliver(message.Offset, message.Key, message.Value) {
				return nil
			}
			idleFetches = 0
		case errors.Is(err, context.DeadlineExceeded):
			idleFetches += fetches
		case errors.As(err, &brokerError) && (brokerError.Temporary() || brokerError == kafka.ReplicaNotAvailable):
			log.Print(err)
		default:
			return err
		}
	}
	return fmt.Errorf("no progress in %d fetches", maxIdleFetches)
}

func readWithSarama(r request) error {
	config := sarama.NewConfig()
	if r.isCommitted() {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer([]string{r.bootstrap}, config)
	if err != nil {
		return err
	}
	defer func() { go consumer.Close() }()
	partition, err := consumer.ConsumePartition(r.topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer partition.AsyncClose()
	for message := range partition.Messages() {
		if r.deliver(message.Offset, message.Key, message.Value) {
			return nil
		}
	}
	return errors.New("the consumer of the partition has stopped")
}

func readWithFranzGo(r request) error {
	options := []kgo.Opt{kgo.SeedBrokers(r.bootstrap), kgo.ConsumeTopics(r.topic)}
	if r.isCommitted() {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer func() { go client.Close() }()
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if r.deliver(record.Offset, record.Key, record.Value) {
				return nil
			}
		}
	}
}

func main() {
	read := map[string]func(request) error{"kafka-go": readWithKafkaGo, "Sarama": readWithSarama, "franz-go": readWithFranzGo}[os.Args[1]]
	for {
		var r request
		if _, err := fmt.Scanln(&r.bootstrap, &r.topic, &r.isolation, &r.end); err != nil {
			return
		}
		if err := read(r); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("done")
		}
	}
}
