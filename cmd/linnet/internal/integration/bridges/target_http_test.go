package bridges

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

// pageConfig returns the configuration of a page that has an entry with a name, with files of its own
// and with every address leading to one.
func pageConfig(t *testing.T, page, name, address string, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for file, text := range files {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, block := range yamlBlocks.FindAllStringSubmatch(readPage(t, page), -1) {
		if strings.Contains(block[1], "name: "+name+"\n") {
			text := regexp.MustCompile(`https?://[^/\s]+`).ReplaceAllLiteralString(block[1], address)
			return strings.ReplaceAll(text, "/etc/linnet", dir)
		}
	}
	t.Fatalf("%s has no %s", page, name)
	return ""
}

// forward has the only bridge of a configuration forward messages, each a topic, a bar and a payload.
func forward(t *testing.T, text string, messages ...string) bridge.Status {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	srv := mqtt.New(&mqtt.Options{Logger: log})
	defer srv.Close()
	set := New(srv, new(payload.Decoder), log)
	err := applied(set.Prepare(configOf(t, text)))
	if err == nil {
		err = srv.Serve()
	}
	for i := 0; err == nil && i < len(messages); i++ {
		topic, body, _ := strings.Cut(messages[i], "|")
		pk := &packets.Publish{Topic: topic, QoS: 1}
		body, isCBOR := strings.CutPrefix(body, "cbor:")
		if pk.Payload = []byte(body); isCBOR {
			pk.Properties.ContentType = "application/cbor"
		}
		err = srv.PublishPacket(pk)
	}
	if err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); ; <-time.After(10 * time.Millisecond) {
		s := set.running()[0].hook.Status()
		isSettled := s.Waiting == 0 || (s.Degraded && s.Waiting == s.Deferred)
		if isSettled && s.Forwarded+s.Dropped["refused"]+int64(s.Deferred) == int64(len(messages)) {
			keepReason := func(r *bridge.Refused) bool {
				s.LastError = r.Reason // a rate limit may have been reported since
				return true
			}
			if err := set.running()[0].hook.Refused(0, keepReason); err != nil {
				t.Fatal(err)
			}
			set.running()[0].hook.Deferred(0, keepReason)
			return s
		}
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("%+v", s)
		}
	}
}

// standIn answers as a service does by its documentation.
type standIn struct {
	mu      sync.Mutex
	got     []string
	limited time.Time // when it answered that there are too many requests
	early   int       // requests within a second after that
}

// isLimited is true for the first request.
func (s *standIn) isLimited() bool {
	first := s.limited.IsZero()
	if first {
		s.limited = time.Now()
	} else if time.Since(s.limited) < time.Second {
		s.early++
	}
	return first
}

// keep keeps what replaces itself when it comes again.
func (s *standIn) keep(text string) {
	if !slices.Contains(s.got, text) {
		s.got = append(s.got, text)
	}
}

