package migrate

import (
	"cmp"

	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
)

// coap returns the CoAP gateway's settings, or nil if it is disabled.
// https://docs.emqx.com/en/emqx/v5.8/gateway/coap.html
func (im *emqxImporter) coap() *hocon.Node {
	if n := im.root.Get("gateway.coap"); im.enabled(n) {
		return n
	}
	return nil
}

// coapListener applies the gateway's settings to one of its listeners.
func (im *emqxImporter) coapListener(l *emqxListener) {
	gateway := im.coap()
	if n := gateway.Get("authentication"); !n.Empty() {
		l.unsupportedRestriction(n, "the gateway's own authentication", "the listener's password_file")
	}
	if n := gateway.Get("mountpoint"); !n.Empty() {
		l.unsupportedRestriction(n, "mountpoint", "an acl_file that gives each client its topics")
	}
	if n := cmp.Or(gateway.Get("clientinfo_override.username"), gateway.Get("clientinfo_override.clientid")); !n.Empty() {
		l.unsupportedRestriction(n, "clientinfo_override", "client_ids")
	}
	if n := gateway.Get("connection_required"); im.boolean(n, false) {
		im.skipImportant("%s: at %s there is no /mqtt/connection: devices give their login with each request. See coap.md.", n.At(), l.ID)
	} else if l.authenticates {
		im.skipImportant("%s: at %s devices must log in as MQTT clients do, which EMQX does not ask of them. See coap.md.", gateway.At(), l.ID)
	}
}
