package certificates

import (
	"io"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/certs"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

type noBroker struct{ certs.Broker }

func (noBroker) Exists() bool { return false }

// runCerts runs "linnet certs" in a directory.
func runCerts(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := certs.NewCommand(cli.Streams{Out: io.Discard, Err: io.Discard}, func(*pflag.FlagSet) certs.Broker { return noBroker{} })
	cmd.SetArgs(append(args, "--dir", dir))
	if err := cmd.Execute(); err != nil {
		t.Fatal(err)
	}
}

func TestCRLAlarm(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for days, quiet := range map[string]time.Duration{"365": 334 * day, "8": 5 * day} {
		synctest.Test(t, func(t *testing.T) {
			ca := t.TempDir()
			runCerts(t, ca, "--days", "3000")
			runCerts(t, ca, "crl", "--days", days)
			l := &config.Listener{}
			l.TLS.CertFile, l.TLS.KeyFile = filepath.Join(ca, "server.pem"), filepath.Join(ca, "server.key")
			l.TLS.VerifyClient, l.TLS.CAFile, l.TLS.CRLFile = config.Optional, filepath.Join(ca, "ca.pem"), filepath.Join(ca, "crl.pem")
			live, err := New(l, nil, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			for _, step := range []struct {
				wait            time.Duration
				alarm, critical bool
			}{{quiet, false, false}, {2 * day, true, false}, {30 * day, true, true}} {
				<-time.After(step.wait)
				alarms, err := (&Set{byID: map[string]*Live{"mqtts": live}}).Alarms(), CheckCRLs(live.current.Load().Source)
				if (len(alarms) > 0) != step.alarm || (err != nil) != step.alarm || step.alarm && alarms[0].Critical != step.critical {
					t.Errorf("%s days, step %+v: %+v, %v", days, step, alarms, err)
				}
			}
		})
	}
}

func TestOlderCRLAfterRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ca := t.TempDir()
		runCerts(t, ca, "--client", "stolen")
		runCerts(t, ca, "crl", "--crl", filepath.Join(ca, "older.pem"))
		<-time.After(time.Hour)
		runCerts(t, ca, "revoke", "stolen")
		cfg, l := &config.Config{DataDir: t.TempDir()}, &config.Listener{ID: "mqtts"}
		l.TLS.CertFile, l.TLS.KeyFile = filepath.Join(ca, "server.pem"), filepath.Join(ca, "server.key")
		l.TLS.VerifyClient, l.TLS.CAFile = config.Required, filepath.Join(ca, "ca.pem")
		for i, file := range []string{"crl.pem", "older.pem", "older.pem", "crl.pem"} {
			l.TLS.CRLFile = filepath.Join(ca, file)
			live, err := NewWithTickets(cfg, l, nil, nil, nil, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			if kept := live.current.Load().KeepsPreviousCRL(); kept != (file == "older.pem") || kept != (len(live.crlAlarms(l.ID)) > 0) {
				t.Errorf("start %d with %s: kept %t, alarms %+v", i, file, kept, live.crlAlarms(l.ID))
			}
		}
	})
}
