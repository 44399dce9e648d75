package spec

import (
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
)

// addHook adds a hook to a running server.
func addHook(t *testing.T, s *mqtttest.Server, hook any) {
	t.Helper()
	if err := s.AddHook(hook, nil); err != nil {
		t.Fatal(err)
	}
}

// publishInline has the program publish at QoS 1. A hook may call it.
func publishInline(t *testing.T, s *mqtttest.Server, topic, payload string) {
	t.Helper()
	if err := s.Publish(topic, []byte(payload), false, 1); err != nil {
		t.Error(err)
	}
}
