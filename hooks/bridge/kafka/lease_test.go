package kafka_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	c := cluster(t, kfake.SeedTopics(1, "lease"))
	target, err := kafka.New(kafka.Options{Brokers: c.ListenAddrs(), Topic: "lease"})
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "a")
}
