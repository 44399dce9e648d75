//go:build acceptance

//acceptance:part crash

package crash

import (
	"context"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// stalling is a broker that gets no CPU time for a while when its clients return after a kill.
type stalling struct {
	*Process
	stall  time.Duration
	starts int
}

func (b *stalling) Start(ctx context.Context) (func(context.Context) (net.Conn, error), error) {
	dial, err := b.Process.Start(ctx)
	if b.starts++; err != nil || b.starts == 1 {
		return dial, err
	}
	process, err := os.FindProcess(b.pids()[0])
	stall := sync.OnceFunc(func() {
		_ = stopProcess(process) // it fails only if the broker has exited, which Kill reports
		time.AfterFunc(b.stall, func() { _ = wakeProcess(process) })
	})
	return func(ctx context.Context) (net.Conn, error) {
		if ctx.Value(clientKey{}) != nil { // not the reader of retained messages, which comes first
			stall()
		}
		return dial(ctx)
	}, err
}

// A broker that stalls for longer than the harness waits for a message has not lost that message.
func TestStalledBrokerLosesNothing(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	mustHold(t, &stalling{Process: linnet(t), stall: 3 * time.Second}, Config{Seed: 1, Kills: 1, Patience: 2 * time.Second})
}
