package rest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// birthHook records Sparkplug births in a decoder, as the linnet binary does.
type birthHook struct{ payload.Decoder }

func (*birthHook) OnStarting() {}

var _ mqtt.BirthRecorder = (*birthHook)(nil)

func (h *birthHook) RecordSparkplug(a mqtt.SparkplugArrival) { h.Births().Record(payload.Arrival(a)) }

func TestSparkplugIsShownWithTheBirthThatPrecededIt(t *testing.T) {
	t.Parallel()
	store, err := memory.NewStore(storage.Options{})
	hook := new(birthHook)
	if err == nil {
		err = hook.Births().Open(nil, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	const topic = "spBv1.0/g/NDATA/n"
	server := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, MessageHistories: []mqtt.MessageHistory{{Name: "data", Filters: []string{topic}}}}, hook)
	a := newTestAPIWith(t, server, func(o *Options) { o.Payloads = &hook.Decoder })
	stream := a.stream(t, "/api/v1/messages?filter="+topic)
	edge := mqtttest.Dial(t, server, mqtttest.Connect("edge"))
	for i, name := range []string{"t", "p"} { // alias 1 has this name, and then the value i
		edge.Publish("spBv1.0/g/NBIRTH/n", "\x12\x05\x0a\x01"+name+"\x10\x01", 1, false)
		edge.Publish(topic, "\x12\x04\x10\x01\x50"+string(rune(i)), 1, false)
	}
	for i, name := range []string{"t", "p"} {
		c := want[curveView](a, 200, "GET", "/api/v1/history/curve?topic="+topic+"&to=2200-01-01&field=metrics."+name, "")
		if len(c.Points) != 1 || c.Points[0].Messages != 1 || c.Points[0].Mean != float64(i) {
			t.Fatalf("the curve of %s: %+v", name, c.Points)
		}
		body := fmt.Sprintf(`{"payloads":[{"topic":%q,"payload_base64":"EgQQAVAA","at":%q},{"topic":%[1]q,"payload_base64":"EgQQAVAA","at":%[3]q,"from_history":true}]}`,
			topic, nextAs[receivedView](stream, "message").DecodeAt.Format(time.RFC3339Nano), c.Points[0].At.Format(time.RFC3339Nano))
		for _, got := range want[decodedPayloads](a, 200, "POST", "/api/v1/payloads/decode", body).Payloads {
			if !strings.Contains(got.JSON, `"metrics":{"`+name) {
				t.Errorf("got %+v, want the name %s", got, name)
			}
		}
	}
}
