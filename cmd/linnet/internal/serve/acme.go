package serve

import (
	"context"
	"log/slog"
	"net"

	"github.com/linnetmq/linnet/cmd/linnet/internal/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// openACME loads the stored ACME certificates, before the broker's listeners are created.
func (in *instance) openACME() error {
	c := checker{cfg: in.config}
	acme.CheckFiles(in.config, c.fail)
	if err := c.err(); err != nil {
		return err
	}
	in.env.acme = &in.acme
	in.env.endpoints.ServeACME(in.acme.ServeNode)
	return in.acme.Open(in.config, in.log.Logger)
}

// followACME serves the leader's ACME certificates and challenges until stop is called.
func (p *process) followACME(cfg *config.Config, dial func(context.Context) (net.Conn, error), log *slog.Logger) (stop func()) {
	if err := p.acme.Open(cfg, log); err != nil {
		log.Warn("cannot load acme certificates; waiting for those of the leader", "err", err)
	}
	return p.acme.Follow(dial)
}

// acme checks the ACME settings. running means that a broker has bound their addresses.
func (c *checker) acme(cfg *config.Config, running bool) {
	findings, err := acme.Examine(cfg, c.now)
	if err != nil {
		c.fail("data_dir", err)
	}
	for _, f := range findings {
		if f.Status != "" {
			c.notes = append(c.notes, f.Key+": "+f.Status)
		}
		for _, text := range f.Warnings {
			c.warn(f.Key, "%s", text)
		}
		if f.HTTPAddress == "" || running {
			continue
		}
		// Only a warning: the broker starts without the port, and its service may have privileges that this user lacks.
		if ln, err := new(net.ListenConfig).Listen(context.Background(), "tcp", f.HTTPAddress); err != nil {
			c.warn(f.Key+".http_address", "%v; no certificate is ordered until the broker can listen there", err)
		} else {
			ln.Close()
		}
	}
}
