package migrate

import (
	"maps"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	noCiphers = "Linnet uses Go's default cipher suites"
	noSaving  = "not needed, because data is stored before it is acknowledged"
	noEngine  = "private keys are read only from PEM files"

	useFiles    = "password_file and acl_file"
	useDatabase = "a database; see docs/guides/databases.md"
)

// mosquittoSettings are all the settings that Mosquitto 2.0 and 2.1 know.
func mosquittoSettings() map[string]mosquittoSetting {
	all := map[string]mosquittoSetting{
		"include_dir":           func(m *mosquittoFile, _, dir string) { m.include(dir) },
		"per_listener_settings": mosquittoPerListener,
		"connection":            (*mosquittoFile).connection,
		"retain_available":      boolSetting(func(m *mosquittoFile, on bool) { m.im.Config.Capabilities.RetainAvailable = on }),
		"queue_qos0_messages":   boolSetting(func(m *mosquittoFile, on bool) { m.im.Config.Queues.QoS0 = on }),
		"sys_interval": intSetting(0, math.MaxUint16, func(m *mosquittoFile, n int64) {
			m.im.Config.Sys.Interval = time.Duration(n) * time.Second
		}),
		"persistence":          boolSetting(func(m *mosquittoFile, on bool) { m.database.kept = on }),
		"retained_persistence": boolSetting(func(m *mosquittoFile, on bool) { m.database.kept = on }),
		"persistence_location": stringSetting(func(m *mosquittoFile) *string { return &m.database.dir }),
		"persistence_file":     stringSetting(func(m *mosquittoFile) *string { return &m.database.file }),
		"log_dest": func(m *mosquittoFile, name, value string) {
			enumSetting([]string{"none", "syslog", "stdout", "stderr", "topic", "file", "dlt", "android"}, func(m *mosquittoFile, _ string) {
				m.logs = append(m.logs, value)
			})(m, name, value)
		},
		"log_type": enumSetting([]string{
			"none", "error", "warning", "notice", "information", "debug", "subscribe", "unsubscribe", "internal", "websockets", "all",
		}, func(m *mosquittoFile, kind string) { m.levels = append(m.levels, kind) }),

		"autosave_interval": ignoredSetting(noSaving), "autosave_on_changes": ignoredSetting(noSaving),
		"pid_file":                 ignoredSetting("the process ID is written to the file named lock in the data directory"),
		"user":                     ignoredSetting("Linnet does not switch users; start it as the intended user"),
		"log_timestamp":            ignoredSetting("every log line has a timestamp"),
		"log_timestamp_format":     ignoredSetting("every log line has a timestamp"),
		"log_facility":             ignoredSetting("Linnet logs only to standard error or to a file"),
		"connection_messages":      ignoredSetting("use log.level to control logging"),
		"websockets_log_level":     ignoredSetting("use log.level to control logging"),
		"websockets_headers_size":  ignoredSetting("use limits.read_buffer_size to set the buffer size"),
		"packet_buffer_size":       ignoredSetting("use limits.read_buffer_size to set the buffer size"),
		"set_tcp_nodelay":          ignoredSetting("TCP_NODELAY is always enabled"),
		"allow_duplicate_messages": ignoredSetting("a client with overlapping subscriptions receives a message only once"),
		"upgrade_outgoing_qos":     ifOn(mosquittoUpgradeQoS),
		"check_retain_source":      ifOn(warnedSetting("retained messages are still delivered after their publisher loses permission to publish them")),
		"retain_expiry_interval":   ignoredSetting("retained messages are removed as soon as they expire"),
		"retry_interval":           ignoredSetting("Mosquitto also ignores this setting"),
		"max_inflight_bytes":       ignoredSetting("use limits.maximum_client_writes_pending to limit the bytes in flight"),
		"global_max_clients":       ignoredSetting("the closest setting, limits.maximum_clients, counts only connected clients"),
		"enable_control_api":       ignoredSetting("use the management API instead of the $CONTROL topics"),
		"max_topic_alias_broker":   ignoredSetting("each client specifies how many topic aliases it accepts"),
	}
	maps.Copy(all, mosquittoLimits())
	maps.Copy(all, mosquittoAccessSettings())
	maps.Copy(all, mosquittoListenerSettings())
	maps.Copy(all, mosquittoBridgeSettings())
	return all
}

