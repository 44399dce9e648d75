package payload_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/test/need"
)

const (
	birthTopic = "spBv1.0/g/NBIRTH/n"
	dataTopic  = "spBv1.0/g/NDATA/n"
)

func TestTypesComeFromTheBirth(t *testing.T) {
	t.Parallel()
	motor := message(2, message(1, "temp", 4, 3, 10, 0), 2, message(1, "log", 4, 23, 16, ""), 3, message(1, "p", 2, 2, 3, 0),
		2, message(1, "fan", 4, 19, 18, message(2, message(1, "rpm", 2, 9, 4, 1, 10, 0))))
	birth := message(
		2, message(1, "t", 2, 1, 4, 3, 10, 0, 9, message(1, "low", 2, message(1, 3, 3, 0))),
		2, message(1, "motor", 2, 2, 4, 19, 18, motor),
		2, message(1, "table", 2, 3, 4, 16, 17, message(2, "n", 3, 3)),
		2, message(1, "a", 2, 4, 4, 3), 2, message(1, "b", 2, 4, 4, 3))
	for name, c := range map[string]struct {
		metrics []byte
		want    string
	}{
		"by alias":                 {message(2, message(2, 1, 10, -12)), `"metrics":{"t":-12}`},
		"by name, born with alias": {message(2, message(1, "t", 10, -12)), `"metrics":{"t":-12}`},
		"a type that is sent wins": {message(2, message(2, 1, 4, 7, 10, -1)), `"metrics":{"t":4294967295}`},
		"template member":          {message(2, message(2, 2, 18, message(2, message(1, "temp", 10, -6)))), `{"temp":-6}`},
		"array in a template":      {message(2, message(2, 2, 18, message(2, message(1, "log", 16, unhex("feff"))))), `{"log":[-2]}`},
		"template parameter":       {message(2, message(2, 2, 18, message(3, message(1, "p", 3, 0xfffe)))), `{"p":-2}`},
		"nested template":          {message(2, message(2, 2, 18, message(2, message(1, "fan", 18, message(2, message(2, 9, 10, 0xff)))))), `{"rpm":-1}`},
		"property":                 {message(2, message(2, 1, 9, message(1, "low", 2, message(3, -3), 1, "Quality", 2, message(3, 192)))), `{"Quality":192,"low":-3}`},
		"DataSet column":           {message(2, message(2, 3, 17, message(4, message(1, message(1, -1))))), `"rows":[[-1]]`},
		"current over historical":  {message(2, message(2, 1, 10, 1), 2, message(2, 1, 5, 1, 10, 2)), `"metrics":{"t":1}`},
		"only historical":          {message(2, message(2, 1, 5, 1, 10, 1), 2, message(2, 1, 5, 1, 10, 2)), `"metrics":{"t":2}`},
		"alias defined twice":      {message(2, message(2, 4, 10, 1)), `{"birth_unknown":true,"list":[{"alias":4,"value":1}],"metrics":{"4":1}}`},
		"unknown alias":            {message(2, message(2, 8, 13, -1.5)), `{"birth_unknown":true,"list":[{"alias":8,"value":-1.5}],"metrics":{"8":-1.5}}`},
		"unknown name, no doubt":   {message(2, message(1, "x", 10, 300)), `{"list":[{"name":"x","value":300}],"metrics":{"x":300}}`},
		"unknown sign":             {message(2, message(1, "x", 10, 233)), `{"birth_unknown":true,"list":[{"name":"x","raw_value":233,"value":null}]`},
		"unknown sign of a member": {message(2, message(2, 2, 18, message(2, message(1, "x", 11, -1)))), `{"x":null}`},
	} {
		t.Run(name, func(t *testing.T) {
			var d payload.Decoder
			d.Witness(birthTopic, birth)
			_, got, err := d.Preview("", dataTopic, "", c.metrics)
			if err != nil || !strings.Contains(string(got), c.want) {
				t.Errorf("got %s, %v; want %s in it", got, err, c.want)
			}
			if _, err := d.AsJSON(dataTopic, "", c.metrics); (err != nil) != strings.HasPrefix(name, "unknown sign") {
				t.Errorf("for a rule or bridge: %v", err)
			}
		})
	}
}

// birthRecords is a payload.BirthStore in memory.
type birthRecords struct {
	all  map[string][]byte
	fail error
}

func (r *birthRecords) Load(f func(string, []byte)) error {
	for _, key := range slices.Sorted(maps.Keys(r.all)) {
		f(key, r.all[key])
	}
	return nil
}

func (r *birthRecords) Save(records map[string][]byte, done func(error)) {
	if r.fail == nil {
		maps.Copy(r.all, records)
		maps.DeleteFunc(r.all, func(_ string, value []byte) bool { return value == nil })
	}
	done(r.fail)
}

// plant is a decoder with a store, for devices with one Int32 metric of alias 1.
type plant struct {
	*testing.T
	store   birthRecords
	decoder *payload.Decoder
}

func newPlant(t *testing.T) *plant {
	p := &plant{T: t, store: birthRecords{all: map[string][]byte{}}}
	p.restart()
	return p
}

