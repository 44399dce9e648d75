package broker

import "testing"

// The table of mosquitto.conf(5), "topic".
func TestTopicsAreRenamed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name        string
		topic       Topic
		here, there string
		wrong       bool
	}{
		{name: "both prefixes", topic: Topic{Pattern: "pattern", Local: "L/", Remote: "R/"}, here: "L/pattern", there: "R/pattern"},
		{name: "a prefix here", topic: Topic{Pattern: "pattern", Local: "L/"}, here: "L/pattern", there: "pattern"},
		{name: "a prefix there", topic: Topic{Pattern: "pattern", Remote: "R/"}, here: "pattern", there: "R/pattern"},
		{name: "no prefix", topic: Topic{Pattern: "pattern"}, here: "pattern", there: "pattern"},
		{name: "no pattern", topic: Topic{Local: "local", Remote: "remote"}, here: "local", there: "remote"},
		{name: "a tree", topic: Topic{Pattern: "#", Local: "L/", Remote: "R/"}, here: "L/a/b", there: "R/a/b"},
		{name: "the root of a tree", topic: Topic{Pattern: "#", Local: "L/"}, here: "L/a", there: "a"},
		{name: "the prefix once more inside", topic: Topic{Pattern: "+/x", Local: "a/", Remote: "b/"}, here: "a/a/x", there: "b/a/x"},
		{name: "the topic above a tree", topic: Topic{Pattern: "#", Local: "L/", Remote: "R/S/"}, here: "L", there: "R/S"},
		{name: "only a name here", topic: Topic{Local: "local"}, wrong: true},
		{name: "only a name there", topic: Topic{Remote: "remote"}, wrong: true},
		{name: "nothing", wrong: true},
		{name: "a wildcard in a prefix", topic: Topic{Pattern: "a", Local: "+/"}, wrong: true},
		{name: "a shared subscription here", topic: Topic{Pattern: "$share/g/a"}, wrong: true},
		{name: "one both ways", topic: Topic{Pattern: "$share/g/a", Direction: Both}, wrong: true},
		{name: "one in the prefix here", topic: Topic{Pattern: "a", Local: "$share/g/", Direction: In}, wrong: true},
		{name: "one in another", topic: Topic{Pattern: "$share/g/a", Remote: "$share/h/", Direction: In}, wrong: true},
		{name: "a group that is a wildcard", topic: Topic{Pattern: "$share/+/a", Direction: In}, wrong: true},
		{name: "no filter", topic: Topic{Pattern: "a/#/b"}, wrong: true},
		{name: "no such QoS", topic: Topic{Pattern: "a", QoS: 3}, wrong: true},
		{name: "no such direction", topic: Topic{Pattern: "a", Direction: 7}, wrong: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if !tt.wrong {
				tt.topic.Direction = Both
			}
			out, in, err := mappings([]Topic{tt.topic})
			if tt.wrong || err != nil {
				if !tt.wrong || err == nil {
					t.Errorf("err is %v", err)
				}
				return
			}
			if _, got := find(out, tt.here); got != tt.there {
				t.Errorf("%s is %q there, want %q", tt.here, got, tt.there)
			}
			if _, got := find(in, tt.there); got != tt.here {
				t.Errorf("%s is %q here, want %q", tt.there, got, tt.here)
			}
			if p, _ := find(out, "other"); p != nil {
				t.Errorf("another topic takes %+v", p)
			}
		})
	}
}

func TestResponseTopicGetsItsPrefixOnce(t *testing.T) {
	t.Parallel()
	out, in, err := mappings([]Topic{{Pattern: "#", Remote: "north/", Direction: Both}})
	if err != nil {
		t.Fatal(err)
	}
	for _, requested := range []string{"reply/1", "north/reply/1"} {
		if remote, local := mapResponseTopic(in, requested), mapResponseTopic(out, requested); remote != "north/reply/1" || local != "reply/1" {
			t.Errorf("%q became %q at the remote broker, and %q here", requested, remote, local)
		}
	}
}

func TestMapResponseTopic(t *testing.T) {
	t.Parallel()
	out, _, err := mappings([]Topic{
		{Pattern: "reply/x/#", Remote: "elsewhere/"},
		{Pattern: "reply/#", Remote: "site/"},
		{Pattern: "#", Local: "a/", Remote: "b/"},
		{Local: "one", Remote: "uno"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for requested, want := range map[string]string{
		"site/reply/1": "reply/1", "b/1": "a/1", "b": "a", "uno": "one", "elsewhere/reply/x/1": "reply/x/1",
		"": "", "reply/1": "reply/1", "site/other": "site/other", "unos": "unos",
		"site/reply/x/1": "site/reply/x/1", // the first entry would take the answer elsewhere
	} {
		if got := mapResponseTopic(out, requested); got != want {
			t.Errorf("%q became %q, want %q", requested, got, want)
		}
	}
}
