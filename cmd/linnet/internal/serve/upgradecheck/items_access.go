package upgradecheck

import (
	"context"
	"net"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func tokensWithoutAudience(_ context.Context, in *Installation) ([]string, error) {
	if tokens := &in.Config.Access.JWT; !tokens.Given() || tokens.ExpectsAudience() {
		return nil, nil
	}
	return []string{"access.jwt"}, nil
}

func listenersWithoutTrustedProxies(_ context.Context, in *Installation) (ids []string, _ error) {
	for i := range in.Config.Listeners {
		l := &in.Config.Listeners[i]
		host, _, _ := net.SplitHostPort(l.Address) // it has been validated
		if l.ProxyProtocol && len(l.ProxyTrusted) == 0 && l.Protocol != config.Unix && !loopback.Host(host) {
			ids = append(ids, l.ID)
		}
	}
	return ids, nil
}

func bansOfLocalClientIDs(ctx context.Context, in *Installation) (ids []string, _ error) {
	if !in.Config.Tenants.Enabled {
		return nil, nil
	}
	var list struct{ Bans []apitypes.Ban }
	if err := in.Get(ctx, "/bans", nil, &list); err != nil {
		return nil, err
	}
	for i := range list.Bans {
		ban := &list.Bans[i]
		owner, _ := mqtt.SplitClientID(ban.ClientID)
		if ban.ClientID != "" && owner == "" && ban.Tenant == "" && !ban.Automatic {
			ids = append(ids, ban.ClientID)
		}
	}
	return ids, nil
}

func importedProtocolVersions(_ context.Context, in *Installation) (ids []string, _ error) {
	for i := range in.Config.Listeners {
		if l := &in.Config.Listeners[i]; in.Config.Imported != nil && len(l.Versions) > 0 {
			ids = append(ids, l.ID)
		}
	}
	return ids, nil
}