// mosquittoUpgradeQoS handles upgrade_outgoing_qos true, with which Mosquitto also queues QoS 0 messages for
// subscriptions and bridge topics of a higher QoS.
func mosquittoUpgradeQoS(m *mosquittoFile, name, _ string) {
	if _, explicit := m.lines[scopedName{name: "queue_qos0_messages"}]; !explicit {
		m.im.Config.Queues.QoS0 = true
	}
	m.im.warn("%s, %s: messages are never delivered with a higher QoS than they were published with. Instead, all QoS 0 messages are queued "+
		"for offline sessions and bridges, unless queue_qos0_messages is false.", m.where(), name)
}

// mosquittoLimits are numeric settings for all clients.
func mosquittoLimits() map[string]mosquittoSetting {
	return map[string]mosquittoSetting{
		"max_inflight_messages": intSetting(math.MinInt32, math.MaxUint16, func(m *mosquittoFile, n int64) {
			m.im.Config.Capabilities.MaximumInflight = uint16(orUnlimited(n, math.MaxUint16))
		}),
		"max_queued_messages": intSetting(math.MinInt32, math.MaxInt32, func(m *mosquittoFile, n int64) {
			q := &m.im.Config.Queues
			q.MaximumMessages = int(orUnlimited(n, math.MaxInt32))
			q.MaximumDurableQueueMessages = q.MaximumMessages
			if n <= 0 {
				m.im.note("queues.maximum_messages", "In Mosquitto, 0 means unlimited. In Linnet, a session ends when its queue outgrows the space that is left.")
			}
		}),
		"max_queued_bytes": intSetting(math.MinInt32, math.MaxInt64, func(m *mosquittoFile, n int64) {
			if n > 0 {
				q := &m.im.Config.Queues
				q.MaximumBytes = max(n, 1<<10)
				q.MaximumDurableQueueBytes = q.MaximumBytes
			}
		}),
		"max_packet_size": intSetting(20, math.MaxInt64, func(m *mosquittoFile, n int64) {
			m.im.Config.Capabilities.MaximumPacketSize = uint32(min(n, config.MaxPacketSize))
		}),
		"message_size_limit": intSetting(0, config.MaxPacketSize-5, func(m *mosquittoFile, n int64) {
			m.im.Config.Capabilities.MaximumPayloadSize = uint32(n)
		}),
		"memory_limit": intSetting(0, math.MaxInt64, func(m *mosquittoFile, n int64) {
			if n > 0 {
				m.im.Config.Limits.MemoryBudget = max(n, 1<<20)
				m.im.note("limits.memory_budget", "Mosquitto's memory_limit covers all memory; this setting covers only queues and buffers.")
			}
		}),
		"max_keepalive": intSetting(0, math.MaxUint16, func(m *mosquittoFile, n int64) {
			c := &m.im.Config.Capabilities
			c.ServerKeepAlive, c.Compatibilities.RefuseLongKeepAlive = time.Duration(n)*time.Second, n > 0
		}),
		"global_max_connections": intSetting(math.MinInt32, math.MaxInt64, func(m *mosquittoFile, n int64) {
			m.im.Config.Limits.MaximumClients = orUnlimited(n, 0)
		}),
		"persistent_client_expiration": func(m *mosquittoFile, name, value string) {
			m.im.Config.Capabilities.MaximumSessionExpiryInterval = m.expiry(name, strings.Fields(value)[0])
		},
	}
}

// orUnlimited returns n, or none if n is 0 or less, which means no limit in Mosquitto.
func orUnlimited(n, none int64) int64 {
	if n <= 0 {
		return none
	}
	return n
}

const day = 24 * time.Hour

// expiry reads 14d, 1m and the like.
func (m *mosquittoFile) expiry(name, value string) time.Duration {
	units := map[byte]time.Duration{'h': time.Hour, 'd': day, 'w': 7 * day, 'm': 30 * day, 'y': 365 * day}
	unit := units[value[len(value)-1]]
	n, ok := atoi(value)
	if unit == 0 || !ok || n < 1 || n > int64(math.MaxUint32*time.Second/unit) {
		m.fail(name, "%q is not valid; use a number followed by h, d, w, m or y", value)
		return 0
	}
	return time.Duration(n) * unit
}

func mosquittoPerListener(m *mosquittoFile, name, value string) {
	boolSetting(func(m *mosquittoFile, on bool) {
		if on && m.accessSeen {
			m.fail(name, "must appear before all other authentication and ACL settings")
		}
		m.perListener = on
	})(m, name, value)
}

