package brokerca

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestRenewalAndAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(firstDay))
		// Package access and the API are left out, because their timers would fire every second.
		b, log := &broker{t: t}, slog.New(slog.DiscardHandler)
		server := mqtt.New(&mqtt.Options{Store: bridgetest.NewDisk().Options(t).Store})
		db, err := userdb.Open(server, userdb.Options{})
		b.check(err)
		defer func() { b.check(errors.Join(db.Stop(), server.Close())) }()
		b.check(db.Update(t.Context(), func(tx *userdb.Tx) error { return tx.Put(&userdb.User{Name: "pump"}) }))
		s := &Service{CA: authority.New(server, log), Listeners: new(acme.Manager), DataDir: t.TempDir(), Log: log}
		s.AcceptsDate = func(*userdb.User, time.Time) bool { return true }
		b.check(s.AddTo(server))
		s.Users, s.Accepting = func() *userdb.DB { return db }, new(certificates.Set).Accepting
		cfg, err := config.Parse("linnet.yaml", []byte("listeners: [{id: own, protocol: tls, tls: {internal_ca: true, hosts: [mqtt.example]}}]"))
		b.check(err)
		apply, err := s.Prepare(cfg)
		b.check(err)
		apply()
		issue := func(days int) (serial string) {
			issued, _, err := s.issue(t.Context(), caller{}, &apitypes.CertificateRequest{Username: "pump", Days: days})
			b.check(err)
			return issued.Serial
		}
		old := issue(36)
		first := s.Listeners.Internal()
		// runAt runs the service for a short time, because each of its minutes costs real time.
		start := time.Now()
		runAt := func(at time.Duration) (alarms string) {
			<-time.After(time.Until(start.Add(at)))
			defer s.Run()()
			<-time.After(checkInterval + time.Second)
			for _, a := range s.Alarms() {
				alarms += a.Text
			}
			return alarms
		}
		if alarms := runAt(26 * day); alarms != "" || s.Listeners.Internal() != first {
			t.Errorf("before anything is due: %q", alarms)
		}
		if alarms := runAt(31 * day); !strings.Contains(alarms, `(1 soon, 0 expired); the first is that of user "pump"`) {
			t.Errorf("in the last quarter: %q", alarms)
		}
		renewed := s.Listeners.Internal()
		if leaf := renewed.Listener("own").Leaf; !renewed.Root.Equal(first.Root) || leaf.VerifyHostname("mqtt.example") != nil || time.Until(leaf.NotAfter) < 364*day {
			t.Errorf("the server certificate is valid for %v until %v", leaf.DNSNames, leaf.NotAfter)
		}
		issue(365)
		if alarms := runAt(37 * day); !strings.Contains(alarms, "(0 soon, 1 expired)") {
			t.Errorf("after the expiry: %q", alarms)
		}
		_, _, err = s.revoke(t.Context(), caller{}, &revokeInput{Serial: old})
		b.check(err)
		if alarms := runAt(37*day + 2*checkInterval); alarms != "" {
			t.Errorf("after the revocation: %q", alarms)
		}
	})
}

func TestRevocationIsRememberedUntilTheLastCertificateExpires(t *testing.T) {
	t.Parallel()
	b := &broker{t: t, disk: bridgetest.NewDisk()}
	b.open(ownListener)
	defer b.stop()
	var want time.Time
	for _, days := range []string{"2", "30", "1", "3"} {
		var d device
		b.call("POST /user-database/users", userJSON("pump", false), nil)
		b.call("POST /certificates", `{"username":"pump","days":`+days+`}`, &d.IssuedCertificate)
		if until, err := b.service.Users().RevokedUntil("pump"); err != nil || d.Serial == "" || !until.Equal(want) {
			t.Fatalf("after issuing %q for %s days: %v, %v, want %v", d.Serial, days, until, err, want)
		}
		b.call("DELETE /user-database/users/pump", "", nil)
		if d.Expires.After(want) {
			want = d.Expires
		}
	}
}
