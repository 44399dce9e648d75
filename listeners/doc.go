// Package listeners accepts connections from MQTT clients: TCP, TLS, WebSocket (also on the caller's own
// http.Server), Unix sockets, any net.Listener from the caller, and an in-process listener for tests. It also
// has two small HTTP endpoints, for statistics and health checks.
//
// A listener binds in Listen, accepts in Serve until Close, and passes on every connection as a net.Conn that
// carries only MQTT bytes. The PROXY protocol header, the TLS handshake and the WebSocket upgrade are handled
// first, on the connection's own goroutine, so that a slow peer delays no other. From then on the receiver
// owns the connection and must close it.
//
// The package does not depend on MQTT packets or on the broker. Any func(net.Conn) error can receive its
// connections.
package listeners
