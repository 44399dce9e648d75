package rules_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/routestamp"
	"github.com/linnetmq/linnet/packets"
)

func TestResultKeepsTheTimeOfAReadingButNotOfARequest(t *testing.T) {
	t.Parallel()
	accepted := time.Date(2020, 1, 31, 12, 0, 0, 0, time.UTC)
	route := routestamp.TimeWord(accepted) + " " + routestamp.New("a/b", "a/b", []byte("1")).After("B")
	to, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: "out", Payload: "${published_at.date} ${published_at.s}"})
	if err != nil {
		t.Fatal(err)
	}
	for m, isReading := range map[*bridge.Message]bool{message("a/b", "1"): true, message("reply", "2"): false} {
		m.Properties.User = []packets.UserProperty{{Key: "linnet-route", Value: route}}
		payloads, err := mustRule(t, rules.Options{When: "published_at < at", Value: "published_at.Year()"}).Apply(m)
		if err != nil || (len(payloads) == 1 && string(payloads[0]) == "2020") != isReading {
			t.Errorf("%s: the rule returned %q, %v", m.Topic, payloads, err)
		}
		m.Payload = []byte("2020")
		pk, err := to.Packet(m)
		if err != nil {
			t.Fatal(err)
		}
		result := bridge.Message{At: m.At, Topic: pk.Topic, Payload: pk.Payload, Properties: pk.Properties}
		if result.PublishedAt().Equal(accepted) != isReading || (string(pk.Payload) == "2020-01-31 1580472000") != isReading {
			t.Errorf("%s: the result %q has the time %v", m.Topic, pk.Payload, result.PublishedAt())
		}
	}
}
