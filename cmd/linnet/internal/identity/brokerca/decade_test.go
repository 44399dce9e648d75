package brokerca

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

const day, year = 24 * time.Hour, 365 * 24 * time.Hour

var firstDay = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// site is a broker that runs for a moment at a time, each on a fake clock of its own. So its clock can also go back.
type site struct {
	broker
	host     string
	now      time.Time // as the devices know it
	listener *tls.Config
}

func newSite(t *testing.T) *site {
	return &site{disk: bridgetest.NewDisk(), dataDir: t.TempDir(), host: "192.0.2.1", now: firstDay}
}

// runAt starts the broker with a clock, calls f, and shuts the broker down.
func (s *site) runAt(t *testing.T, clock time.Time, f func()) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(clock))
		s.t = t
		cfg, _ := s.open(strings.Replace(ownListener, "tls: {", "tls: {hosts: ["+s.host+"], ", 1))
		defer s.stop()
		live, err := certificates.NewWithTickets(nil, &cfg.Listeners[0], nil, s.service.Listeners, nil, s.service.Log)
		s.check(err)
		s.listener = live.Config()
		s.check(s.server.Serve())
		defer s.service.Run()()
		f()
	})
}

// alarms waits for a scan, and returns the messages by name.
func (s *site) alarms() map[string]string {
	s.service.monitor.rescan()
	<-time.After(2 * time.Second)
	synctest.Wait()
	all := map[string]string{}
	for _, a := range s.service.Alarms() {
		all[a.Name] = a.Text
	}
	return all
}

// admits reports whether a device can verify the broker and log in.
func (s *site) admits(d *device) bool {
	near, a := net.Pipe()
	b, far := net.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer synctest.Wait()
	defer near.Close()
	near.SetDeadline(time.Now().Add(time.Minute))
	wg.Go(func() { io.Copy(a, b); a.Close() }) // TLS needs buffers, because both sides write at once
	wg.Go(func() { io.Copy(b, a); b.Close() })
	wg.Go(func() {
		conn := tls.Server(far, s.listener)
		if err := conn.Handshake(); err != nil {
			s.service.HandshakeFailed("own", far.RemoteAddr(), err)
			far.Close()
			return
		}
		s.server.EstablishConnection("own", conn)
	})
	pair, err := pemfile.PairIn(d.Certificate, d.PrivateKey)
	s.check(err)
	conn := tls.Client(near, &tls.Config{
		ServerName: s.host, RootCAs: pemfile.Pool(pemfile.CertificatesIn([]byte(d.CACertificate))), Certificates: []tls.Certificate{pair},
		CurvePreferences: []tls.CurveID{tls.CurveP256}, Time: func() time.Time { return s.now },
	})
	connect, _ := mqtttest.Connect(d.Username).Append(nil, packets.V5)
	if conn.Handshake() != nil {
		return false
	}
	wg.Go(func() { conn.Write(connect) }) // the broker may have stopped reading
	var connack [4]byte
	_, err = io.ReadFull(conn, connack[:])
	synctest.Wait()
	return err == nil && connack[3] == 0
}

func (b *broker) issue(name string, days int) *device {
	b.t.Helper()
	d := new(device)
	request, _ := json.Marshal(apitypes.CertificateRequest{Username: name, Days: days})
	b.must("POST /certificates", string(request), &d.IssuedCertificate)
	return d
}

// refusedReasons returns the reasons by serial number.
func (b *broker) refusedReasons() map[string]string {
	all := map[string]string{}
	for cursor := ""; ; {
		var page apitypes.RefusedCertificateList
		b.must("GET /certificates/refused?limit=1&cursor="+url.QueryEscape(cursor), "", &page)
		for _, c := range page.Certificates {
			all[c.Serial] = c.Reason
		}
		if cursor = page.Next; cursor == "" {
			return all
		}
	}
}

// decade is the model of the promise in the package's documentation.
type decade struct {
	*site
	installed        map[string]*device // by name
	granted, earlier map[*device]bool   // false once it is revoked; earlier is in the backup
	backup           bridgetest.Disk
	lockedOut        map[string]bool // at the last attempt
}

