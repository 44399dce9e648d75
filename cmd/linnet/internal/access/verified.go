package access

import (
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/verified"
)

// openVerified returns the persistent cache of verified passwords, or nil if no key is configured for it.
func openVerified(cfg *config.Config, log *slog.Logger) (*verified.Passwords, error) {
	if !cfg.Access.RememberKey.Given() {
		return nil, nil
	}
	key, err := cfg.Access.RememberKey.Reveal()
	if err != nil {
		return nil, cfg.KeyError("access.remember_key_file", err)
	}
	p, err := verified.New([]byte(key), log)
	if err != nil {
		return nil, cfg.KeyError("access.remember_key", err)
	}
	return p, nil
}

// addVerified adds the hook that stores verified passwords.
func (a *Access) addVerified() error {
	if a.verified == nil {
		return nil
	}
	return a.server.AddHook(a.verified, nil)
}
