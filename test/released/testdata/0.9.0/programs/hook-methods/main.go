// The table of hook methods on the embedding page.
package main

import (
	"net"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

type hook interface {
	OnACLCheck(*mqtt.Client, string, bool) (mqtt.Decision, error)
	OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error)
	OnDeliveryCheck(*mqtt.Client, string) func(string) bool
	OnEnhancedAuth(*mqtt.Client, string, []byte) ([]byte, mqtt.AuthDecision, error)
	OnExclusiveCheck(*mqtt.Client, string) error
	OnAccept(net.Conn) bool
	OnAccessDecided(*mqtt.Client, string, bool, error)
	OnAuthPacket(*mqtt.Client, *packets.Auth) (*packets.Auth, error)
	OnBridgeState(*mqtt.Client, *packets.Publish)
	OnClientExpired(*mqtt.Client)
	OnClose(*mqtt.Client, error)
	OnConnect(*mqtt.Client, *packets.Connect) error
	OnConnectRefused(*mqtt.Client, error)
	OnDelay(*mqtt.Client, *packets.Publish) error
	OnDisconnect(*mqtt.Client, error, bool)
	OnPacketEncode(*mqtt.Client, packets.Packet) packets.Packet
	OnPacketIDExhausted(*mqtt.Client, *packets.Publish)
	OnPacketProcessed(*mqtt.Client, packets.Packet, error)
	OnPacketRead(*mqtt.Client, packets.Packet) (packets.Packet, error)
	OnPacketSent(*mqtt.Client, packets.Packet, []byte)
	OnPublish(*mqtt.Client, *packets.Publish) (*packets.Publish, error)
	OnPublishDropped(*mqtt.Client, *packets.Publish, mqtt.DropReason)
	OnPublishQueued(*mqtt.Client, *packets.Publish)
	OnPublished(*mqtt.Client, *packets.Publish)
	OnQosComplete(*mqtt.Client, *packets.Publish)
	OnQosDropped(*mqtt.Client, *packets.Publish)
	OnQosPublish(*mqtt.Client, *packets.Publish, time.Time, int)
	OnRead(*mqtt.Client, int, int) time.Duration
	OnReadmit(*mqtt.Client) error
	OnRetainMessage(*mqtt.Client, *packets.Publish, int64)
	OnRetainPublished(*mqtt.Client, *packets.Publish)
	OnRetainedExpired(string)
	OnRouted(*mqtt.Client, *packets.Publish, int)
	OnSelectSubscribers(*mqtt.Subscribers, *packets.Publish) *mqtt.Subscribers
	OnSessionEstablish(*mqtt.Client, *packets.Connect)
	OnSessionEstablished(*mqtt.Client, *packets.Connect)
	OnStarted()
	OnStarting()
	OnStop()
	OnStopped()
	OnSubscribe(*mqtt.Client, *packets.Subscribe) *packets.Subscribe
	OnSubscribed(*mqtt.Client, *packets.Subscribe, []packets.Code)
	OnSysInfoTick(*mqtt.Stats)
	OnUnsubscribe(*mqtt.Client, *packets.Unsubscribe) *packets.Unsubscribe
	OnUnsubscribed(*mqtt.Client, *packets.Unsubscribe)
	OnWill(*mqtt.Client, *packets.Will) (*packets.Will, error)
	OnWillSent(*mqtt.Client, *packets.Publish)
	OnlyFor(*mqtt.Client) bool
	OnRevocationCheck(*mqtt.Client) error
	StoredClients() ([]mqtt.StoredClient, error)
	StoredInflightMessages() ([]mqtt.StoredMessage, error)
	StoredRetainedMessages() ([]mqtt.StoredMessage, error)
	StoredSubscriptions() ([]mqtt.StoredSubscription, error)
	StoredSysInfo() (*mqtt.Stats, error)
}

var (
	_ mqtt.ACLChecker             = hook(nil)
	_ mqtt.ConnectAuthenticator   = hook(nil)
	_ mqtt.DeliveryChecker        = hook(nil)
	_ mqtt.EnhancedAuthenticator  = hook(nil)
	_ mqtt.ExclusiveChecker       = hook(nil)
	_ mqtt.OnAccept               = hook(nil)
	_ mqtt.OnAccessDecided        = hook(nil)
	_ mqtt.OnAuthPacket           = hook(nil)
	_ mqtt.OnBridgeState          = hook(nil)
	_ mqtt.OnClientExpired        = hook(nil)
	_ mqtt.OnClose                = hook(nil)
	_ mqtt.OnConnect              = hook(nil)
	_ mqtt.OnConnectRefused       = hook(nil)
	_ mqtt.OnDelay                = hook(nil)
	_ mqtt.OnDisconnect           = hook(nil)
	_ mqtt.OnPacketEncode         = hook(nil)
	_ mqtt.OnPacketIDExhausted    = hook(nil)
	_ mqtt.OnPacketProcessed      = hook(nil)
	_ mqtt.OnPacketRead           = hook(nil)
	_ mqtt.OnPacketSent           = hook(nil)
	_ mqtt.OnPublish              = hook(nil)
	_ mqtt.OnPublishDropped       = hook(nil)
	_ mqtt.OnPublishQueued        = hook(nil)
	_ mqtt.OnPublished            = hook(nil)
	_ mqtt.OnQosComplete          = hook(nil)
	_ mqtt.OnQosDropped           = hook(nil)
	_ mqtt.OnQosPublish           = hook(nil)
	_ mqtt.OnRead                 = hook(nil)
	_ mqtt.OnReadmit              = hook(nil)
	_ mqtt.OnRetainMessage        = hook(nil)
	_ mqtt.OnRetainPublished      = hook(nil)
	_ mqtt.OnRetainedExpired      = hook(nil)
	_ mqtt.OnRouted               = hook(nil)
	_ mqtt.OnSelectSubscribers    = hook(nil)
	_ mqtt.OnSessionEstablish     = hook(nil)
	_ mqtt.OnSessionEstablished   = hook(nil)
	_ mqtt.OnStarted              = hook(nil)
	_ mqtt.OnStarting             = hook(nil)
	_ mqtt.OnStop                 = hook(nil)
	_ mqtt.OnStopped              = hook(nil)
	_ mqtt.OnSubscribe            = hook(nil)
	_ mqtt.OnSubscribed           = hook(nil)
	_ mqtt.OnSysInfoTick          = hook(nil)
	_ mqtt.OnUnsubscribe          = hook(nil)
	_ mqtt.OnUnsubscribed         = hook(nil)
	_ mqtt.OnWill                 = hook(nil)
	_ mqtt.OnWillSent             = hook(nil)
	_ mqtt.OnlyFor                = hook(nil)
	_ mqtt.RevocationChecker      = hook(nil)
	_ mqtt.StoredClients          = hook(nil)
	_ mqtt.StoredInflightMessages = hook(nil)
	_ mqtt.StoredRetainedMessages = hook(nil)
	_ mqtt.StoredSubscriptions    = hook(nil)
	_ mqtt.StoredSysInfo          = hook(nil)
)

func main() {}
