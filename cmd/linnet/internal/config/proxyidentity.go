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
		v.add(path, "with the protocol %s, the proxy terminates TLS; remove all TLS settings except identity and ignore_username", l.Protocol)
	case l.TLS.Identity != CommonName:
		v.add(path+".identity", "a proxy forwards only the common name; use %s", CommonName)
	case len(l.ProxyTrusted) == 0 && l.Protocol != Unix:
		v.add(path+".identity", "any client could claim any name; list the networks of your proxies in proxy_trusted")
	}
}
