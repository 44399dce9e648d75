package bridges

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// protobuf encodes pairs of a field number and an int or a string.
func protobuf(pairs ...any) string {
	var b []byte
	for i := 0; i < len(pairs); i += 2 {
		id := protowire.Number(pairs[i].(int))
		if n, ok := pairs[i+1].(int); ok {
			b = protowire.AppendVarint(protowire.AppendTag(b, id, protowire.VarintType), uint64(uint32(n)))
		} else {
			b = protowire.AppendString(protowire.AppendTag(b, id, protowire.BytesType), pairs[i+1].(string))
		}
	}
	return string(b)
}

const modelRules = `rules:
  - {name: templates, filters: [spBv1.0/+/DDATA/#], to: [{publish: out/templates, payload: '{"seq": ${payload.seq}, "metrics": ${payload.metrics}}'}]}
  - {name: value, filters: [spBv1.0/+/DDATA/#], value: payload, to: [{publish: out/value}]}
`

var modelReaders = []string{"bridge", "out/templates", "out/value", "history"}

// plantModel runs a broker on a disk that can crash, and knows what each data message means.
type plantModel struct {
	t        *testing.T
	disk     *vfs.MemFS
	server   *mqtttest.Server
	decoder  *payload.Decoder
	bridge   *bridge.Bridge
	rules    *Rules
	refusing atomic.Bool

	mu     sync.Mutex
	want   []string        // the metrics of each data message, by its seq
	missed map[string]bool // reader and seq
	news   chan struct{}   // holds one: a reader has had a message
}

// read checks what a reader has made of a data message.
func (p *plantModel) read(reader string, text []byte) {
	var got struct {
		Seq     int
		Metrics json.RawMessage
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := json.Unmarshal(text, &got); err != nil || string(got.Metrics) != p.want[got.Seq] {
		p.t.Errorf("%s has %s, want the metrics %s", reader, text, p.want[got.Seq])
	}
	delete(p.missed, fmt.Sprint(reader, got.Seq))
	select {
	case p.news <- struct{}{}:
	default:
	}
}

func (p *plantModel) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// start serves on the disk.
func (p *plantModel) start() {
	store, err := pebble.NewStore(pebble.Options{Dir: "data", FS: p.disk, Reserve: -1}, storage.Options{})
	p.check(err)
	body, err := bridge.ParsePayload(`{"seq": ${payload.seq}, "metrics": ${payload.metrics}}`)
	p.check(err)
	p.decoder = new(payload.Decoder)
	target := bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
		if p.refusing.Load() {
			return bridge.Refuse(errors.New("not now"))
		}
		if text := body.Append(nil, m); strings.Contains(m.Topic, "DATA") {
			p.read("bridge", text)
		}
		return nil
	})
	p.bridge, err = bridge.New(bridge.Options{Name: "db", Filters: []string{"spBv1.0/#"}, Target: bridge.Decoding(target, &formats{p.decoder})})
	p.check(err)
	histories := []mqtt.MessageHistory{{Name: "data", Filters: []string{"spBv1.0/+/DDATA/#"}}}
	p.server = mqtttest.NewServerWith(p.t, &mqtt.Options{Store: store, MessageHistories: histories}, &modelSetup{p: p})
}

// modelSetup adds the hooks before the server serves.
type modelSetup struct{ p *plantModel }

func (*modelSetup) OnStarting() {}

func (set *modelSetup) Attach(s *mqtt.Server) (err error) {
	p, log := set.p, slog.New(slog.DiscardHandler)
	_, err = AddBirths(s, p.decoder, false, log)
	p.check(err)
	p.check(s.AddHook(p.bridge, nil))
	p.check(s.Subscribe("out/+", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) { p.read(pk.Topic, pk.Payload) }))
	p.rules, err = AddRules(s, configOf(p.t, modelRules), p.decoder, log)
	return err
}

func (p *plantModel) setOutage(down bool) {
	for _, b := range []interface {
		Pause()
		Resume()
	}{p.bridge, p.rules.named("templates").hook, p.rules.named("value").hook} {
		if down {
			b.Pause()
		} else {
			b.Resume()
		}
	}
}

// finish ends all outages, and waits until every reader has had every data message.
func (p *plantModel) finish() {
	p.refusing.Store(false)
	p.setOutage(false)
	p.check(p.server.ReadMessageHistory(p.t.Context(), mqtt.HistoryQuery{Filter: "#"}, func(m *mqtt.HistoryMessage) bool {
		_, text, _ := p.decoder.PreviewAt(m.At, true, "", m.Topic, "", m.Payload) // read reports an error
		p.read("history", text)
		return true
	}))
	for deadline := time.After(time.Minute); ; {
		_, err := p.bridge.SendAgain(p.t.Context())
		p.check(err)
		p.mu.Lock()
		missed := fmt.Sprint(p.missed)
		p.mu.Unlock()
		if missed == "map[]" {
			return
		}
		select {
		case <-p.news:
		case <-time.After(50 * time.Millisecond): // a refused message may be on its way to the dead-letter queue
		case <-deadline:
			p.t.Fatalf("never read: %s", missed)
		}
	}
}

