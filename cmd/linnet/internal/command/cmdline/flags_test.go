package cmdline

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestEmptySelectingArguments(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		use       string
		args      []string
		isRefused bool
	}{
		{"export [FILTER]", []string{""}, true},
		{"export [FILTER]", []string{"#"}, false},
		{"export [FILTER]", nil, false},
		{"resend NAME [ID...]", []string{"bridge", "1", ""}, true},
		{"set TOPIC PAYLOAD", []string{"t", ""}, false},
		{"add NAME KEY=VALUE...", []string{"g", "filter=#", "tenant="}, true},
		{"add NAME KEY=VALUE...", []string{"g", "username="}, false},
		{"set NAME KEY=VALUE...", []string{"g", "tenant="}, false},
	} {
		cmd := &cobra.Command{Use: tc.use}
		cmd.Flags().String("api", "", "")
		if err := CheckSelectors(cmd, tc.args); (err != nil) != tc.isRefused {
			t.Errorf("%s with %q: got %v", tc.use, tc.args, err)
		}
	}
}
