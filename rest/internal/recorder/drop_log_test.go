package recorder

import (
	"slices"
	"strconv"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// The log and its stored copy are bounded, and keep the latest clients and refusals.
func TestDropLogLimits(t *testing.T) {
	t.Parallel()
	book := mqtttest.NewServer(t).Notebook("test")
	var l *dropLog
	for _, run := range []string{"a", "b"} {
		var reports []mqtt.DropReport
		for i := range maximumDropClients/2 + 10 {
			name := run + strconv.Itoa(i)
			reports = append(reports, mqtt.DropReport{ClientID: name},
				mqtt.DropReport{ClientID: "busy", Refusals: []mqtt.Refusal{{Topic: name, Count: 1, Subscribe: name == "a0"}}})
		}
		l = newDropLog(func() []mqtt.DropReport { return reports })
		if err := l.load(book); err != nil {
			t.Fatal(err)
		}
		l.collect()
		if err := book.Write(t.Context(), l.unsaved()...); err != nil {
			t.Fatal(err)
		}
	}
	stored := 0
	if err := readNotes(book, dropPrefix, func(*dropRecord) { stored++ }); err != nil || stored != maximumDropClients || len(l.records) != stored {
		t.Errorf("%d records stored and %d in memory: %v", stored, len(l.records), err)
	}
	if got := l.client("busy").Refused; len(got) != maximumRefusals+1 || got[maximumRefusals].Topic != "a0" {
		t.Errorf("refusals: %+v", got)
	}
	if l.client("b0").ClientID == "" || len(l.unsaved()) > 0 {
		t.Error("a recent client was evicted, or records are saved twice")
	}
}

func TestWithheldMessagesSurviveARestart(t *testing.T) {
	t.Parallel()
	book := mqtttest.NewServer(t).Notebook("test")
	var l *dropLog
	for _, topics := range [][]string{{"a", "b", "c"}, {"d", "b", "e"}} {
		l = newDropLog(func() []mqtt.DropReport {
			return []mqtt.DropReport{{ClientID: "valve", Withheld: 5, WithheldTopics: topics}, {Withheld: 1}}
		})
		if err := l.load(book); err != nil {
			t.Fatal(err)
		}
		l.collect()
		if err := book.Write(t.Context(), l.unsaved()...); err != nil {
			t.Fatal(err)
		}
	}
	c, total := l.client("valve"), l.totalWithheld()
	if c.Withheld.Count != 10 || total.Count != 12 || !slices.Equal(c.WithheldTopics, []string{"e", "b", "d", "c"}) {
		t.Errorf("%+v on %q, of %+v", c.Withheld, c.WithheldTopics, total)
	}
}

func TestWithheldMessagesDoNotPushOutOtherClients(t *testing.T) {
	t.Parallel()
	book := mqtttest.NewServer(t).Notebook("test")
	reports := []mqtt.DropReport{{ClientID: "refused", Refusals: []mqtt.Refusal{{Topic: "a", Count: 1}}}}
	for _, run := range []string{"first", "restarted"} {
		for i := range maximumDropClients {
			reports = append(reports, mqtt.DropReport{ClientID: run + strconv.Itoa(i), Withheld: 1})
		}
		l := newDropLog(func() []mqtt.DropReport { return reports })
		if err := l.load(book); err != nil {
			t.Fatal(err)
		}
		l.collect()
		if err := book.Write(t.Context(), l.unsaved()...); err != nil {
			t.Fatal(err)
		}
		if c := l.client("refused"); len(c.Refused) != 1 || len(l.records) != maximumDropClients {
			t.Errorf("%s run: %+v among %d clients", run, c, len(l.records))
		}
		reports = nil
	}
}
