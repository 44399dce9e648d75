package store

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

// halfRead is a Store whose retained messages cannot be read while failure is set.
type halfRead struct {
	mqtt.Store // which hides LoadParts
	failure    error
}

func (u *halfRead) LoadParts(rest func(*mqtt.StoredState), retained func(*mqtt.StoredBody)) error {
	state, err := u.Load()
	if err != nil {
		return err
	}
	rest(state)
	if u.failure != nil {
		return u.failure
	}
	for i := range state.Retained {
		retained(&state.Retained[i])
	}
	return nil
}

// A server finds everything in a store whatever way that loads, also when it is told to
// serve again after an error.
func TestLoadInParts(t *testing.T) {
	t.Parallel()
	errDisk := errors.New("bad disk")
	for name, wrap := range map[string]func(mqtt.Store) mqtt.Store{
		"at once":        func(s mqtt.Store) mqtt.Store { return struct{ mqtt.Store }{s} },
		"in parts":       func(s mqtt.Store) mqtt.Store { return s },
		"after an error": func(s mqtt.Store) mqtt.Store { return &halfRead{s, errDisk} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := testkit.NewDisk()
			s := d.NewServer(t, nil)
			c := testkit.Dial(t, s, packets.V5, "c")
			c.Subscribe("a/+", 1)
			c.Subscribe("$share/g/b", 1)
			if err := s.Publish("kept", []byte("x"), true, 1); err != nil {
				t.Fatal(err)
			}
			store := wrap(d.Store(t))
			again := mqtt.New(&mqtt.Options{Store: store, SysTopicResendInterval: -1}) // it would retain messages of its own
			defer func() {
				if err := again.Close(); err != nil {
					t.Error(err)
				}
			}()
			if u, fails := store.(*halfRead); fails {
				if err := again.Serve(); !errors.Is(err, errDisk) {
					t.Fatalf("Serve: %v", err)
				}
				if st := again.Stats(); st.Subscriptions != 0 || st.ClientsDisconnected != 0 {
					t.Errorf("%d subscriptions and %d sessions stay after the error", st.Subscriptions, st.ClientsDisconnected)
				}
				u.failure = nil
			}
			if err := again.Serve(); err != nil {
				t.Fatal(err)
			}
			if st := again.Stats(); st.Subscriptions != 2 || st.ClientsDisconnected != 1 || st.Retained != 1 {
				t.Errorf("%d subscriptions, %d sessions, %d retained messages", st.Subscriptions, st.ClientsDisconnected, st.Retained)
			}
		})
	}
}
