package rocketmq_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	target, err := rocketmq.New(rocketmq.Options{Endpoints: []string{s.address}, Topic: "fifo"})
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "a")
}
