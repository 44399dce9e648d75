package mqtt

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

func TestEveryListenerOptionIsCopied(t *testing.T) {
	t.Parallel()
	var from, to Options
	var names []string
	for field, value := range reflect.ValueOf(&from).Elem().Fields() {
		if strings.HasPrefix(field.Name, "Listener") && field.Type.Kind() == reflect.Map {
			value.Set(reflect.MakeMap(field.Type))
			value.SetMapIndex(reflect.ValueOf("a"), reflect.Zero(field.Type.Elem()))
			names = append(names, field.Name)
		}
	}
	if len(names) == 0 {
		t.Fatal("no options found")
	}
	to.copyListenerOptions(&from)
	for _, name := range names {
		reflect.ValueOf(from).FieldByName(name).Clear()
		if reflect.ValueOf(to).FieldByName(name).Len() != 1 {
			t.Errorf("copyListenerOptions does not clone Options.%s", name)
		}
	}
}

func TestCachedLimitsFollowTheOptionsAndTheClient(t *testing.T) {
	t.Parallel()
	s := New(nil)
	t.Cleanup(func() { _ = s.Close() })
	p := s.newPublisher(s.NewClient(nil, "devices", "a", false))
	expect := func(when string, want error) {
		t.Helper()
		if err := p.checkCapabilities(&packets.Publish{Topic: "t", QoS: 1}); !errors.Is(err, want) {
			t.Errorf("%s: have %v, want %v", when, err, want)
		}
	}
	expect("without a limit", nil)
	if err := s.SetListenerOptions(&Options{ListenerMaximumQoS: map[string]byte{"devices": 0}}); err != nil {
		t.Fatal(err)
	}
	expect("with a new limit", packets.ErrQoSNotSupported)
	p.client = s.NewClient(nil, "other", "b", false)
	expect("on another listener", nil)
	p.client = s.NewClient(nil, "devices", "c", true)
	expect("for an inline client", nil)
}
