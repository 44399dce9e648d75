package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/suggest"
)

// How a listener and a bridge begin, shown to users who put their keys elsewhere.
const (
	listenerHint = `use listeners: [{protocol: tcp, address: ":1883"}]; the protocol can also be tls, ws or wss`
	bridgeHint   = `use mqtt: {addresses: ["mqtt://HOST:1883"]}, and list the topics in mqtt.topics`
	users        = "use access: {password_file: FILE}, and create the file with linnet passwd add FILE USER"
)

// foreignKeys are keys of other programs, and what to write in place of them. One without
// a path is at the top level.
var foreignKeys = []struct{ keys, answer string }{
	{"port host bind bind_address address listen ip interface protocol tcp mqtt server", listenerHint},
	{"websocket websockets ws wss ws_port websocket_port tls_port ssl tls certfile keyfile cafile cert_file key_file", listenerHint},
	{"listeners.port listeners.host listeners.bind listeners.bind_address listeners.listen listeners.ip", `use address: ":1883", with an optional host before the colon`},
	{"listeners.tls.cert", "did you mean cert_file?"},
	{"listeners.tls.key", "did you mean key_file?"},
	{"listeners.certfile listeners.cert listeners.keyfile listeners.key", "use tls: {cert_file: FILE, key_file: FILE}"},
	{"users user username password access.users access.user access.username access.password", users},
	{"allow_anonymous allow-anonymous access.allow_anonymous", "use access: {anonymous: everybody}"},
	{"acl access.acl access.rules", "use access: {acl_file: FILE}"},
	{"persistence persistence_location persistence_file storage database db", "use data_dir for the storage location and store.engine for the storage engine"},
	{"log_dest logfile", "use log: {file: FILE}"},
	{"log_type loglevel verbose debug", "use log: {level: debug}"},
	{"logging logger", "did you mean log?"},
	{"dashboard api http_api management rest ui admin.port admin.host", `use admin: {address: "127.0.0.1:8081"} for the dashboard and the management API`},
	{"http health prometheus monitoring metrics.enabled metrics.port", "use listeners: [{protocol: http}] for /metrics and /healthz"},
	{"max_connections max_clients", "did you mean limits.maximum_clients?"},
	{"max_inflight_messages", "did you mean capabilities.maximum_inflight?"},
	{"max_queued_messages", "did you mean queues.maximum_messages?"},
	{"max_packet_size", "did you mean capabilities.maximum_packet_size?"},
	{"message_size_limit max_message_size max_payload_size", "did you mean capabilities.maximum_payload_size?"},
	{"keepalive keep_alive max_keepalive", "clients choose their Keep Alive; use capabilities.server_keep_alive to limit it"},
	{"bridge connection connections", "did you mean bridges?"},
	{"bridges.url bridges.address bridges.addresses bridges.host bridges.remote bridges.mqtt.url bridges.mqtt.host bridges.mqtt.port bridges.mqtt.server", bridgeHint},
	{"plugin plugins", "Linnet has no plugins; use the built-in access, bridges, rules and webhooks settings"},
	{"include include_dir", "includes are not supported; use a single file, and override settings with environment variables"},
	{"cluster.nodes cluster.peers cluster.members", "did you mean machines?"},
}

// suggestKey says what was probably meant by a key that a mapping does not have, "" if nothing
// is like it. path is that of the mapping.
func suggestKey(path, name string, known []string) string {
	path = indexes.ReplaceAllString(path, "")
	if answer := foreignKey(join(path, name)); answer != "" {
		return answer
	}
	if like := cmp.Or(findMisplacedKey(path, name, true), suggest.Nearest(name, known), findMisplacedKey(path, name, false)); like != "" {
		return "did you mean " + like + "?"
	}
	return ""
}

// foreignKey is what the table has for a key, "" if nothing.
func foreignKey(path string) string {
	for _, f := range foreignKeys {
		if slices.Contains(strings.Fields(f.keys), path) {
			return f.answer
		}
	}
	return ""
}

// findMisplacedKey returns the path of a key with the same or a similar name, one mapping below where it was
// written or in an enclosing one. If there are several, the shortest path wins.
func findMisplacedKey(path, name string, same bool) (best string) {
	var names, paths []string
	for _, e := range Reference() {
		in := strings.ReplaceAll(parent(e.Key), "[N]", "")
		if in != path && (parent(in) == path || in == "" || strings.HasPrefix(path, in+".")) {
			names, paths = append(names, lastName(e.Key)), append(paths, e.Key)
		}
	}
	like := name
	if !same {
		like = suggest.Nearest(name, names)
	}
	for i := range paths {
		found := names[i] == like || same && name == strings.ReplaceAll(paths[i], ".", "_")
		if found && (best == "" || len(paths[i]) < len(best)) {
			best = paths[i]
		}
	}
	return best
}
