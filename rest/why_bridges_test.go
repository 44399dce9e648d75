package rest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestWhyReportsLoops(t *testing.T) {
	t.Parallel()
	looped := []apitypes.LoopedTopic{{Topic: "ring", Count: 2, Last: time.Now()}, {Topic: "mesh", Last: time.Now(), HopLimit: true}, {Topic: "old"}}
	a := newTestAPIWith(t, mqtttest.NewServer(t), func(o *Options) {
		o.Bridges = &memoryBridges{list: []apitypes.Bridge{{Name: "cloud", Looped: looped}}}
	})
	for topic, phrase := range map[string]string{"ring": "as a loop", "mesh": "hops", "old": "", "other": ""} {
		text := fmt.Sprint(want[apitypes.Why](a, 200, "GET", "/api/v1/why?topic="+topic, "").Findings)
		if !strings.Contains(text, phrase) || strings.Contains(text, `bridge "cloud"`) != (phrase != "") {
			t.Errorf("%s: the findings are %s", topic, text)
		}
	}
}

type loopingRule struct{ oneRule }

func (loopingRule) List() []apitypes.Rule {
	return []apitypes.Rule{{Name: "hot", Looped: []apitypes.LoopedTopic{{Topic: "ring", Count: 1, Last: time.Now()}}}}
}

func TestWhyReportsLoopsOfRules(t *testing.T) {
	t.Parallel()
	a := newTestAPIWith(t, mqtttest.NewServer(t), func(o *Options) { o.Rules = loopingRule{} })
	for topic, reported := range map[string]bool{"ring": true, "other": false} {
		text := fmt.Sprint(want[apitypes.Why](a, 200, "GET", "/api/v1/why?topic="+topic, "").Findings)
		if strings.Contains(text, `rule "hot" skipped`) != reported {
			t.Errorf("%s: the findings are %s", topic, text)
		}
	}
}
