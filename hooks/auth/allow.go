// Package auth provides the hooks for authentication and authorization. AllowHook allows everything. Hook
// consults a chain of sources, also known as authentication backends: ledgers (lists of users and ACL rules),
// ACL files, and anything else that implements Authenticator or Authorizer. Both depend on package mqtt and
// on no other hook.
//
// A subscription is allowed if one rule allows everything that its filter matches. Rules that deny a part of
// it are checked against each message's topic.
package auth

import (
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// AllowHook lets every client connect, publish and subscribe. It is for development and for fully trusted
// networks.
type AllowHook struct{}

// ID returns the hook's ID.
func (*AllowHook) ID() string { return "allow-all" }

// OnConnectAuthenticate allows every client.
func (*AllowHook) OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error) {
	return mqtt.Allow, nil
}

// OnACLCheck allows every request.
func (*AllowHook) OnACLCheck(*mqtt.Client, string, bool) (mqtt.Decision, error) {
	return mqtt.Allow, nil
}

var (
	_ mqtt.ConnectAuthenticator = (*AllowHook)(nil)
	_ mqtt.ACLChecker           = (*AllowHook)(nil)
)