// influxDB writes the points that it can and tells of the others: "Write data with the InfluxDB
// API" of version 1, and the answers of POST /write in version 2.
func (s *standIn) influxDB(w http.ResponseWriter, r *http.Request, body string) {
	switch {
	case r.RequestURI != "/write?db=sensors" || r.Header.Get("Authorization") != "Token secret":
		w.WriteHeader(http.StatusUnauthorized)
		return
	case s.isLimited():
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	for line := range strings.Lines(body) {
		if !strings.Contains(line, `temp="`) {
			s.keep(regexp.MustCompile(` \d{19}\n$`).ReplaceAllString(line, " TIME"))
		}
	}
	if strings.Contains(body, `temp="`) {
		http.Error(w, `{"error":"partial write: field type conflict dropped=1"}`, http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// loki takes times only as texts, and keeps the valid entries of a request that it refuses: "Loki
// HTTP API" and "Request validation and rate-limit errors".
func (s *standIn) loki(w http.ResponseWriter, r *http.Request, body string) {
	var push struct {
		Streams []struct {
			Stream map[string]string
			Values [][2]string
		}
	}
	if r.RequestURI != "/loki/api/v1/push" || r.Header.Get("X-Scope-OrgID") != "plant" || r.Header.Get("Content-Type") != "application/json" || json.Unmarshal([]byte(body), &push) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if s.limited.IsZero() {
		s.limited = time.Now()
		http.Error(w, "Ingestion rate limit exceeded", http.StatusTooManyRequests)
		return
	}
	valid := true
	for _, stream := range push.Streams {
		for _, entry := range stream.Values {
			if ns, _ := strconv.ParseInt(entry[0], 10, 64); len(entry[1]) > 256<<10 || time.Since(time.Unix(0, ns)).Abs() > 10*time.Minute {
				valid = false
			} else {
				s.keep(fmt.Sprint(stream.Stream, " ", entry[1]))
			}
		}
	}
	if !valid {
		http.Error(w, "Max entry size exceeded", http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// elasticsearch answers 200 with a result for each document: "Bulk API".
func (s *standIn) elasticsearch(w http.ResponseWriter, r *http.Request, body string) {
	if r.RequestURI != "/_bulk" || r.Header.Get("Authorization") != "ApiKey secret" || r.Header.Get("Content-Type") != "application/x-ndjson" || !strings.HasSuffix(body, "\n") {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	var items []string
	for pair := range slices.Chunk(slices.Collect(strings.Lines(body)), 2) {
		var document struct {
			Topic   string
			Payload struct{ Temp float64 }
		}
		switch {
		case !strings.HasPrefix(pair[0], `{"index": {"_index": "mqtt-2`) || json.Unmarshal([]byte(pair[1]), &document) != nil:
			items = append(items, `{"index":{"status":400,"error":{"type":"document_parsing_exception","reason":"failed to parse field"}}}`)
		case s.limited.IsZero():
			s.limited = time.Now()
			items = append(items, `{"index":{"status":429,"error":{"type":"es_rejected_execution_exception","reason":"rejected execution"}}}`)
		default:
			s.got = append(s.got, fmt.Sprint(document))
			items = append(items, `{"index":{"status":201}}`)
		}
	}
	slices.Sort(s.got)
	fmt.Fprintf(w, `{"errors":true,"items":[%s]}`, strings.Join(items, ","))
}

// telegram has the time to wait in its answer: sendMessage and ResponseParameters of the Bot API.
func (s *standIn) telegram(w http.ResponseWriter, r *http.Request, body string) {
	var m struct {
		ChatID int64 `json:"chat_id"`
		Text   string
	}
	switch {
	case r.RequestURI != "/bot1:secret/sendMessage" || json.Unmarshal([]byte(body), &m) != nil || m.ChatID == 0:
		http.Error(w, `{"ok":false,"error_code":400,"description":"Bad Request: chat not found"}`, http.StatusBadRequest)
	case s.isLimited():
		http.Error(w, `{"ok":false,"error_code":429,"description":"Too Many Requests: retry after 1","parameters":{"retry_after":1}}`, http.StatusTooManyRequests)
	case len(m.Text) > 4096:
		http.Error(w, `{"ok":false,"error_code":400,"description":"Bad Request: message is too long"}`, http.StatusBadRequest)
	default:
		s.got = append(s.got, m.Text)
		io.WriteString(w, `{"ok":true,"result":{"message_id":1}}`)
	}
}

// slack answers in words: "Sending messages using incoming webhooks", and "Rate limits".
func (s *standIn) slack(w http.ResponseWriter, r *http.Request, body string) {
	var m struct {
		Text   string
		Blocks []struct{ Text struct{ Type, Text string } }
	}
	switch {
	case r.RequestURI != "/services/T/B/secret" || json.Unmarshal([]byte(body), &m) != nil || len(m.Blocks) != 1:
		http.Error(w, "invalid_payload", http.StatusBadRequest)
	case s.isLimited():
		w.Header().Set("Retry-After", "1")
		http.Error(w, "rate_limited", http.StatusTooManyRequests)
	case len(m.Blocks[0].Text.Text) > 3000:
		http.Error(w, "invalid_blocks", http.StatusBadRequest)
	default:
		s.got = append(s.got, fmt.Sprint(m))
		io.WriteString(w, "ok")
	}
}

// inventory gives tokens (RFC 6749, section 4.4), and wants one.
func (s *standIn) inventory(w http.ResponseWriter, r *http.Request, body string) {
	switch user, password, _ := r.BasicAuth(); {
	case r.RequestURI == "/token" && user+":"+password == "linnet:secret" && body == "grant_type=client_credentials&scope=devices.write":
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"access_token":"t","token_type":"Bearer","expires_in":300}`)
	case r.Header.Get("Authorization") != "Bearer t" || r.Header.Get("X-Reported-At") == "":
		w.WriteHeader(http.StatusUnauthorized)
	default:
		s.got = append(s.got, r.Method+" "+r.RequestURI+" "+body)
	}
}

// readings have one among them whose temperature is no number.
var readings = []string{
	`sensors/hall/climate|{"temp": 21.5, "fan": {"on": true}}`,
	`sensors/attic/climate|{"temp": "warm"}`,
	"sensors/a b,c=d/climate|{\n\"temp\": 7, \"note\": \"x\\\" y=1\\n\\\\\"}",
	"sensors/cellar/climate|cbor:\xa1\x64temp\x09",
}

// TestHTTPPage runs the manual's HTTP bridges, each with a message that is refused.
func TestHTTPPage(t *testing.T) {
	t.Parallel()
	alarms := []string{`alarms/a|<!channel> "hot"`, "alarms/b|" + strings.Repeat("x", 5000), "alarms/binary|\xff", "alarms/c|cold"}
	cut := func(n int) string { return "alarms/b: " + strings.Repeat("x", n-1) + "…" }
	recipes := []struct {
		name     string
		serve    func(*standIn, http.ResponseWriter, *http.Request, string)
		messages []string
		want     []string
		refusal  string
	}{
		{"influxdb", (*standIn).influxDB, readings, []string{
			"climate,room=hall fan_on=true,temp=21.5 TIME", `climate,room=a\ b\,c\=d note="x\" y=1\\n\\",temp=7 TIME`, "climate,room=cellar temp=9 TIME",
		}, "field type conflict"},
		{"loki", (*standIn).loki, []string{"logs/a|\"up\"\n", "logs/b|" + strings.Repeat("x", 300<<10), `logs/"c|{"a":1}`}, []string{
			"map[device:a job:mqtt] \"up\"\n", `map[device:"c job:mqtt] {"a":1}`,
		}, "Max entry size"},
		{"elasticsearch", (*standIn).elasticsearch, readings, []string{
			"{sensors/a b,c=d/climate {7}}", "{sensors/cellar/climate {9}}", "{sensors/hall/climate {21.5}}",
		}, "failed to parse field"},
		{"telegram", (*standIn).telegram, alarms, []string{`alarms/a: <!channel> "hot"`, cut(3800), "alarms/c: cold"}, "not valid UTF-8"},
		{"slack", (*standIn).slack, alarms, []string{
			`{Alarm [{{plain_text alarms/a: <!channel> "hot"}}]}`, "{Alarm [{{plain_text " + cut(2700) + "}}]}", "{Alarm [{{plain_text alarms/c: cold}}]}",
		}, "not valid UTF-8"},
		{"inventory", (*standIn).inventory, []string{`devices/a?b/state|{"on":true}`, "devices/c/state|cbor:\xa1\x62on\xf4", "devices/d/state|cbor:\xa1"}, []string{
			`PUT /devices/a%3Fb/state {"on": true}`, `PUT /devices/c/state {"on": false}`,
		}, "decode payload"},
	}
	if blocks := yamlBlocks.FindAllString(readTarget(t, "HTTP bridge"), -1); len(blocks) != len(recipes) {
		t.Errorf("the page has %d configurations, want %d", len(blocks), len(recipes))
	}
	for _, tt := range recipes {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := new(standIn)
			web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				s.mu.Lock()
				defer s.mu.Unlock()
				tt.serve(s, w, r, string(body))
			}))
			if web.TLS = (&tls.Config{Certificates: []tls.Certificate{testcert.Local().TLS()}}); tt.name == "elasticsearch" {
				web.StartTLS()
			} else {
				web.Start()
			}
			defer web.Config.Close() // Server.Close would break requests of other tests, by http.DefaultTransport
			status := forward(t, pageConfig(t, targetsPage, tt.name, web.URL, map[string]string{
				"influxdb-login": "Authorization: Token secret", "elasticsearch-login": "Authorization: ApiKey secret", "elasticsearch-ca.pem": testcert.Local().PEM(),
				"telegram-url": web.URL + "/bot1:secret/sendMessage", "slack-url": web.URL + "/services/T/B/secret", "inventory-secret": "secret",
			}), tt.messages...)
			s.mu.Lock()
			defer s.mu.Unlock()
			if !slices.Equal(s.got, tt.want) || s.early > 0 {
				t.Errorf("%d requests came too early\nhave %q\nwant %q", s.early, s.got, tt.want)
			}
			if status.Dropped["refused"]+int64(status.Deferred) != 1 || !strings.Contains(status.LastError, tt.refusal) {
				t.Errorf("%+v", status)
			}
		})
	}
}
