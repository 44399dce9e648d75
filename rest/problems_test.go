package rest

import (
	"runtime"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// However large and wrong a request is, the answer is short and says what was wrong.
func TestErrorsAreShort(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	long := strings.Repeat("x", 500_000)
	messages := func(n int, message string) string {
		return `{"messages":[` + strings.Repeat(message+",", n-1) + message + `]}`
	}
	for _, tt := range []struct {
		name, path, body string
		status           int
		says             string
	}{
		{"many messages", "/publish/bulk", messages(5000, `{"topic":"a"}`), 422, "1000"},
		{"very many messages", "/publish/bulk", messages(300_000, `{"topic":"a"}`), 400, "more than 200000 values"},
		{"many mistakes", "/publish/bulk", messages(900, `{"topic":"a","qos":7}`), 422, "at least 80 more"},
		{"a long text for a number", "/publish", `{"topic":"a","qos":"` + long + `"}`, 422, "body.qos"},
		{"long list instead of a string", "/publish", `{"topic":[` + strings.Repeat("0,", 1000) + `0]}`, 422, "expected string"},
		{"large object instead of a string", "/publish", `{"topic":{"` + long + `":0}}`, 422, "expected string"},
		{"list instead of a string", "/publish", `{"topic":[0,0]}`, 422, "a list of length 2"},
		{"object instead of a string", "/publish", `{"topic":{"a":0}}`, 422, "an object of size 1"},
		{"a long name of a field", "/publish", `{"topic":"a","` + long + `":0}`, 422, "unexpected property"},
		{"a long topic with a wildcard", "/publish", `{"topic":"#` + long[:60_000] + `"}`, 422, "wildcard"},
		{"no JSON", "/publish", long, 400, "invalid character"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			status, text := a.text("POST", "/api/v1"+tt.path, tt.body)
			if status != tt.status || !strings.Contains(text, tt.says) || len(text) > 20_000 {
				t.Errorf("%d with %d bytes: %.1000s", status, len(text), text)
			}
		})
	}
}

func TestErrorsDoNotEchoBody(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	for _, body := range []string{`{"payload":"s3cret"}`, `{"topic":"a","password":"s3cret"}`, `{"topic":"a","qos":"s3cret"}`, `{"payload":"s3cret"`, `["s3cret"]`} {
		if status, text := a.text("POST", "/api/v1/publish", body); status/100 != 4 || strings.Contains(text, "s3cret") {
			t.Errorf("%s: %d %s", body, status, text)
		}
	}
}

// Values are counted before they take memory.
func TestManyValuesTakeNoMemory(t *testing.T) { // not parallel: it measures what is allocated
	need.NoRace(t)
	a := newTestAPI(t)
	body := `{"messages":[` + strings.Repeat(`{"topic":"a"},`, 1_000_000) + `{}]}`
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	status, text := a.text("POST", "/api/v1/publish/bulk", body)
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; status != 400 || taken > 8*uint64(len(body)) {
		t.Errorf("%d %.100s: %d bytes take %d", status, text, len(body), taken)
	}
}

func TestTooManyValues(t *testing.T) {
	t.Parallel()
	many := strings.Repeat(",", maximumValues)
	for text, want := range map[string]bool{
		"": false, "0": false, many: true, `"` + many + `"`: false, `"` + many: false, `"\"` + many + `"`: false,
		`"\\"` + many: true, `"\\\"` + many + `"`: false, `"a":"` + many + `",0`: false, "[" + many[1:]: true, many[1:]: false,
	} {
		if tooManyValues([]byte(text)) != want {
			t.Errorf("%.12q and so on, %d bytes: not %t", text, len(text), want)
		}
	}
}
