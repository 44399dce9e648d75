package config

// HasProxyIdentity reports whether a proxy terminates TLS for the listener, and passes on the names in client
// certificates.
func (l *Listener) HasProxyIdentity() bool {
	return l.ProxyProtocol && !l.Secure() && l.TLS.Identity != ""
}

// proxyIdentity validates the section tls of such a listener.
func (v *validation) proxyIdentity(path string, l *Listener) {
	rest := l.TLS
	rest.Identity = ""
	switch {
	case rest.Given():
		v.add(path, "the proxy ends TLS for the protocol %s: leave out all but identity and ignore_username", l.Protocol)
	case l.TLS.Identity != CommonName:
		v.add(path+".identity", "a proxy passes on only the common name: use %s", CommonName)
	case len(l.ProxyTrusted) == 0 && l.Protocol != Unix:
		v.add(path+".identity", "everybody could claim any name: put the networks of the proxies into proxy_trusted")
	}
}
