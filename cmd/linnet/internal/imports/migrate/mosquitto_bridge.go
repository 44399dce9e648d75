package migrate

import (
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/topics"
)

// mosquittoBridge holds the settings that follow a "connection" line.
type mosquittoBridge struct {
	config.Bridge
	name               string
	password           string
	addresses          []string // host:port
	secure             bool
	caPath             string
	localClean         *bool // local_cleansession; nil: as cleansession
	notifications      bool  // notifications
	localNotifications bool  // notifications_local_only
	unsupported        []string
}

func (m *mosquittoFile) connection(_, name string) {
	b := &mosquittoBridge{Bridge: config.NewBridge(), name: name, notifications: true}
	b.Name = strings.Map(func(r rune) rune {
		if config.ValidBridgeName(string(r)) != nil {
			return '-'
		}
		return r
	}, name)
	b.MQTT.RetryMinimum = 5 * time.Second
	m.bridge = b
	m.bridges = append(m.bridges, b)
}

// bridgeSetting wraps a setting that belongs to the preceding "connection" line.
func bridgeSetting(setting func(b *mosquittoBridge) mosquittoSetting) mosquittoSetting {
	return func(m *mosquittoFile, name, value string) {
		if m.bridge == nil {
			m.fail(name, "this is a bridge setting; put it after a connection line")
			return
		}
		setting(m.bridge)(m, name, value)
	}
}

func bridgeString(to func(b *mosquittoBridge) *string) mosquittoSetting {
	return bridgeSetting(func(b *mosquittoBridge) mosquittoSetting {
		return stringSetting(func(*mosquittoFile) *string { return to(b) })
	})
}

func bridgeBool(set func(b *mosquittoBridge, on bool)) mosquittoSetting {
	return bridgeSetting(func(b *mosquittoBridge) mosquittoSetting {
		return boolSetting(func(_ *mosquittoFile, on bool) { set(b, on) })
	})
}

func bridgeInt(lo, hi int64, set func(b *mosquittoBridge, n int64)) mosquittoSetting {
	return bridgeSetting(func(b *mosquittoBridge) mosquittoSetting {
		return intSetting(math.MinInt32, math.MaxUint32, func(_ *mosquittoFile, n int64) { set(b, min(max(n, lo), hi)) })
	})
}

func bridgeEnum(words []string, set func(b *mosquittoBridge, word string)) mosquittoSetting {
	return bridgeSetting(func(b *mosquittoBridge) mosquittoSetting {
		return enumSetting(words, func(_ *mosquittoFile, word string) { set(b, word) })
	})
}

// unsupportedSecurity handles a bridge security setting that has no equivalent. The bridge is omitted.
func unsupportedSecurity(m *mosquittoFile, name, _ string) {
	m.bridge.unsupported = append(m.bridge.unsupported, name)
}

