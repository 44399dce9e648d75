package rocketmq_test

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
	"github.com/linnetmq/linnet/packets"
)

func TestGoodMessagesPassRefusedOnes(t *testing.T) {
	t.Parallel()
	s := start(t, false)
	target, err := rocketmq.New(rocketmq.Options{Endpoints: []string{s.address}, Topic: "fifo"})
	if err != nil {
		t.Fatal(err)
	}
	load := bridgetest.Load{Devices: 4, Messages: 250}
	refused := load.AmongRefused(t, target, "",
		func(pk *packets.Publish) { pk.Payload = nil },
		func(pk *packets.Publish) { pk.Payload = []byte(failsInside) },
		func(pk *packets.Publish) { pk.Payload = []byte(failsInEntry) },
	)
	var reasons strings.Builder
	for _, r := range refused {
		reasons.WriteString(r.Reason + "\n")
	}
	for _, want := range []string{"(code 41302)", "10 times while the target accepted another message: rocketmq: the message is illegal", "(code 40016)"} {
		if !strings.Contains(reasons.String(), want) {
			t.Errorf("%q is none of the reasons:\n%s", want, &reasons)
		}
	}
	wantNumbered(t, s.await(t, func([]*message) bool { return true }), load)
}
