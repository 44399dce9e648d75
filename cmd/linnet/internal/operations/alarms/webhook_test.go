package alarms

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// webhookList returns a list whose webhook gets the status that respond returns.
func webhookList(t *testing.T, template string, respond func(body string) int) *List {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if isJSON := r.Header.Get("Content-Type") == "application/json"; (template != "" && len(body) > 4096) || isJSON != json.Valid(body) {
			t.Errorf("%d bytes, JSON %t: %s", len(body), isJSON, body)
		}
		w.WriteHeader(respond(string(body)))
	}))
	t.Cleanup(s.Close)
	cfg, err := config.Parse("f", fmt.Appendf(nil, "alarms:\n webhook:\n  url: %s\n  body: %s", s.URL, cmp.Or(template, `""`)))
	if err != nil {
		t.Fatal(err)
	}
	channels, err := Channels(cfg, "box")
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{Log: slog.New(slog.DiscardHandler), Channels: channels})
}

// Every acceptable alarm arrives once, and an urgent one first. The others keep waiting.
func TestAlarmsReachAStrictReceiver(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		var mu sync.Mutex
		var accepted []string
		limit := 1200 + r.IntN(4000)
		l := webhookList(t, "", func(body string) int {
			mu.Lock()
			defer mu.Unlock()
			switch {
			case r.IntN(5) == 0:
				return http.StatusServiceUnavailable
			case len(body) > limit, strings.Contains(body, "forbidden"):
				return http.StatusBadRequest
			}
			accepted = append(accepted, body)
			return http.StatusOK
		})
		o := l.Outboxes["webhook"]
		for i := range 40 {
			o.Waiting = append(o.Waiting, entry{Name: fmt.Sprint("a", i), Critical: i == 20, Text: strings.Repeat("x", r.IntN(300))})
			if r.IntN(20) == 0 {
				o.Waiting = append(o.Waiting, entry{Name: fmt.Sprint("forbidden", i)})
			}
		}
		forbidden := len(o.Waiting) - 40
		for range 100 {
			o.Rested = time.Time{} // time passes
			l.send(t.Context(), l.channels[0])
		}
		for i := range 40 {
			if n := strings.Count(strings.Join(accepted, ""), fmt.Sprintf(`"a%d"`, i)); n != 1 {
				t.Fatalf("seed %d: alarm %d arrived %d times", seed, i, n)
			}
		}
		if len(o.Waiting) != forbidden || !strings.Contains(accepted[0], `"a20"`) {
			t.Errorf("seed %d: %d are queued, and the first request is %s", seed, len(o.Waiting), accepted[0])
		}
	}
}

func TestTemplatesOfTheManual(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../../../../docs/guides/monitoring.md")
	templates := regexp.MustCompile(`^(\{.*)?\$\{text}.*$`)
	if err != nil {
		t.Fatal(err)
	}
	found := slices.DeleteFunc(strings.Split(string(manual), "`"), func(code string) bool { return !templates.MatchString(code) })
	if len(found) != 4 {
		t.Fatalf("found %q", found)
	}
	for _, template := range found {
		l := webhookList(t, "'"+template+"'", func(body string) int {
			var discord struct{ Content string }
			if json.Unmarshal([]byte(body), &discord); len(discord.Content) > 2000 || !strings.Contains(body, "water") || strings.Contains(body, "@all") {
				return http.StatusBadRequest
			}
			return http.StatusNoContent
		})
		if err := l.channels[0].Send(t.Context(), []apitypes.Alarm{{Text: strings.Repeat(`water "@all" \ é<`, 900)}}); err != nil {
			t.Errorf("%s: %v", template, err)
		}
	}
	for _, invalid := range []string{`{"a": ${text}}`, `${text} ${nothing}`, `fixed`} {
		if _, err := config.Parse("f", fmt.Appendf(nil, "alarms: {webhook: {body: '%s'}}", invalid)); err == nil {
			t.Errorf("%s is accepted", invalid)
		}
	}
}

func TestSuccessfulTestRetriesRefusedAlarms(t *testing.T) {
	t.Parallel()
	var status atomic.Int32
	l := webhookList(t, "", func(string) int { return int(status.Load()) })
	l.Outboxes["webhook"].Waiting = []entry{{Name: "a"}}
	for _, code := range []int32{http.StatusBadRequest, http.StatusOK} {
		status.Store(code)
		result, err := l.testChannels(t.Context(), nil)
		l.send(t.Context(), l.channels[0])
		if ok := code == http.StatusOK; err != nil || (result.Body.Channels[0].Error == "") != ok || (l.channelAlarms() == nil) != ok {
			t.Errorf("status %d: %v, %v, alarms %v", code, result, err, l.channelAlarms())
		}
	}
}

func TestPastedTemplates(t *testing.T) {
	t.Parallel()
	const object = `{"a": "${broker}"}`
	for _, tt := range []struct {
		template, want string
		warnings       int
	}{
		{"'" + object + "'", `'{"a": """}'`, 1},
		{"[" + object + "]", `[{"a": "\""}]`, 0},
		{"// x\n" + object, "// x\n" + `{"a": """}`, 1},
		{"[${broker}]", `["]`, 0},
		{"'${broker}'", `'"'`, 0},
	} {
		w := webhook{broker: `"`, config: &config.AlarmWebhook{Body: tt.template}}
		if body := w.render([]apitypes.Alarm{{}}); string(body) != tt.want || len(w.config.Warnings()) != tt.warnings {
			t.Errorf("%q: have %s, with the warnings %q", tt.template, body, w.config.Warnings())
		}
	}
}

func TestRefusalHasTheExplanationButNoSecret(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "invalid_payload\nat "+r.URL.Path, http.StatusBadRequest)
	}))
	defer s.Close()
	w, err := newWebhook(&config.AlarmWebhook{URL: s.URL + "/" + strings.Repeat("secret", 4)}, "box")
	if err == nil {
		err = w.send(t.Context(), []apitypes.Alarm{{}})
	}
	if err == nil || !strings.Contains(err.Error(), "400 Bad Request: «invalid_payload at /***»") {
		t.Errorf("have %v", err)
	}
}
