package coap

import (
	"testing"
	"time"

	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/mqtt"
)

type mounted struct{}

func (mounted) MountPoint(*mqtt.Client) (string, bool, error) { return "site/", false, nil }

func TestGetInANamespace(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		w.AddHook(mounted{}, nil)
		w.Publish("site/own", []byte("x"), true, 0)
		w.Publish("foreign", []byte("y"), true, 0)
		start := time.Now()
		d.ask(codes.Content, codes.GET, "/ps/own"+ann, "")
		d.ask(codes.NotFound, codes.GET, "/ps/foreign"+ann, "")
		if took := time.Since(start); took >= retainedTimeout {
			t.Errorf("waiting for %v reveals a topic outside the namespace", took)
		}
	})
}
