package rest

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// host is what stays when a broker ends: a store and an audit log.
type host struct {
	t     *testing.T
	disk  kv.KV
	audit string
	log   logBuffer

	server   *mqtttest.Server
	api      *Handler
	refusing atomic.Bool // the store takes nothing
}

func newHost(t *testing.T) *host {
	m := &host{t: t, disk: memory.New(), audit: filepath.Join(t.TempDir(), "audit.log")}
	m.start()
	return m
}

// lastingDisk outlives its store.
type lastingDisk struct{ kv.KV }

func (lastingDisk) Close() error { return nil }

// moodyStore refuses notes while it is told to.
type moodyStore struct {
	*storage.Store
	refusing *atomic.Bool
}

func (s moodyStore) Begin() mqtt.StoreTx {
	tx := s.Store.Begin()
	if s.refusing.Load() {
		return struct{ mqtt.StoreTx }{tx}
	}
	return tx
}

func (m *host) start() {
	m.t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return lastingDisk{m.disk}, nil }, storage.Options{})
	if err != nil {
		m.t.Fatal(err)
	}
	file, err := os.OpenFile(m.audit, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { file.Close() })
	m.server = mqtttest.NewBareServer(m.t, &mqtt.Options{SysTopicResendInterval: -1, Store: moodyStore{store, &m.refusing}}, &mqtt.HookFuncs{
		OnConnect: func(cl *mqtt.Client) packets.Code {
			if cl.Username() == "wrong" {
				return packets.ErrBadUsernameOrPassword
			}
			return packets.CodeSuccess
		},
	})
	m.api, err = New(Options{
		Server: m.server.Server, Logger: slog.New(slog.NewTextHandler(&m.log, nil)), Users: map[string]string{"admin": "admin"},
		Audit: slog.New(slog.NewJSONHandler(file, nil)), AuditFile: m.audit,
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(m.api.Close)
	synctest.Wait()
}

// restart begins anew a second later. After a kill nothing more reaches the store.
func (m *host) restart(kill bool) {
	m.t.Helper()
	synctest.Wait()
	m.refusing.Store(kill)
	m.api.Close()
	m.server.Close()
	m.refusing.Store(false)
	<-time.After(time.Second)
	m.start()
}

func (m *host) visit(clientID string) {
	mqtttest.Dial(m.t, m.server, mqtttest.Connect(clientID)).Disconnect(packets.CodeSuccess)
	<-time.After(time.Millisecond)
}

func (m *host) refuse(clientID string) {
	mqtttest.DialRefused(m.t, m.server, mqtttest.Login(clientID, "wrong", "x"))
	<-time.After(time.Millisecond)
}

// visitors are the answer of /connections/clients in short.
func (m *host) visitors(query string) string {
	m.t.Helper()
	var all []string
	for _, c := range askJSON[clientSummaryList](m.t, m.api, "/api/v1/connections/clients"+query).Clients {
		for _, r := range c.Reasons {
			all = append(all, strings.TrimSpace(fmt.Sprintf("%s %d %s", c.ClientID, r.Count, r.Reason)))
		}
	}
	return strings.Join(all, "; ")
}

func (m *host) notes(prefix string) (n int) {
	m.t.Helper()
	if err := m.server.Notebook("history").Range(prefix, prefix+"\xff", func(string, []byte) bool { n++; return true }); err != nil {
		m.t.Fatal(err)
	}
	return n
}

func TestRecordedDataSurvives(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		kill    bool
		minutes int
		end     string
	}{
		"a restart": {false, 3, "the broker was shut down or restarted"},
		"a kill":    {true, 2, "the broker exited without a clean shutdown, or another node took over"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newHost(t)
				stays := mqtttest.Dial(t, m.server, mqtttest.Connect("stays"))
				for range 120 {
					stays.Publish("t", "x", 1, false)
				}
				m.visit("door")
				m.refuse("door")
				m.refuse("door")
				ask(t, m.api, http.MethodDelete, "/api/v1/retained/message?topic=early", nil)
				<-time.After(130 * time.Second)
				ask(t, m.api, http.MethodDelete, "/api/v1/retained/message?topic=late", nil)
				m.restart(tt.kill)
				for range 2 { // and nothing doubles the next time
					minutes := askJSON[seriesView](t, m.api, "/api/v1/stats/series?resolution=1m").Points
					if len(minutes) != tt.minutes || minutes[0].MessagesReceived != 2 || minutes[0].ClientsConnected != 1 || minutes[0].Seconds != 60 {
						t.Errorf("minutes: %+v", minutes)
					}
					if hours := askJSON[seriesView](t, m.api, "/api/v1/stats/series?resolution=1h").Points; len(hours) != 1 || hours[0].Seconds < 120 {
						t.Errorf("hours: %+v", hours)
					}
					if got, want := m.visitors(""), "stays 1 "+tt.end+"; door 2 bad user name or password; door 1"; got != want {
						t.Errorf("got %s\nwant %s", got, want)
					}
					if ends := askJSON[connectionList](t, m.api, "/api/v1/connections/ended").Connections; len(ends) != 4 || ends[0].At.Sub(*ends[0].ConnectedAt) < 2*time.Minute {
						t.Errorf("ends: %+v", ends)
					}
					changes := askJSON[changeList](t, m.api, "/api/v1/changes").Changes
					if len(changes) != 2 || fmt.Sprint(changes[0].Details, changes[1].Details) != "map[topic:late] map[topic:early]" || changes[0].Status != 404 {
						t.Errorf("changes: %+v", changes)
					}
					m.restart(false)
				}
			})
		})
	}
}

