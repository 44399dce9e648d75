//go:build unix

package rabbitmq_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/leasetest"
	"github.com/linnetmq/linnet/hooks/bridge/rabbitmq"
)

func TestNothingIsSentWithoutTheLease(t *testing.T) {
	t.Parallel()
	s := rabbit(t)
	s.queue(t, "lease", "pump.lease.#", nil)
	target, err := rabbitmq.New(rabbitmq.Options{Addresses: []string{s.plain}, Username: "pump", Password: "secret", Exchange: "amq.topic"})
	if err != nil {
		t.Fatal(err)
	}
	leasetest.Run(t, target, "pump/lease/a")
}