// Whoever reads a data message, and whenever, gets the names and signs of the birth that preceded it.
func TestSparkplugModel(t *testing.T) {
	for _, seed := range need.Seeds(t, 6, 6, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 0))
			p := &plantModel{t: t, disk: vfs.NewCrashableMem(), missed: map[string]bool{}, news: make(chan struct{}, 1)}
			p.start()
			type metric struct {
				name   string
				signed bool
			}
			var born [3][]metric // by device and alias
			var client *mqtttest.Client
			for range 300 {
				if client == nil || r.IntN(10) == 0 {
					client = mqtttest.Dial(t, p.server, mqtttest.Connect("edge"))
				}
				switch device, n := r.IntN(len(born)), r.IntN(100); {
				case n < 15 || born[device] == nil:
					birth := ""
					born[device] = nil
					for alias, i := range r.Perm(2) {
						m := metric{[]string{"temp", "flow"}[i], r.IntN(4) > 0}
						born[device] = append(born[device], m)
						birth += protobuf(2, protobuf(1, m.name, 2, alias, 4, map[bool]int{true: 3, false: 7}[m.signed], 10, 0))
					}
					client.Publish(fmt.Sprint("spBv1.0/g/DBIRTH/edge/", device), birth, 1, false)
				case n < 22:
					p.setOutage(r.IntN(3) > 0)
				case n < 26:
					p.refusing.Store(r.IntN(2) == 0)
				case n < 29:
					_, err := p.bridge.SendAgain(t.Context())
					p.check(err)
				case n < 32:
					if r.IntN(2) == 0 { // a power failure
						p.disk = p.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: r.IntN(101), RNG: rand.New(rand.NewPCG(seed, 1))})
					}
					p.check(p.server.Close())
					p.start()
					client = nil
				default:
					alias, value := r.IntN(2), -r.IntN(100)
					meant := int64(uint32(value))
					if born[device][alias].signed {
						meant = int64(value)
					}
					p.mu.Lock()
					seq := len(p.want)
					p.want = append(p.want, fmt.Sprintf(`{%q:%d}`, born[device][alias].name, meant))
					for _, reader := range modelReaders {
						p.missed[fmt.Sprint(reader, seq)] = true
					}
					p.mu.Unlock()
					client.Publish(fmt.Sprint("spBv1.0/g/DDATA/edge/", device), protobuf(2, protobuf(2, alias, 10, value), 3, seq), 1, false)
				}
			}
			p.finish()
		})
	}
}

// A rule that forwards a remembered message later decodes it with the birth that preceded the message.
func TestRememberedSparkplugMessageAfterARebirth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := ruling(t, configOf(t, `rules:
  - {name: a, filters: [spBv1.0/g/NDATA/n], when: 'held(payload.metrics.temp < 0, "1m")', to: [{publish: out, payload: '${payload.metrics}'}]}
  - {name: b, filters: [spBv1.0/g/NDATA/n], window: 1m, value: payload.metrics, to: [{publish: out}]}
  - {name: c, filters: [spBv1.0/g/NDATA/+], silence: 1m, to: [{publish: out, payload: '${payload.metrics}'}]}
`))
		c := mqtttest.Dial(t, s, mqtttest.Connect("edge"))
		c.Subscribe("out", 0)
		c.Publish("spBv1.0/g/NBIRTH/n", protobuf(2, protobuf(1, "temp", 2, 1, 4, 3)), 0, false)
		c.Publish("spBv1.0/g/NDATA/n", protobuf(2, protobuf(2, 1, 10, -5)), 0, false)
		c.Publish("spBv1.0/g/NBIRTH/n", protobuf(2, protobuf(1, "flow", 2, 1, 4, 7)), 1, false)
		<-time.After(time.Minute)
		for range 3 {
			if got := string(c.Message().Payload); got != `{"temp":-5}` {
				t.Errorf("got %s", got)
			}
		}
	})
}

// A release that did not record births has left only their certificates.
func TestBirthsAreLearnedFromCertificates(t *testing.T) {
	t.Parallel()
	s, decoder := mqtttest.NewServer(t), new(payload.Decoder)
	births, err := AddBirths(s.Server, decoder, true, slog.New(slog.DiscardHandler))
	if err == nil {
		err = s.Publish("$sparkplug/certificates/spBv1.0/g/NBIRTH/n", []byte(protobuf(2, protobuf(1, "temp", 2, 1, 4, 3))), true, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	births.OnStarting()
	if got, err := decoder.AsJSON("spBv1.0/g/NDATA/n", "", []byte(protobuf(2, protobuf(2, 1, 10, -5)))); !strings.Contains(string(got), `{"temp":-5}`) {
		t.Errorf("got %s, %v", got, err)
	}
}
