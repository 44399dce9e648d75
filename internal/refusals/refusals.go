// Package refusals reports the connections that a listener refuses before their CONNECT, as in a failed TLS handshake.
package refusals

import "net"

// Observer is called for a refused connection. It must not block.
type Observer func(remote net.Addr, err error)

// Reporter is embedded in a listener.
type Reporter struct{ observer Observer }

// Listener is a listener that embeds a Reporter.
type Listener interface{ ObserveRefusals(Observer) }

// ObserveRefusals sets the observer of a listener that does not serve yet.
func (r *Reporter) ObserveRefusals(o Observer) { r.observer = o }

// Report calls the observer, if there is one.
func Report(r *Reporter, remote net.Addr, err error) {
	if r.observer != nil {
		r.observer(remote, err)
	}
}