// A flood of refused clients, also under a real client's name, or of those that come once, pushes
// out nothing of a regular client; and the store has no more than memory.
func TestFloodsEvictNoRegularClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newHost(t)
		m.visit("boiler")
		m.visit("boiler")
		m.refuse("boiler")
		m.visit("once")
		flood := func(round int, refused bool) {
			for i := range 1200 {
				<-time.After(time.Millisecond)
				m.api.recorder.AddConnection(&recorder.Connection{At: time.Now(), ClientID: fmt.Sprint(round, "-", i), Refused: refused, Ended: true}, nil)
			}
			<-time.After(time.Minute)
		}
		flood(0, true)
		if got := m.visitors("?client_id=once"); got != "once 1" {
			t.Errorf("after strangers: %q", got)
		}
		flood(1, false)
		for range 20 {
			m.refuse("boiler")
		}
		flood(2, true)
		m.restart(true)
		for query, want := range map[string]string{
			"?client_id=boiler":               "boiler 21 bad user name or password; boiler 2",
			"?search=BOIL&refused=false":      "boiler 2",
			"?search=bad+user":                "boiler 21 bad user name or password",
			"?search=wrong&refused=false":     "",
			"?client_id=once":                 "",
			"?refused=true&limit=2&search=2-": "2-1199 1; 2-1198 1",
		} {
			if got := m.visitors(query); got != want {
				t.Errorf("%s: %q, want %q", query, got, want)
			}
		}
		if ends := askJSON[connectionList](t, m.api, "/api/v1/connections/ended?client_id=boiler").Connections; len(ends) != 3 || !ends[0].Refused {
			t.Errorf("ends: %+v", ends)
		}
		if clients, refused := m.notes("client/"), m.notes("refused/"); clients != 2001 || refused != recorder.RecentLimit {
			t.Errorf("the store has %d clients and %d refusals", clients, refused)
		}
	})
}

