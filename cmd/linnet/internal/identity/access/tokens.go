package access

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/internal/textfile"
)

// openTokens creates the source for JSON Web Tokens.
func openTokens(c *config.Tokens, log *slog.Logger) (*jwt.Source, error) {
	secret, err := c.Secret.Reveal()
	if err != nil {
		return nil, fmt.Errorf("access.jwt: %w", err)
	}
	o := jwt.Options{
		Secret: []byte(secret), JWKS: c.JWKS, Refresh: c.Refresh, Algorithms: c.Algorithms, InUsername: c.In == "username",
		Issuer: c.Issuer, Audience: c.Audience, Claims: pairs(c.Claims), User: c.User, Rights: c.Rights, Logger: log,
		LenientTimes: c.LenientTimes, Tenant: c.Tenant,
	}
	if c.PublicKeyFile != "" {
		if o.PublicKey, err = textfile.ReadBytes(c.PublicKeyFile); err != nil {
			return nil, fmt.Errorf("access.jwt: read public key: %w", err)
		}
	}
	if o.Client, err = c.TLS.Client(outbound.SecureRedirects); err != nil {
		return nil, fmt.Errorf("access.jwt.%w", err)
	}
	source, err := jwt.New(o)
	if err != nil {
		return nil, fmt.Errorf("access.%w", err)
	}
	return source, nil
}

// pairs converts name=value strings to a map.
func pairs(items []string) map[string]string {
	all := map[string]string{}
	for _, text := range items {
		name, value, _ := strings.Cut(text, "=")
		all[name] = value
	}
	return all
}
