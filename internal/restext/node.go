package restext

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// DescribeProcess returns the information about this process, without its listeners.
func DescribeProcess(version string, started time.Time) apitypes.Node {
	v := apitypes.Node{
		Version: version, GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		PID: os.Getpid(), CPUs: runtime.GOMAXPROCS(0), Started: started, Listeners: []apitypes.Listener{},
	}
	v.Hostname, _ = os.Hostname() // "" on error
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				v.Revision = s.Value
			}
		}
	}
	return v
}

type overrideKey struct{}

// WithOverride returns the context for a reload. With override, a cluster node commits its whole files, and not only their edits.
func WithOverride(ctx context.Context, override bool) context.Context {
	return context.WithValue(ctx, overrideKey{}, override)
}

// Overrides returns the argument of WithOverride, or false.
func Overrides(ctx context.Context) bool { return ctx.Value(overrideKey{}) == true }