func (h *decade) addUser(name string) {
	h.must("POST /user-database/import", `{"user":`+userJSON(name, false)+"}", nil)
}

func (h *decade) play(r *rand.Rand, event, name string) {
	d := h.installed[name]
	switch event {
	case "renew", "failed-renewal", "renew-with-wrong-clock":
		days := []int{0, 200, 365}[r.IntN(3)]
		if event == "renew-with-wrong-clock" {
			days = 0
		}
		h.addUser(name)
		d = h.issue(name, days)
		h.granted[d] = true
		if days == 0 && d.Expires.Before(firstDay.Add(15*year)) {
			h.t.Fatalf("a certificate without a lifetime expires on %v", d.Expires)
		}
		if event != "failed-renewal" {
			h.installed[name], h.lockedOut[name] = d, false
		}
	case "import":
		h.addUser(name)
	case "delete":
		h.call("DELETE /user-database/users/"+name, "", nil)
		for other := range h.granted {
			h.granted[other] = h.granted[other] && other.Username != name
		}
	case "revoke":
		h.call("DELETE /certificates?serial="+d.Serial, "", nil)
		h.granted[d] = false
	case "readmit": // from the broker alone
		h.addUser(name)
		isValid := h.now.Before(d.Expires)
		if status := h.call("POST /certificates/readmit", d.bySerial(), nil); (status == http.StatusOK) != isValid {
			h.t.Fatalf("readmit %s: %s", name, h.last.Body)
		}
		if isValid {
			h.granted[d] = true
		}
	}
}

func (h *decade) verify(name string) {
	d, quoted := h.installed[name], strconv.Quote(name)
	granted, isKnown := h.granted[d]
	isRevoked, works := isKnown && !granted, granted && h.now.Before(d.Expires)
	if h.lockedOut[name] && !works && !isRevoked && !strings.Contains(h.alarms()["devices_locked_out"], quoted) {
		h.t.Fatalf("%s is no longer named, although it is still locked out", name)
	}
	if h.admits(d) != works {
		h.t.Fatalf("%s: want admitted: %t", name, works)
	}
	h.lockedOut[name] = !works
	if reason := h.refusedReasons()[d.Serial]; (reason == "") != works || (isRevoked && reason == apitypes.RefusedUnknown) {
		h.t.Fatalf("%s has the reason %q; works: %t, revoked: %t", name, reason, works, isRevoked)
	}
	alarms := h.alarms()
	if !isRevoked && strings.Contains(alarms["devices_locked_out"], quoted) == works {
		h.t.Fatalf("%s works: %t, but the alarms are %q", name, works, alarms)
	}
	if endsSoon := granted && d.Expires.Sub(h.now) < 29*day; (endsSoon && alarms["device_certificates"] == "") || alarms["broker_ca"]+alarms["broker_ca_lost"] != "" {
		h.t.Fatalf("%s expires on %v, and the alarms are %q", name, d.Expires, alarms)
	}
	var page apitypes.DeviceCertificateList
	h.must("GET /certificates?username="+name, "", &page)
	for _, c := range page.Certificates {
		if works && c.LastUsed.IsZero() == (c.Serial == d.Serial) {
			h.t.Fatalf("%s uses %s, but the list has %+v", name, d.Serial, c)
		}
	}
}