// anonymousValues are our values for allow_anonymous.
var anonymousValues = map[bool]string{true: config.Everybody, false: config.Nobody}

// mosquittoAccessSettings are the access settings. They apply to all listeners or, with
// per_listener_settings, to the current one.
func mosquittoAccessSettings() map[string]mosquittoSetting {
	plugin := func(m *mosquittoFile, name, file string) {
		m.loadPlugin(file)
		if s := m.access(); isGoAuth(file) && !m.perListener { // a database applies to every listener
			m.goAuth = true
		} else if !m.importPlugin(s, file, m.lastFilePlugin) {
			s.restrictions = append(s.restrictions, restriction(name+" "+file, useFiles))
		}
	}
	return map[string]mosquittoSetting{
		"allow_anonymous": boolSetting(func(m *mosquittoFile, on bool) { m.access().anonymous = anonymousValues[on] }),
		"listener_allow_anonymous": boolSetting(onCurrentListener(func(l *mosquittoListener, on bool) {
			l.anonymous = anonymousValues[on]
		})),
		"password_file": stringSetting(func(m *mosquittoFile) *string {
			m.current.configured = m.current.configured || m.perListener
			return &m.access().passwordFile
		}),
		"acl_file": stringSetting(func(m *mosquittoFile) *string { return &m.access().aclFile }),
		"psk_file": func(m *mosquittoFile, name, value string) {
			m.access()
			ignoredSetting("it applies only to listeners with a psk_hint, which are disabled")(m, name, value)
		},
		"plugin": plugin, "auth_plugin": plugin,
		"global_plugin": func(m *mosquittoFile, name, file string) {
			if m.loadPlugin(file); !m.importPlugin(&m.security, file, m.lastFilePlugin) {
				m.security.restrictions = append(m.security.restrictions, restriction(name+" "+file, useFiles))
			}
		},
		"plugin_load": func(m *mosquittoFile, _, value string) {
			name, file, _ := strings.Cut(value, " ")
			m.loadPlugin(strings.TrimSpace(file))
			m.plugins[name], m.filePlugins[name] = m.lastPlugin, m.lastFilePlugin
		},
		"plugin_use": func(m *mosquittoFile, name, value string) {
			m.usedPlugins = append(m.usedPlugins, value)
			if file, loaded := m.plugins[value]; !loaded {
				m.fail(name, "%s is not defined by an earlier plugin_load", value)
			} else if !m.importPlugin(&m.current.security, file, m.filePlugins[value]) {
				unsupportedRestriction(useFiles)(m, name, value)
			}
		},
		"clientid_prefixes": func(m *mosquittoFile, name, value string) {
			if m.prefix = value; strings.ContainsAny(value, "*%") {
				m.security.restrictions = append(m.security.restrictions, restriction(name+" "+value, "a prefix without * and %"))
			}
		},
		"auth_plugin_deny_special_chars": ignoredSetting("Linnet does not support plugins"),
		"allow_zero_length_clientid": boolSetting(func(m *mosquittoFile, on bool) {
			c := &m.im.Config.Capabilities.Compatibilities
			c.RefuseEmptyClientIDs = c.RefuseEmptyClientIDs || !on
			if m.perListener && !on {
				m.im.warn("%s, allow_zero_length_clientid: clients without a client ID are refused on all listeners.", m.where())
			}
		}),
		"auto_id_prefix":          stringSetting(func(m *mosquittoFile) *string { return &m.im.Config.Capabilities.AssignedClientIDPrefix }),
		"listener_auto_id_prefix": ignoredSetting("clients without a client ID are assigned one chosen by the broker"),
	}
}

// importPlugin enables the replacement for a Mosquitto plugin, and reports whether there is one. s has the
// access settings that the plugin belongs to.
func (m *mosquittoFile) importPlugin(s *mosquittoSecurity, file string, reader *filePlugin) (replaced bool) {
	if reader != nil {
		s.filePlugins = append(s.filePlugins, reader)
		return true
	}
	if isDynamicSecurity(file) {
		s.dynamic = true
		return true
	}
	if strings.Contains(filepath.Base(file), "sparkplug_aware") {
		m.im.Config.Sparkplug = true
		return true
	}
	return strings.Contains(filepath.Base(file), "persist_sqlite")
}
