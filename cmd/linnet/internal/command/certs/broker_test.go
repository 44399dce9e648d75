package certs

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// noBroker is for the tests of a CA's directory. The scripts of package serve test the commands with a broker.
type noBroker struct{ Broker }

func (noBroker) Exists() bool                        { return false }
func (noBroker) HasCA(context.Context) (bool, error) { return false, nil }

func withoutBroker(*pflag.FlagSet) Broker { return noBroker{} }

func TestListThatIsNotCopiedYetIsOnlyAWarning(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "crl.pem")
	succeed(t, os.WriteFile(file, nil, 0o600))
	for setting, fails := range map[string]bool{"": true, file: true, "etc/crl.pem": false} {
		var warnings strings.Builder
		err := stillAccepted(cli.Streams{Err: &warnings}, []apitypes.AcceptingListener{{ID: "l", CRLFile: setting}}, file)
		if (err != nil) != fails || strings.Contains(warnings.String(), "still accepts") == fails {
			t.Errorf("crl_file %q: %v, %q", setting, err, &warnings)
		}
	}
}
