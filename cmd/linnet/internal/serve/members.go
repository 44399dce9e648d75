package serve

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/members"
)

// openMembers opens the port for other members, if there are any.
func (t *instance) openMembers() error {
	b, r := t.broker, t.reload
	return b.members.Attach(b.Server, members.Program{Config: r.config, ApplyIngestRole: func() error {
		return r.reapply(b.prepareBridges, b.prepareSources)
	}})
}

// activeConfig returns cfg with only the bridges and sources that this member should currently run.
func (b *broker) activeConfig(cfg *config.Config) *config.Config {
	return cfg.AtMember(b.members.IsIngestLeader())
}

func (b *broker) prepareBridges(next *config.Config) (func() error, error) {
	return b.bridges.Prepare(b.activeConfig(next))
}

func (b *broker) prepareSources(next *config.Config) (func() error, error) {
	return b.sources.Prepare(b.activeConfig(next))
}

// reapply applies the current configuration to some components again.
func (r *reloader) reapply(parts ...func(*config.Config) (func() error, error)) (all error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, prepare := range parts {
		apply, err := prepare(r.current)
		if err == nil {
			err = apply()
		}
		all = errors.Join(all, err)
	}
	return all
}

// membership applies --member and --member-peers.
func (f *serveFlags) membership(m *config.Members, flags *pflag.FlagSet) error {
	if flags.Changed("member") {
		name, address, given := strings.Cut(f.member, "=")
		if m.Name = name; given {
			m.Address = address
		}
	}
	if !flags.Changed("member-peers") {
		return nil
	}
	m.Others = nil
	for _, entry := range f.members {
		name, address, ok := strings.Cut(entry, "=")
		if !ok {
			return cli.Usagef("flag --member-peers: invalid entry %q; use name=host:port, as in a=127.0.0.1:7411,b=127.0.0.1:7412", entry)
		}
		i := slices.IndexFunc(m.Others, func(o config.Member) bool { return o.Name == name })
		if i < 0 {
			i, m.Others = len(m.Others), append(m.Others, config.Member{Name: name})
		}
		m.Others[i].Addresses = append(m.Others[i].Addresses, address)
	}
	return nil
}