// What is kept of a refused login has no secret, and is short.
func TestFailedLoginsAreRedacted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const secret = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
		m := newHost(t)
		for name, want := range map[string]string{tokenPrefix + "0a1b_" + secret: "key 0a1b", secret: "(a secret)", "linnet_ops": "linnet_ops"} {
			r := httptest.NewRequestWithContext(t.Context(), strings.Repeat("X", 8000), "/api/v1/stats", nil)
			r.SetBasicAuth(name, "")
			m.api.ServeHTTP(httptest.NewRecorder(), r)
			if got := m.api.recorder.FailedLogins(1)[0]; got.Name != want || len(got.Method) > 100 {
				t.Errorf("name %q, want %q; a method of %d bytes", got.Name, want, len(got.Method))
			}
		}
		if text, err := os.ReadFile(m.audit); err != nil || len(text) > 2000 || strings.Contains(string(text), secret) {
			t.Errorf("audit log: %.2000s, %v", text, err)
		}
	})
}

// A login from another machine ends when its password is for this machine only.
func TestSealedLoginEndsWhenLocal(t *testing.T) {
	t.Parallel()
	users := map[string]string{"ops": "password"}
	before, after := &Handler{credentials: newCredentials(&Options{Users: users})}, &Handler{credentials: newCredentials(&Options{LocalUsers: users})}
	sealed := (&Login{who: before.credentials.all("ops", "")[0]}).Seal("token")
	if before.Unseal("token", sealed) == nil {
		t.Error("it ends though nothing has changed")
	}
	if after.Unseal("token", sealed) != nil {
		t.Error("it goes on")
	}
}

// What a store did not take comes when it does again, and the log says so once.
func TestRecorderWaitsForStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newHost(t)
		m.refusing.Store(true)
		for _, id := range []string{"a", "b", "c"} {
			m.visit(id)
			<-time.After(time.Minute)
		}
		if n := strings.Count(m.log.String(), "keeping them in memory"); n != 1 || m.notes("") != 0 {
			t.Errorf("%d notes, and the log: %s", m.notes(""), &m.log)
		}
		m.refusing.Store(false)
		<-time.After(recorder.SaveInterval)
		m.restart(true)
		if got := m.visitors(""); got != "c 1; b 1; a 1" || m.notes("minute/") != 3 {
			t.Errorf("%s, and %d minutes", got, m.notes("minute/"))
		}
	})
}

// Messages that programs publish by the API push out no change, and a cut line of the audit log
// does no harm.
func TestChangesOfAuditLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newHost(t)
		line := func(second int, fields string) string {
			return fmt.Sprintf(`{"time":"1999-12-31T10:00:00.%06dZ","level":"INFO","msg":%q,"who":"ann","status":204,"took":7,%s}`+"\n", second, recorder.ChangeMessage, fields)
		}
		text := `o":"cut"}` + "\n" + line(1, `"operation":"setLogLevel","path":"/api/v1/log-level","level":"debug"`) +
			line(2, `"operation":"addBan","path":"/api/v1/bans","client_id":"Noisy","username":"","until":"0001-01-01T00:00:00Z"`) +
			`{"time":"1999-12-31T10:00:01Z","level":"INFO","msg":"login","who":"ann"}` + "\n"
		for i := range recorder.RecentLimit + 1 {
			text += line(3+i, `"operation":"publish","path":"/api/v1/publish"`)
		}
		if err := os.WriteFile(m.audit, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		m.restart(false)
		for query, want := range map[string]string{
			"?published=false":                   "addBan map[client_id:Noisy];setLogLevel map[level:debug];",
			"?search=noisy":                      "addBan map[client_id:Noisy];",
			"?since=1999-12-31T10:00:00.001002Z": "publish map[];",
			"?published=true&limit=1&search=ANN": "publish map[];",
			"?published=true&search=log-level":   "",
		} {
			got := ""
			for _, c := range askJSON[changeList](t, m.api, "/api/v1/changes"+query).Changes {
				got += fmt.Sprint(c.Operation, " ", c.Details, ";")
			}
			if got != want {
				t.Errorf("%s: %s, want %s", query, got, want)
			}
		}
	})
}