func (p *plant) restart() {
	p.decoder = new(payload.Decoder)
	if err := p.decoder.Births().Open(&p.store, slog.New(slog.DiscardHandler)); err != nil {
		p.Fatal(err)
	}
}

func birthOf(name string) []byte { return message(2, message(1, name, 2, 1, 4, 3, 10, 0)) }

func (p *plant) birth(device, name string, at time.Time) {
	p.decoder.Births().Record(payload.Arrival{Topic: birthTopic + device, Payload: birthOf(name), At: at})
}

var minusOne = message(2, message(2, 1, 10, -1))

func (p *plant) data(device string, at time.Time) {
	p.decoder.Births().Record(payload.Arrival{Topic: dataTopic + device, Payload: minusOne, At: at})
}

// name returns the name of the metric in a message of that time, "" if it is unknown.
func (p *plant) name(device string, at time.Time) string {
	text, _ := p.decoder.AsJSONAt(at, dataTopic+device, "", minusOne) // an error is an unknown birth
	_, name, _ := strings.Cut(string(text), `"metrics":{"`)
	return strings.TrimSuffix(name, `":-1}}`)
}

func (p *plant) expect(device string, at time.Time, want string) {
	p.Helper()
	if got := p.name(device, at); got != want {
		p.Errorf("device %q at %v: the metric is %q, want %q", device, at, got, want)
	}
}

// If the clock is set back, a message may become undecodable, but it never gets another birth.
func TestBirthsWhenTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		r, p := rand.New(rand.NewPCG(seed, 0)), newPlant(t)
		now, name := time.Now().Add(-24*time.Hour), ""
		type sent struct {
			at   time.Time
			name string
		}
		var all []sent
		for range 60 {
			now = now.Add(time.Duration(1+r.IntN(60_000_000)) * time.Microsecond)
			switch n := r.IntN(20); {
			case n == 0 && seed%3 != 0:
				now = now.Add(-time.Duration(r.IntN(600)) * time.Second)
			case n < 6 || name == "":
				name = fmt.Sprint("m", r.IntN(3))
				p.birth("", name, now)
			default:
				p.data("", now)
				p.expect("", now, name) // as a rule reads it
				all = append(all, sent{now, name})
			}
		}
		p.restart()
		for _, m := range all {
			if got := p.name("", m.at); got != m.name && (got != "" || seed%3 == 0) {
				t.Fatalf("seed %d: the metric at %v is %q, want %q", seed, m.at, got, m.name)
			}
		}
	}
}

func TestClockIsSetBackWhileTheBrokerIsDown(t *testing.T) {
	t.Parallel()
	p, now := newPlant(t), time.Now()
	p.birth("", "temp", now.Add(-time.Hour))
	p.data("", now.Add(time.Minute))
	p.restart()
	p.birth("", "flow", now)
	p.expect("", now.Add(-time.Minute), "temp")
	p.expect("", now.Add(time.Minute), "")
	p.expect("", now.Add(2*time.Minute), "flow")
}

func TestUnknownBirths(t *testing.T) {
	t.Parallel()
	p, now := newPlant(t), time.Now()
	p.birth("", "temp", now)
	p.expect("", now.Add(-time.Microsecond), "")
	p.expect("", time.Time{}, "")
	p.decoder.Births().Record(payload.Arrival{Topic: birthTopic, Payload: []byte("{broken"), At: now.Add(time.Second)})
	p.restart()
	p.expect("", now.Add(time.Millisecond), "temp")
	p.expect("", now.Add(time.Minute), "")
	if got := p.decoder.Births().Stats().Unknown; got != 1 {
		t.Errorf("%d messages are counted, want 1", got)
	}
}

func TestBirthsAreBounded(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	p, start := newPlant(t), time.Now().Add(-time.Hour)
	at := func(i int) time.Time { return start.Add(time.Duration(i) * time.Millisecond) }
	for i := range 1500 {
		p.birth("same", "temp", at(i))
		p.birth("changing", fmt.Sprint("m", i), at(i))
	}
	if len(p.store.all) != 1+1+1000 { // the clock, one birth, and the limit for a device
		t.Errorf("%d records are stored", len(p.store.all))
	}
	p.expect("changing", at(499), "")
	p.expect("changing", at(500), "m500")

	long := strings.Repeat("x", 4<<20)
	for i := range 20 {
		p.birth(fmt.Sprint(i), long, at(2000+i))
		p.data("same", at(2000+i))
	}
	if stats := p.decoder.Births().Stats(); stats.Bytes > 128<<20 || stats.Evicted < 1500 || len(p.store.all) > 17 {
		t.Errorf("%+v, %d records", stats, len(p.store.all))
	}
	p.restart()
	p.expect("0", at(3000), "")
	p.expect("same", at(3000), "temp")
}

func TestBirthsAreSavedAfterTheStoreRecovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPlant(t)
		p.birth("", "temp", time.Now())
		<-time.After(time.Second)
		p.store.fail = errors.New("disk full")
		p.birth("", "flow", time.Now())
		p.data("", time.Now())
		p.store.fail = nil
		<-time.After(time.Second)
		p.data("", time.Now())
		p.restart()
		p.expect("", time.Now(), "flow")
	})
}
