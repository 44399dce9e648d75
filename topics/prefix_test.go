package topics

import (
	"fmt"
	"testing"
)

func TestStem(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ got, want string }{
		{fmt.Sprintln(Stem("a/b")), "a/b true"},
		{fmt.Sprintln(Stem("a/b/#")), "a/b false"},
		{fmt.Sprintln(Stem("+/b")), " false"},
	} {
		if tc.got != tc.want+"\n" {
			t.Errorf("got %q, want %q", tc.got, tc.want)
		}
	}
}

func TestParse(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		set  Prefixes
		name bool // a Topic Name
		text string
		want Parsed
	}{
		{AllPrefixes, false, "a/#", Parsed{Topic: "a/#"}},
		{AllPrefixes, false, "$SYS/#", Parsed{Topic: "$SYS/#"}},
		{AllPrefixes, false, "$share/g/a/#", Parsed{SharePrefix, "$share/g/", "g", "a/#"}},
		{AllPrefixes, false, "$share/$queue/a", Parsed{SharePrefix, "$share/$queue/", "$queue", "a"}},
		{AllPrefixes, false, "$share//a", Parsed{Topic: "$share//a"}},
		{AllPrefixes, false, "$queue/a", Parsed{QueuePrefix, "$queue/", "$queue", "a"}},
		{AllPrefixes, false, "$exclusive/$history/1h/a", Parsed{ExclusivePrefix, "$exclusive/", "", "$history/1h/a"}},
		{AllPrefixes, false, "$history/1h//a", Parsed{HistoryPrefix, "$history/1h/", "1h", "/a"}},
		{AllPrefixes, false, "$history/1h", Parsed{HistoryPrefix, "$history/1h", "1h", ""}},
		{AllPrefixes, false, "$delayed/5/a", Parsed{Topic: "$delayed/5/a"}},
		{AllPrefixes, true, "$delayed/5/a", Parsed{DelayedPrefix, "$delayed/5/", "5", "a"}},
		{AllPrefixes, true, "$share/g/a", Parsed{Topic: "$share/g/a"}},
		{SharePrefix, false, "$history/1h/a", Parsed{Topic: "$history/1h/a"}},
		{SharePrefix, true, "$delayed/5/a", Parsed{Topic: "$delayed/5/a"}},
	} {
		got := tc.set.ParseFilter(tc.text)
		if tc.name {
			got = tc.set.ParseName(tc.text)
		}
		if got != tc.want {
			t.Errorf("%q with %05b: got %+v, want %+v", tc.text, tc.set, got, tc.want)
		}
	}
}
