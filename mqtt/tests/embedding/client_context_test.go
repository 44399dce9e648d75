package embedding

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestContextEndsALoginThatHangs(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]time.Duration{"time-out": 5 * time.Second, "close": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				returned := make(chan struct{})
				s := mqtttest.NewServerWith(t, &mqtt.Options{ConnectTimeout: 5 * time.Second}, mqtt.HookFuncs{OnLogin: func(c *mqtt.Client, _ string, _ []byte) bool {
					defer close(returned)
					<-c.Context().Done()
					return false
				}})
				began := time.Now()
				mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(mqtttest.Connect("c"))
				synctest.Wait()
				if want == 0 {
					s.Close()
				}
				<-returned
				if took := time.Since(began); took < want || took > want+time.Second {
					t.Errorf("it took %v, want %v", took, want)
				}
			})
		})
	}
}

func TestContextOfAConnection(t *testing.T) {
	t.Parallel()
	ended := make(chan *mqtt.Client, 1)
	s := testkit.NewServer(t, testkit.FnClose(func(c *mqtt.Client, _ error) { ended <- c }))
	mqtttest.Dial(t, s, mqtttest.Connect("early"))
	early, _ := s.Client("early")
	ctx := early.Context()
	if ctx.Err() != nil || ctx != early.Context() {
		t.Fatalf("while connected: %v", ctx.Err())
	}
	early.Close()
	<-ended
	if cause := context.Cause(ctx); !errors.Is(cause, packets.ErrAdministrativeAction) {
		t.Errorf("the cause is %v", cause)
	}
	mqtttest.Dial(t, s, mqtttest.Connect("late")).Close()
	if (<-ended).Context().Err() == nil {
		t.Error("a context asked for after the end is not canceled")
	}
	if s.NewClient(nil, "local", "own", true).Context().Done() != nil {
		t.Error("that of a client without a connection can end")
	}
}
