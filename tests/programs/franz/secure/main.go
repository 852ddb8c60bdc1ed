// Writes a record with franz-go over SASL_SSL, reads it back, and prints it.
//
//	secure BOOTSTRAP CA_FILE MECHANISM USER PASSWORD TOPIC VALUE
//
// For OAUTHBEARER, PASSWORD is the token.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return oauth.Auth{Token: password}.AsMechanism()
	}
	log.Fatalf("unknown mechanism %s", name)
	return nil
}

func main() {
	if len(os.Args) != 8 {
		log.Fatal("usage: secure BOOTSTRAP CA_FILE MECHANISM USER PASSWORD TOPIC VALUE")
	}
	topic, value := os.Args[6], os.Args[7]
	pem, err := os.ReadFile(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(pem) {
		log.Fatalf("%s has no certificates", os.Args[2])
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.DialTLSConfig(&tls.Config{RootCAs: authorities}),
		kgo.SASL(mechanism(os.Args[3], os.Args[4], os.Args[5])),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		// A producer with an id would need IDEMPOTENT_WRITE.
		kgo.DisableIdempotentWrite(),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx := context.Background()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollFetches(ctx)
		if errs := fetches.Errors(); len(errs) > 0 {
			log.Fatal(errs)
		}
		for _, record := range fetches.Records() {
			if string(record.Value) == value {
				fmt.Println(value)
				return
			}
		}
	}
}
