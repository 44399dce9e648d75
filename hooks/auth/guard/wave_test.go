package guard_test

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// hashed is a source whose users all have the same stored hash.
type hashed struct {
	source
	hash atomic.Int64
}

func (s *hashed) Encoded(string) string { return strconv.FormatInt(s.hash.Load(), 10) }

// disk outlives the servers that have their store on it.
type disk struct{ *memory.Store }

func (disk) Close() error { return nil }

func TestRememberedOverRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, src := disk{memory.New()}, new(hashed)
		restart := func(when, password string, want packets.Code, hashes int64) {
			t.Helper()
			store, _ := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Name: "disk"})
			remembered, _ := verified.New([]byte("0123456789abcdef"), nil)
			g, err := guard.New(guard.Options{Source: src, Verified: remembered})
			if err != nil {
				t.Fatal(err)
			}
			s := mqtttest.NewBareServer(t, &mqtt.Options{Store: store}, remembered, g)
			defer s.Close()
			src.calls.Store(0)
			if ack, _ := login(t, s, packets.V5, "ann", password); ack.Code != want || src.calls.Load() != hashes {
				t.Errorf("%s: %v after %d hashes, want %v after %d", when, ack.Code, src.calls.Load(), want, hashes)
			}
		}
		restart("first", "ann", packets.CodeSuccess, 1)
		restart("again", "ann", packets.CodeSuccess, 0)
		restart("wrong", "x", packets.ErrBadUsernameOrPassword, 1)
		restart("wrong again", "x", packets.ErrBadUsernameOrPassword, 1)
		src.hash.Add(1)
		restart("new hash", "ann", packets.CodeSuccess, 1)
		src.verify = func(string) { src.hash.Add(1) }
		src.hash.Store(7)
		restart("changed while it is verified", "ann", packets.CodeSuccess, 1)
		src.hash.Store(7)
		restart("changed back", "ann", packets.CodeSuccess, 1)
	})
}

// A remembered password does not overtake more guesses than the limit tolerates.
func TestRememberedPasswordBehindGuesses(t *testing.T) {
	t.Parallel()
	for guesses, want := range map[int]packets.Code{2: packets.CodeSuccess, 3: packets.ErrQuotaExceeded, 100: packets.ErrQuotaExceeded} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := serve(t, guard.Options{Source: &source{takes: time.Second}, Workers: 1, PerPair: guard.Rate{Burst: 3, Every: time.Hour}})
			login(t, s, packets.V5, "ann", "ann")
			for i := range guesses {
				mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(mqtttest.Login("", "ann", strconv.Itoa(i)))
			}
			synctest.Wait()
			if ack, _ := login(t, s, packets.V5, "ann", "ann"); ack.Code != want {
				t.Errorf("behind %d guesses: %v, want %v", guesses, ack.Code, want)
			}
			<-time.After(time.Minute) // for the other answers
		})
	}
}

// Guesses that leave before their hash count, too: each has seen that there was no quick answer.
func TestRememberedPasswordBehindGuessesThatLeft(t *testing.T) {
	t.Parallel()
	for guesses, wantQuick := range map[int]uint64{2: 1, 3: 0} {
		synctest.Test(t, func(t *testing.T) {
			var guesser atomic.Pointer[mqtt.Client]
			o := guard.Options{Source: &source{takes: time.Second}, Workers: 1, PerPair: guard.Rate{Burst: 3, Every: time.Hour}}
			s, g := serve(t, o, &noter{&guesser})
			login(t, s, packets.V5, "ann", "ann")
			mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(mqtttest.Login("", "bob", "bob"))
			synctest.Wait()
			for i := range guesses {
				guesser.Store(nil)
				mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(mqtttest.Login("", "ann", strconv.Itoa(i)))
				synctest.Wait()
				guesser.Load().Close()
				synctest.Wait()
			}
			if ack, _ := login(t, s, packets.V5, "ann", "ann"); ack.Code != packets.CodeSuccess || g.Stats().Remembered != wantQuick {
				t.Errorf("behind %d guesses: %v, %+v", guesses, ack.Code, g.Stats())
			}
			<-time.After(time.Minute) // for the other answer
		})
	}
}

// A login that ends while it waits leaves its place to an equal one.
func TestWaitingLoginEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var first atomic.Pointer[mqtt.Client]
		s, g := serve(t, guard.Options{Source: &source{takes: 5 * time.Second}, Workers: 1}, &noter{&first})
		var last *mqtttest.Client
		for _, name := range []string{"bob", "ann", "ann"} {
			last = mqtttest.NewClient(t, s.Conn(t), packets.V5)
			last.Send(mqtttest.Login("", name, name))
			synctest.Wait()
		}
		if n := g.Stats().Waiting; n != 1 {
			t.Errorf("%d wait, want 1", n)
		}
		first.Load().Close()
		if ack := mqtttest.ExpectWithin[*packets.Connack](last, time.Minute); ack.Code != packets.CodeSuccess || g.Stats().Busy != 1 {
			t.Errorf("%v, %+v", ack.Code, g.Stats())
		}
	})
}

// noter notes the first client of the user ann.
type noter struct{ first *atomic.Pointer[mqtt.Client] }

func (n *noter) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if pk.Username == "ann" {
		n.first.CompareAndSwap(nil, cl)
	}
	return nil
}
