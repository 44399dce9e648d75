//go:build acceptance

//acceptance:part crash

package interop

import (
	"errors"
	"math/rand/v2"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// TestStorm has many clients do what they like over real sockets: connect under
// each other's names, subscribe, publish, stop reading, send half a packet or
// nonsense, vanish. In the end nothing may be left of them: no connection, no
// goroutine, no subscription, no queued message. It is not parallel, since it
// looks at all goroutines of the process.
func TestStorm(t *testing.T) {
	options := PahoOptions()
	options.SysTopicResendInterval = 1
	options.Capabilities.MaximumInflight = 10
	options.Capabilities.MaximumClientWritesPending = 16 << 10
	options.Capabilities.MaximumDurableQueueMessages = 50
	s := mqtt.New(options)
	count := &census{left: make(chan struct{}, 1)}
	tcp := listeners.NewTCP("storm", "127.0.0.1:0", nil)
	if err := errors.Join(s.AddHook(PahoHook(), nil), s.AddHook(count, nil), s.AddListener(tcp), s.Serve()); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	for i := range stormClients {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), rand.Uint64()))
			for range stormRounds {
				raider{r: r, address: tcp.Address()}.raid(t.Context())
			}
		})
	}
	wg.Wait()
	count.awaitEmpty(t)

	calm := rand.New(rand.NewPCG(0, 0))
	for i := range stormClients { // ends what persistent sessions were left
		if err := (raider{r: calm, address: tcp.Address()}).sweep(t.Context(), stormName(i)); err != nil {
			t.Fatal(err)
		}
	}
	count.awaitEmpty(t)
	st := s.Stats()
	for name, left := range map[string]int64{
		"connected": st.ClientsConnected, "offline": st.ClientsDisconnected, "subscriptions": st.Subscriptions,
		"in flight": st.Inflight, "queued": st.Queued, "queued bytes": st.QueuedBytes,
	} {
		if left != 0 {
			t.Errorf("%s: %d left", name, left)
		}
	}
	if st.Retained > 64+stormTopics { // $SYS and ours
		t.Errorf("%d retained messages", st.Retained)
	}
	t.Logf("%d connections, %d messages received, %d sent, %d dropped", count.in.Load(), st.MessagesReceived, st.MessagesSent, st.MessagesDropped)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(stacks.String(), "/linnet/mqtt") || strings.Contains(stacks.String(), "/linnet/listeners") {
		t.Errorf("goroutines left:\n%s", stacks.String())
	}
}
