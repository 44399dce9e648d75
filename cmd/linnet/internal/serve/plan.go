package serve

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// plan is the result of preparing components for an instance.
type plan struct {
	*instance
	pending     []prepared // not started yet
	inspections []func()

	errs     planErrors
	warnings []string
	notes    []string // printed if the configuration is valid
	inUse    bool     // an inspection has found a broker in the data directory
}

// prepared is a component that is either started or discarded. Both functions may be nil.
type prepared struct {
	start   startFunc
	discard func()
	reads   string // see component
}

func (p *plan) prepare(stages ...stage) {
	for _, c := range components() {
		if slices.Contains(stages, c.stage) && (c.onEdge || !p.config.Cluster.IsEdge()) {
			p.pending = append(p.pending, prepared{reads: c.reads})
			p.pending[len(p.pending)-1].start = c.prepare(p)
		}
	}
}

// onDiscard sets the function that releases what the current component has prepared, if it does not start.
func (p *plan) onDiscard(release func()) { p.pending[len(p.pending)-1].discard = release }

func (p *plan) discard() {
	for _, c := range slices.Backward(p.pending) {
		if c.discard != nil {
			c.discard()
		}
	}
	p.pending = nil
}

// inspect registers a function that only "config check" runs. It probes what a start finds out by using it, such as a
// port, and reports what a start tolerates, such as an expired certificate.
func (p *plan) inspect(f func()) { p.inspections = append(p.inspections, f) }

// report records an error that names its setting or file. err may be nil.
func (p *plan) report(err error) {
	if err != nil {
		p.errs = append(p.errs, err)
	}
}

// fail records an error of a setting. err may be nil.
func (p *plan) fail(key string, err error) {
	if err == nil {
		return
	}
	for line := range strings.SplitSeq(err.Error(), "\n") {
		p.report(p.config.KeyError(key, config.Reworded(err, line)))
	}
}

func (p *plan) warn(key, format string, args ...any) {
	p.warnings = append(p.warnings, key+": "+fmt.Sprintf(format, args...))
}

// err returns all errors as one, or nil.
func (p *plan) err() error {
	if len(p.errs) == 0 {
		return nil
	}
	return p.config.WithPathHint(p.errs)
}

// planErrors indents all lines but the first.
type planErrors []error

func (e planErrors) Error() string {
	return strings.ReplaceAll(errors.Join(e...).Error(), "\n", "\n  ")
}
func (e planErrors) Unwrap() []error { return e }
