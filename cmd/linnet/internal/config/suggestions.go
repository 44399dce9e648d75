package config

import (
	"cmp"
	"strings"

	"github.com/linnetmq/linnet/internal/suggest"
)

// How a listener and a bridge begin, shown to users who put their keys elsewhere.
const (
	listenerHint = `write listeners: [{protocol: tcp, address: ":1883"}]; the protocol may be tls, ws or wss, too`
	bridgeHint   = `write mqtt: {addresses: ["mqtt://HOST:1883"]}, and topics there`
	users        = "write access: {password_file: FILE}; linnet passwd add FILE USER makes the file"
)

// foreignKeys are keys of other programs, and what to write in place of them. One without
// a path is at the top level.
var foreignKeys = []struct{ keys, answer string }{
	{"port host bind bind_address address listen ip interface protocol tcp mqtt server", listenerHint},
	{"websocket websockets ws wss ws_port websocket_port tls_port ssl tls certfile keyfile cafile cert_file key_file", listenerHint},
	{"listeners.port listeners.host listeners.bind listeners.bind_address listeners.listen listeners.ip", `write address: ":1883", or with a host before the colon`},
	{"listeners.certfile listeners.cert listeners.keyfile listeners.key", "write tls: {cert_file: FILE, key_file: FILE}"},
	{"users user username password access.users access.user access.username access.password", users},
	{"allow_anonymous allow-anonymous access.allow_anonymous", "write access: {anonymous: everybody}"},
	{"acl access.acl access.rules", "write access: {acl_file: FILE}"},
	{"persistence persistence_location persistence_file storage database db", "data_dir is where all is stored, and store.engine says how"},
	{"log_dest logfile", "write log: {file: FILE}"},
	{"log_type loglevel verbose debug", "write log: {level: debug}"},
	{"logging logger", "did you mean log?"},
	{"dashboard api http_api management rest ui admin.port admin.host", `write admin: {address: "127.0.0.1:8081"}, for dashboard and management API`},
	{"http health prometheus monitoring metrics.enabled metrics.port", "write listeners: [{protocol: http}], for /metrics and /healthz"},
	{"max_connections max_clients", "did you mean limits.maximum_clients?"},
	{"max_inflight_messages", "did you mean capabilities.maximum_inflight?"},
	{"max_queued_messages", "did you mean queues.maximum_messages?"},
	{"max_packet_size", "did you mean capabilities.maximum_packet_size?"},
	{"message_size_limit", "did you mean capabilities.maximum_payload_size?"},
	{"keepalive keep_alive max_keepalive", "clients choose it; capabilities.server_keep_alive overrules them"},
	{"bridge connection connections", "did you mean bridges?"},
	{"bridges.url bridges.address bridges.addresses bridges.host bridges.remote bridges.mqtt.url bridges.mqtt.host bridges.mqtt.port bridges.mqtt.server", bridgeHint},
	{"plugin plugins", "there are none: access, bridges, rules and webhooks do what they are for elsewhere"},
	{"include include_dir", "there is one file; environment variables can change parts of it"},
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
		for key := range strings.FieldsSeq(f.keys) {
			if key == path {
				return f.answer
			}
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
