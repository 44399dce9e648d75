package broker_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	_, url := startLinnet(t)
	target, err := broker.New(quick(url, broker.Topic{Pattern: "#", Direction: broker.Out, QoS: 1}))
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "a")
}