// mosquittoBridgeSettings are the settings that follow a "connection" line.
func mosquittoBridgeSettings() map[string]mosquittoSetting {
	addresses, seconds := bridgeSetting(func(b *mosquittoBridge) mosquittoSetting { return b.address }), int64(time.Second)
	clientID := bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.ClientID })
	username := bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.Username })
	password := bridgeString(func(b *mosquittoBridge) *string { return &b.password })
	return map[string]mosquittoSetting{
		"address": addresses, "addresses": addresses,
		"topic":    bridgeSetting(func(b *mosquittoBridge) mosquittoSetting { return b.topic }),
		"clientid": clientID, "remote_clientid": clientID,
		"username": username, "remote_username": username,
		"password": password, "remote_password": password,
		"local_clientid":     ignoredSetting("a bridge's queue is identified by the bridge name"),
		"local_username":     ignoredSetting("a bridge needs no local credentials"),
		"local_password":     ignoredSetting("a bridge needs no local credentials"),
		"local_cleansession": bridgeBool(func(b *mosquittoBridge, on bool) { b.localClean = &on }),
		"cleansession":       bridgeBool(func(b *mosquittoBridge, on bool) { b.MQTT.CleanStart = on }),
		"round_robin":        bridgeBool(func(b *mosquittoBridge, on bool) { b.MQTT.RoundRobin = on }),
		"try_private":        bridgeBool(func(b *mosquittoBridge, on bool) { b.MQTT.Private = on }),
		"keepalive_interval": bridgeInt(5, math.MaxUint16, func(b *mosquittoBridge, n int64) { b.MQTT.KeepAlive = time.Duration(n * seconds) }),
		"idle_timeout":       bridgeInt(1, 86400, func(b *mosquittoBridge, n int64) { b.MQTT.IdleTimeout = time.Duration(n * seconds) }),
		"threshold":          ignoredSetting("a lazy bridge connects as soon as one message is queued"),
		"restart_timeout":    bridgeSetting(func(b *mosquittoBridge) mosquittoSetting { return b.restart }),
		"start_type":         bridgeEnum([]string{"automatic", "lazy", "once"}, func(b *mosquittoBridge, word string) { b.MQTT.Start = word }),

		"notifications":            bridgeBool(func(b *mosquittoBridge, on bool) { b.notifications = on }),
		"notifications_local_only": bridgeBool(func(b *mosquittoBridge, on bool) { b.localNotifications = on }),
		"notification_topic":       bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.StateTopic }),

		"bridge_attempt_unsubscribe": bridgeBool(func(b *mosquittoBridge, on bool) { b.MQTT.Unsubscribe = on }),
		"bridge_outgoing_retain":     bridgeBool(func(b *mosquittoBridge, on bool) { b.MQTT.Retain = on }),
		"bridge_bind_address":        bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.LocalAddress }),
		"bridge_max_packet_size": bridgeInt(0, config.MaxPacketSize, func(b *mosquittoBridge, n int64) {
			if b.MQTT.MaximumPacket = uint32(n); n > 0 {
				b.MQTT.MaximumPacket = max(uint32(n), 20)
			}
		}),
		"bridge_receive_maximum":         bridgeInt(1, math.MaxUint16, func(b *mosquittoBridge, n int64) { b.MQTT.ReceiveMaximum = uint16(n) }),
		"bridge_session_expiry_interval": bridgeInt(0, math.MaxUint32, func(b *mosquittoBridge, n int64) { b.MQTT.SessionExpiry = time.Duration(n * seconds) }),
		"bridge_protocol_version": bridgeEnum([]string{"mqttv50", "mqttv311", "mqttv31"}, func(b *mosquittoBridge, word string) {
			b.MQTT.Version = map[string]string{"mqttv50": "5.0", "mqttv311": "3.1.1", "mqttv31": "3.1"}[word]
		}),

		"bridge_cafile":           bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.TLS.CAFile }),
		"bridge_capath":           bridgeString(func(b *mosquittoBridge) *string { return &b.caPath }),
		"bridge_certfile":         bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.TLS.CertFile }),
		"bridge_keyfile":          bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.TLS.KeyFile }),
		"bridge_alpn":             bridgeString(func(b *mosquittoBridge) *string { return &b.MQTT.TLS.ALPN }),
		"bridge_tls_use_os_certs": bridgeBool(func(b *mosquittoBridge, on bool) { b.secure = b.secure || on }),
		"bridge_insecure": bridgeBool(func(b *mosquittoBridge, on bool) {
			b.MQTT.TLS.Verify = map[bool]string{true: "authority", false: "host"}[on]
		}),
		"bridge_tls_version": bridgeEnum([]string{"tlsv1.3", "tlsv1.2", "tlsv1.1"}, func(b *mosquittoBridge, word string) {
			b.MQTT.TLS.MinimumVersion = map[bool]string{true: "1.3", false: "1.2"}[word == "tlsv1.3"]
		}),
		"bridge_psk":          bridgeSetting(func(*mosquittoBridge) mosquittoSetting { return unsupportedSecurity }),
		"bridge_identity":     bridgeSetting(func(*mosquittoBridge) mosquittoSetting { return unsupportedSecurity }),
		"bridge_require_ocsp": bridgeSetting(func(*mosquittoBridge) mosquittoSetting { return ifOn(unsupportedSecurity) }),

		"bridge_ciphers": ignoredSetting(noCiphers), "bridge_ciphers_tls1.3": ignoredSetting(noCiphers),
		"bridge_max_topic_alias":  ignoredSetting("bridges do not use topic aliases"),
		"bridge_reload_type":      ignoredSetting("on a reload, only bridges whose settings changed reconnect"),
		"bridge_tcp_keepalive":    ignoredSetting("keep_alive detects dead connections"),
		"bridge_tcp_user_timeout": ignoredSetting("keep_alive detects dead connections"),
	}
}

// importBridgeTLS enables TLS if the bridge has a CA, and checks host names as Mosquitto does.
func (m *mosquittoFile) importBridgeTLS(b *mosquittoBridge) {
	t := &b.MQTT.TLS
	if t.CAFile == "" {
		t.CAFile = b.caPath
	} else {
		t.CADirectory = m.usableCAPath("bridge_capath", b.caPath)
	}
	if b.secure = b.secure || t.CAFile != ""; b.secure && t.Verify == "host" {
		t.Verify = "common_name"
	}
}

// untilComment returns the words of a value, without the trailing comment.
func untilComment(value string) []string {
	words := strings.Fields(value)
	if i := slices.IndexFunc(words, func(word string) bool { return word[0] == '#' }); i >= 0 {
		words = words[:i]
	}
	return words
}

func (b *mosquittoBridge) address(m *mosquittoFile, name, value string) {
	if len(b.addresses) > 0 {
		m.fail(name, "already set for this bridge; list all addresses on one line")
	}
	for _, word := range untilComment(value) {
		host, port := word, "1883"
		if before, after, ok := strings.CutLast(word, ":"); ok {
			host, port = before, after
		}
		if n, ok := atoi(port); !ok || n < 1 || n > math.MaxUint16 || host == "" {
			m.fail(name, "%q is not valid; use host:port", word)
		}
		b.addresses = append(b.addresses, net.JoinHostPort(strings.Trim(host, "[]"), port))
	}
}

