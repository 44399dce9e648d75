package routestamp

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
)

func TestPublishedAt(t *testing.T) {
	t.Parallel()
	at := time.Date(2027, 1, 4, 22, 0, 0, 123456000, time.UTC)
	later := at.Add(time.Hour)
	hop := func(from, to, payload string) string { return " " + New(from, to, []byte(payload)).After("B") }
	sent := TimeWord(at) + hop("t", "site/t", "x")
	for name, tt := range map[string]struct {
		route, tenant, topic, payload string
		want                          time.Time
	}{
		"one bridge":                 {sent, "", "site/t", "x", at},
		"two bridges":                {sent + hop("site/t", "region/site/t", "x"), "", "region/site/t", "x", at},
		"renamed by another broker":  {sent, "", "other/t", "x", at},
		"value of a rule":            {sent, "", "site/t", "y", at},
		"value of a rule, in tenant": {sent, "acme", "acme/site/t", "y", at},
		"result of a rule":           {"B rule:r:1 " + TimeWord(at), "", "u", "y", at},
		"answer":                     {sent, "", "reply", "y", time.Time{}},
		"answer, pulled by a bridge": {sent + hop("reply", "site/reply", "y"), "", "site/reply", "y", time.Time{}},
		"answer with its own time":   {sent + " " + TimeWord(later) + hop("reply", "reply", "y"), "", "reply", "y", later},
		"release 0.8":                {hop("t", "t", "x"), "", "t", "x", time.Time{}},
		"damaged":                    {"t:!" + hop("t", "t", "x"), "", "t", "x", time.Time{}},
		"negative":                   {"t:-1", "", "t", "x", time.Time{}},
		"beyond the year 2262":       {"t:zzzzzzzzzzz", "", "t", "x", time.Time{}},
	} {
		user := []packets.UserProperty{{Key: "other", Value: TimeWord(later)}, {Key: "linnet-route", Value: tt.route}}
		if got := PublishedAt(user, tt.tenant, tt.topic, []byte(tt.payload)); !got.Equal(tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
