package rest

import (
	"testing"

	"github.com/linnetmq/linnet/packets"
)

func TestTraceOmitsCommands(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	trace := a.stream(t, "/api/v1/trace?client_id=c&payload=true")
	c := a.lasting("c")
	for _, topic := range []string{"$CONTROL/dynamic-security/v1", "", "$delayed/60/$CONTROL/x"} {
		c.Send(&packets.Publish{Topic: topic, Payload: []byte("secret"), Properties: packets.Properties{TopicAlias: 1}})
	}
	c.Publish("plain", "visible", 0, false)
	for s := (traceStep{}); string(s.Payload) != "visible"; {
		if s = nextAs[traceStep](trace, "step"); string(s.Payload) == "secret" {
			t.Errorf("the step %s of %q has the payload", s.Step, s.Topic)
		}
	}
	_ = trace.body.Close()
	a.awaitNoTraces(t)
}