// topic reads: PATTERN [out|in|both] [QOS] [LOCAL-PREFIX] [REMOTE-PREFIX].
func (b *mosquittoBridge) topic(m *mosquittoFile, name, value string) {
	t := config.BridgeTopic{Direction: "out", Priority: "normal"}
	if quotes := strings.SplitN(value, `"`, 3); len(quotes) == 3 && quotes[0] == "" { // a filter with spaces, or an empty one
		t.Filter, value = quotes[1], quotes[2]
	} else {
		t.Filter, value, _ = strings.Cut(strings.ReplaceAll(value, "\t", " "), " ")
	}
	for i, word := range untilComment(value) {
		if word == `""` {
			word = ""
		}
		switch i {
		case 0:
			if t.Direction = strings.ToLower(word); !slices.Contains([]string{"out", "in", "both"}, t.Direction) {
				m.fail(name, "%q is not valid; use out, in or both", word)
			}
		case 1:
			n, ok := atoi(word)
			if !ok && word != "" {
				m.im.warn("%s, topic: %q is read as QoS 0, as in Mosquitto. If it is a prefix, put the QoS before it.", m.where(), word)
			}
			if t.QoS = byte(n); n < 0 || n > 2 {
				m.fail(name, "%q is not valid; use QoS 0, 1 or 2", word)
			}
		case 2:
			t.Local = word
		case 3:
			t.Remote = word
		default:
			m.im.warn("%s, topic: %q after the two prefixes has no effect.", m.where(), word)
		}
	}
	if strings.HasPrefix(t.Local+t.Filter, "$CONTROL") {
		m.im.warn("%s, topic: $CONTROL commands do not work through a bridge. Connect to the broker directly, or use its management API.", m.where())
	}
	b.MQTT.Topics = append(b.MQTT.Topics, t)
}

// restart reads: CONSTANT, or BASE CAP [STABLE].
func (b *mosquittoBridge) restart(m *mosquittoFile, name, value string) {
	words := untilComment(value)
	var pauses []time.Duration
	for _, word := range words[:min(len(words), 2)] {
		n, ok := atoi(word)
		if !ok {
			m.fail(name, "%q is not valid; use a number of seconds", word)
		}
		pauses = append(pauses, time.Duration(min(max(n, 1), 3600))*time.Second)
	}
	if len(pauses) > 0 {
		b.MQTT.RetryMinimum, b.MQTT.RetryMaximum = pauses[0], pauses[len(pauses)-1]
	}
}

// importBridges converts the connections to bridges.
func (m *mosquittoFile) importBridges() {
	for _, b := range m.bridges {
		if len(b.unsupported) > 0 {
			m.im.skipImportant("connection %s: the bridge is not imported, because Linnet has no equivalent of %s. Use certificates, and configure the bridge manually.", b.name, strings.Join(b.unsupported, ", "))
			continue
		}
		m.importBridgeTLS(b)
		m.importBridgeQueue(b)
		m.importBridgeVersion(b)
		scheme := "mqtt://"
		if b.secure {
			scheme = "mqtts://"
		}
		for _, address := range b.addresses {
			b.MQTT.Addresses = append(b.MQTT.Addresses, scheme+address)
		}
		b.MQTT.Password = config.NewSecret(b.password)
		switch {
		case !b.notifications:
			b.MQTT.State = "off"
		case b.localNotifications:
			b.MQTT.State = "here"
		}
		if b.forwardsState() {
			m.im.warn("connection %s: Mosquitto also forwards notification_topic through the outbound topic that matches it, but Linnet does not. "+
				"To publish the state on the remote broker, set state_topic to the remote name, and state to both.", b.name)
		}
		// In Mosquitto, a topic with prefixes also remaps messages that match a topic without any, regardless
		// of their order. So topics with prefixes go first.
		slices.SortStableFunc(b.MQTT.Topics, func(a, b config.BridgeTopic) int { return remapRank(b) - remapRank(a) })
		b.MQTT.Topics = withOverlapQoS(b.MQTT.Topics)
		if b.Name != b.name && b.MQTT.ClientID == "" {
			m.im.note(config.Element("bridges", len(m.im.Config.Bridges))+".name", "Mosquitto's client ID for this bridge ends with %s. Set client_id to "+
				"resume the existing session on the remote broker.", b.name)
		}
		m.im.Config.Bridges = append(m.im.Config.Bridges, b.Bridge)
	}
}

// forwardsState reports whether an outbound topic takes the connection state to a remote topic that would not have it otherwise.
func (b *mosquittoBridge) forwardsState() bool {
	return b.notifications && b.MQTT.StateTopic != "" && slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool {
		return t.Direction != "in" && (b.localNotifications || t.Local != t.Remote) && topics.Match(t.Local+t.Filter, b.MQTT.StateTopic)
	})
}

// remapRank returns 1 if a bridge topic has a local or remote prefix, else 0.
func remapRank(t config.BridgeTopic) int {
	if t.Local+t.Remote == "" {
		return 0
	}
	return 1
}
