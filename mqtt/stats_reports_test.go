package mqtt

import (
	"strconv"
	"testing"
)

func TestDropReportsAreBoundedAndComplete(t *testing.T) {
	t.Parallel()
	s := new(Server)
	s.stats.undelivered(DropQueueFull, 1, nil)
	if got := s.TakeDropReports(); got != nil {
		t.Errorf("reports before the first call: %+v", got)
	}
	const clients = 2 * reportsPerShard
	for i := range clients {
		sess := &session{server: s, clientID: strconv.Itoa(i)}
		s.stats.undelivered(DropNotAuthorized, 5, sess)
		s.stats.drop(DropNotAuthorized, sess)
		if lost := sess.losses(); lost.Total() != 6 || lost.Withheld() != 5 {
			t.Fatalf("losses of the session: %+v", lost)
		}
		s.stats.disown(sess)
		s.stats.undelivered(DropSessionEnded, 2, sess)
	}
	reports, total := s.TakeDropReports(), int64(0)
	for _, r := range reports {
		total += r.Lost.Total()
	}
	if len(reports) != reportsPerShard+1 || total != 3*clients || s.TakeDropReports() != nil {
		t.Errorf("%d reports with %d messages", len(reports), total)
	}
}

func BenchmarkCountDrop(b *testing.B) {
	for _, reports := range []bool{false, true} {
		b.Run("reports="+strconv.FormatBool(reports), func(b *testing.B) {
			c, sess := new(counters), &session{clientID: "sensor-0001"}
			c.reports.enabled.Store(reports)
			b.ReportAllocs()
			for b.Loop() {
				c.undelivered(DropQueueFull, 1, sess)
			}
		})
	}
}
