package adminauth

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// Check reads the files that the settings name, as startup would, and warns about likely errors.
func Check(c *config.Admin) (warnings []string, err error) {
	a, err := New(c, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	for i, account := range a.accounts {
		if _, err := parseHash(account.Password); err == nil && account.Verify == nil {
			warnings = append(warnings, fmt.Sprintf("admin.users[%d].password: this looks like a hash, but is used as the password itself; use password_hash", i))
		}
	}
	for _, network := range c.TrustedHeaders.Networks {
		if a.headers == nil {
			warnings = append(warnings, "admin.trusted_headers: these settings have no effect without enabled: true")
			break
		}
		if strings.HasSuffix(network, "/0") {
			warnings = append(warnings, "admin.trusted_headers.networks: with "+network+", anyone who can reach the API can act as any user; list only the proxies")
		}
	}
	if a.provider != nil && !c.OIDC.ClientSecret.Given() {
		warnings = append(warnings, "admin.oidc: without client_secret_file, the broker must be registered with the provider as a public client")
	}
	return warnings, nil
}