func TestGoodDeviceGetsBackIn(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	events := strings.Fields("renew renew renew renew-with-wrong-clock failed-renewal failed-renewal import delete revoke " +
		"readmit readmit readmit readmit backup restore restore new-address wrong-clock wait wait")
	names := slices.Sorted(maps.Keys(tenantOf))
	for _, seed := range need.Seeds(t, 1, 1, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			wrongClock := func() time.Time { return time.Date(2001+r.IntN(44), 1, 1, 0, 0, 0, 0, time.UTC) }
			h := &decade{site: newSite(t), installed: map[string]*device{}, granted: map[*device]bool{}, lockedOut: map[string]bool{}}
			h.runAt(t, wrongClock(), func() {
				h.must("POST /tenants", `{"name":"acme"}`, nil)
				for _, name := range names {
					h.play(r, "renew-with-wrong-clock", name)
				}
			})
			h.backup, h.earlier = h.copyOf(h.disk), maps.Clone(h.granted)
			for _, i := range r.Perm(len(events)) {
				event, name := events[i], names[r.IntN(len(names))]
				h.now = h.now.Add(183 * day)
				t.Log(h.now.Format(time.DateOnly), event, name)
				switch event {
				case "backup":
					h.backup, h.earlier = h.copyOf(h.disk), maps.Clone(h.granted)
				case "restore":
					h.disk, h.granted, h.lockedOut = h.copyOf(h.backup), maps.Clone(h.earlier), map[string]bool{}
				case "new-address":
					h.host = "198.51.100.7"
				case "wrong-clock", "renew-with-wrong-clock":
					h.runAt(t, wrongClock(), func() { h.play(r, event, name); h.alarms() })
					event = ""
				}
				h.runAt(t, h.now, func() {
					h.play(r, event, name)
					for _, name := range names {
						h.verify(name)
					}
				})
			}
		})
	}
}

func TestExpiredOrLostCA(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	expect := func(want ...string) {
		s.t.Helper()
		if got := slices.Sorted(maps.Keys(s.alarms())); !slices.Equal(got, want) {
			s.t.Errorf("alarms: %q, want %q", got, want)
		}
	}
	s.runAt(t, firstDay, func() { s.must("POST /user-database/users", userJSON("pump2", false), nil); expect() })
	s.runAt(t, firstDay.Add(21*year), func() {
		expect("broker_ca")
		if status := s.call("POST /certificates", `{"username":"pump2"}`, nil); status != http.StatusConflict {
			t.Errorf("issuing with an expired CA: %d", status)
		}
	})
	original := s.disk
	s.disk = bridgetest.NewDisk()
	s.runAt(t, firstDay, func() { expect("broker_ca_lost") })
	s.runAt(t, firstDay.Add(year), func() { expect("broker_ca_lost") })
	s.disk = original // which loses the second CA
	s.runAt(t, firstDay, func() { expect("broker_ca_lost"); s.must("DELETE /certificates/ca/lost", "", nil); expect() })
	s.runAt(t, firstDay, func() { expect() })
}

func TestClockThatIsSetBackEndsNoLockout(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var d *device
	s.runAt(t, firstDay, func() { s.must("POST /user-database/users", userJSON("pump2", false), nil); d = s.issue("pump2", 1) })
	s.runAt(t, firstDay.Add(100*day), func() { s.admits(d) })
	s.runAt(t, firstDay, func() { s.alarms() })
	s.runAt(t, firstDay.Add(year), func() {
		if got := s.refusedReasons(); got[d.Serial] != apitypes.RefusedExpired {
			t.Errorf("got %v", got)
		}
	})
}

func TestRenewalIsVisible(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var renewed *device
	s.runAt(t, s.now, func() {
		s.must("POST /user-database/users", userJSON("pump2", false), nil)
		old := s.issue("pump2", 10)
		renewed = s.issue("pump2", 0)
		s.admits(old)
		asking, w := httptest.NewRequest(http.MethodDelete, "/api/v1/certificates?serial="+old.Serial, nil), httptest.NewRecorder()
		asking.SetBasicAuth(rest.AdminUser, secret)
		asking.Header.Set(apitypes.ConfirmHeader, apitypes.ConfirmLockouts)
		if s.api.ServeHTTP(w, asking); w.Code != http.StatusPreconditionRequired || !s.admits(old) {
			t.Errorf("revoking the certificate in use: %d %s", w.Code, w.Body)
		}
	})
	s.now = s.now.Add(year)
	s.runAt(t, s.now, func() {
		if alarms := s.alarms(); !strings.Contains(alarms["device_certificates"], "pump2") {
			t.Errorf("a year after the expiry: %q", alarms)
		}
		if !s.admits(renewed) || len(s.alarms()) > 0 {
			t.Errorf("after the switch: %q", s.alarms())
		}
	})
}
