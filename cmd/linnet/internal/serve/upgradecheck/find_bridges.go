package upgradecheck

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func allBridges(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string { return []string{b.Name} })
}

func bridgesWithSyncTraffic(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string {
		return when(len(b.MQTT.Topics) > 0 && b.MQTT.SyncRetained != "never", b.Name)
	})
}

func bridgesWithAnswers(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string {
		receives := slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction != "out" })
		sends := slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction != "in" })
		stoppedAnswers := (receives && sends) || (len(b.MQTT.Topics) > 0 && b.Hops > 0)
		return when(stoppedAnswers && !strings.HasPrefix(b.MQTT.Version, "3"), b.Name)
	})
}

func bridgesWithOutboundSync(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string {
		sends := slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction != "in" && t.Direction != "both" })
		return when(sends && b.MQTT.SyncRetained != "never", b.Name)
	})
}

func bridgesWithInboundTopics(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string {
		receives := slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction == "in" })
		return when(receives, b.Name) // with any sync_retained, which may be set only after the check
	})
}

func bridgesWithSeveralAddresses(c *config.Config) []string {
	return collect(c.Bridges, func(b *config.Bridge) []string { return when(len(b.MQTT.Addresses) > 1, b.Name) })
}

func bridgesNamedAfterHost(c *config.Config) []string {
	hostMayChange := c.Installation().ImageRoot != "" || c.Cluster.Address != ""
	return collect(c.Bridges, func(b *config.Bridge) []string {
		return when(hostMayChange && len(b.MQTT.Addresses) > 0 && b.MQTT.ClientID == "", b.Name)
	})
}

func proxiedRocketMQ(_ context.Context, in *Installation) (affected []string, err error) {
	hasEndpoints := false
	affected = collect(in.Config.Bridges, func(b *config.Bridge) []string {
		scheme := "http"
		if b.RocketMQ.Encrypted {
			scheme = "https"
		}
		return collect(b.RocketMQ.Endpoints, func(endpoint *string) []string {
			hasEndpoints = true
			proxy, invalid := in.Proxy(&http.Request{URL: &url.URL{Scheme: scheme, Host: *endpoint}})
			return when(proxy != nil || invalid != nil, *endpoint+" of bridge "+b.Name)
		})
	})
	if hasEndpoints && len(affected) == 0 {
		return nil, errors.New("this command's environment selects no proxy, but the broker's may")
	}
	return affected, nil
}
