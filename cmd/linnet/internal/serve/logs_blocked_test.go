package serve

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// blockedOutput accepts a line only when the test receives it.
type blockedOutput chan string

func (o blockedOutput) Write(b []byte) (int, error) { o <- string(b); return len(b), nil }

func TestSlowLogIsWrittenBeforeTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := make(blockedOutput)
		p := &process{std: cli.Streams{Err: w}}
		for _, instance := range []string{"first", "second"} {
			log, err := p.openLogs(config.Default())
			if err != nil {
				t.Fatal(err)
			}
			for range 10 {
				log.Info("stopped", "instance", instance, "padding", strings.Repeat("x", 3000))
			}
			log.Close()
		}
		var exit sync.WaitGroup
		defer exit.Wait()
		exit.Go(func() { p.awaitLogs(nil); close(w) })
		lines := 0
		for range w {
			lines++
			<-time.After(5 * time.Second)
		}
		if lines != 20 {
			t.Errorf("the log has %d lines", lines)
		}
	})
}

func TestBlockedLogDoesNotPreventTheExit(t *testing.T) {
	for want, result := range []error{cli.ExitOK: nil, cli.ExitFailed: io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			w := make(blockedOutput)
			p := &process{std: cli.Streams{Err: w}}
			log, err := p.openLogs(config.Default())
			if err != nil {
				t.Fatal(err)
			}
			log.Info("stopped")
			began := time.Now()
			if got := p.std.Report(p.awaitLogs(result)); got != want || time.Since(began) != 15*time.Second {
				t.Errorf("exit code %d after %v, want %d", got, time.Since(began), want)
			}
			<-w
		})
	}
}

func TestFailedAuditRecordIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log, err := openLogs(config.Default(), &out)
		if err != nil {
			t.Fatal(err)
		}
		_, broken := io.Pipe()
		broken.Close()
		io.WriteString(auditWriter{broken, log}, "user deleted\n")
		if !strings.Contains(out.String(), "user deleted") {
			t.Errorf("the log is %q", &out)
		}
	})
}
