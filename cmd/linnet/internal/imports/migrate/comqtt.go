package migrate

import (
	"cmp"
	"math"
	"net/url"
	"strconv"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// comqtt imports the configuration file of comqtt's single-node or cluster binary.
func (im *importer) comqtt(text []byte) error {
	var q comqttFile
	given, err := config.Decode(im.File, text, q.keys())
	if err != nil {
		return err
	}
	im.comqttListeners(&q)
	if err := im.comqttAccess(&q); err != nil {
		return err
	}
	if q.bridge != 0 {
		if err := im.comqttBridge(q.bridgeFile); err != nil {
			return err
		}
	}
	im.comqttStore(&q)
	im.comqttCapabilities(&q.options)
	im.comqttLog(&q.log, given)
	im.comqttUnsupported(&q, given)
	return nil
}

func (im *importer) comqttListeners(q *comqttFile) {
	im.Config.Listeners = nil
	secure := q.tls.cert != "" || q.tls.key != ""
	add := func(protocol, address string) {
		l, path := im.addListener(config.NewListener("", protocol, cmp.Or(address, ":0")))
		if address == "" {
			im.note(path+".address", "comqtt uses a random port if none is specified.")
		}
		if l.Secure() {
			l.TLS = config.Certificates{CertFile: q.tls.cert, KeyFile: q.tls.key, CAFile: q.tls.ca, MinimumVersion: "1.2"}
			if q.tls.ca != "" {
				l.TLS.VerifyClient = config.Required
			}
		}
		if l.IsWebSocket() {
			im.openWebSocket(l, path)
		}
	}
	add(protocolOf(false, secure), q.tcp)
	add(protocolOf(true, secure), q.ws)
	if q.http != "" {
		add(config.HTTP, q.http)
		im.note(config.Element("listeners", 2)+".address", "This listener serves only statistics as JSON, without authentication, as in comqtt. Restrict "+
			"access to the address, or use 127.0.0.1.")
	}
	if q.quic != "" && q.tls.cert != "" {
		add(config.QUIC, q.quic)
	}
}

func (im *importer) comqttAccess(q *comqttFile) error {
	a := &im.Config.Access.Anonymous
	switch {
	case q.authWay == 0:
		*a = config.Everybody
		im.note("access.anonymous", "With auth.way 0, comqtt allows all clients. Linnet's default is loopback, which allows only clients on localhost.")
	case q.authData == 0:
		*a = config.Nobody
		im.note("access.anonymous", "With auth.way %d and auth.datasource 0, comqtt refuses all clients.", q.authWay)
	default:
		if err := im.comqttUsers(q.authData, q.authFile); err != nil {
			return err
		}
	}
	im.comqttBlacklist(q)
	return nil
}

// comqttBlacklist imports the file that comqtt consults before its data source. It has the format of an
// auth.Ledger.
func (im *importer) comqttBlacklist(q *comqttFile) {
	switch {
	case q.blacklist == "":
	case q.authWay == 0, q.authData == 0: // anyone its rules allow could connect
		im.skipMinor("auth.blacklist-path: comqtt ignores this file if auth.way or auth.datasource is 0. To use it, set access.ledger_file.")
	case im.Config.Access.Anonymous == config.Nobody && im.lacksACL(q.blacklist): // anyone its rules allow could do everything
		im.skipMinor("auth.blacklist-path: the file has no acl section, and the data source that provides permissions is missing. To use the file, set access.ledger_file.")
	default:
		im.Config.Access.LedgerFile = q.blacklist
		im.warnAt("access.ledger_file", "comqtt's blacklist file, unchanged. As in comqtt, the first matching rule applies. Unlike in comqtt, the most "+
			"specific filter within a rule applies, and anything that no rule covers is denied. To ban individual clients, you can also use linnet bans add.")
	}
}

// lacksACL reports whether a ledger file has no topic rules. It returns false for an unreadable file, which
// makes the broker fail at startup.
func (im *importer) lacksACL(path string) bool {
	text, err := im.readReferenced(path)
	var ledger struct {
		ACL []any `yaml:"acl"`
	}
	return err == nil && yaml.Unmarshal(text, &ledger) == nil && len(ledger.ACL) == 0
}

// ComqttEngines lists the store engines in the order of comqtt's storage-way numbers.
var ComqttEngines = []string{config.None, config.Bolt, config.Badger, config.Redis}

// RedisURL builds the URL of a Redis server. Without a password, the username is ignored.
func RedisURL(address, username, password string, db int64) config.Secret {
	u := url.URL{Scheme: "redis", Host: address, Path: "/" + strconv.FormatInt(db, 10)}
	if password != "" {
		u.User = url.UserPassword(username, password)
	}
	return config.NewSecret(u.String())
}

func (im *importer) comqttStore(q *comqttFile) {
	s := &im.Config.Store
	s.Engine = ComqttEngines[q.storage]
	switch s.Engine {
	case config.None:
		loss := ""
		if q.bridge != 0 {
			loss = " Without a store, messages queued for Kafka are lost on restart."
		}
		im.note("store.engine", "With storage-way 0, comqtt persists nothing. Linnet's default is pebble, which stores data in data_dir.%s", loss)
		return
	case config.Redis:
		if q.redis.password != "" {
			im.note("store.redis_url", "This URL contains a password. Make this file readable only by its owner, or move the URL to a separate file and set redis_url_file.")
		}
		s.RedisURL = RedisURL(q.redis.addr, q.redis.username, q.redis.password, q.redis.db)
		s.RedisName = q.redis.prefix
	default:
		im.note("store.engine", "The store's files are in data_dir. Linnet's default engine, pebble, is faster.")
	}
	im.skipMinor("storage-way: data stored by comqtt is not imported, because its record format is different.")
}

func (im *importer) comqttCapabilities(o *comqttOptions) {
	c := &im.Config.Capabilities
	im.Config.Sys.Interval = time.Duration(o.sysInterval) * time.Second
	if o.sessionExpiry < math.MaxUint32 {
		c.MaximumSessionExpiryInterval = max(time.Duration(o.sessionExpiry), 1) * time.Second
	}
	c.MaximumMessageExpiryInterval = time.Duration(o.messageExpiry) * time.Second
	if o.messageExpiry > 0 {
		im.note("capabilities.maximum_message_expiry_interval", "This also applies to retained messages, as in comqtt. Linnet's default is never.")
	}
	c.ReceiveMaximum = uint16(max(o.receiveMaximum, 1))
	c.MaximumQoS = byte(o.maximumQoS)
	c.MaximumPacketSize = uint32(o.packetSize)
	if o.packetSize == 0 || o.packetSize > config.MaxPacketSize {
		c.MaximumPacketSize = config.MaxPacketSize
		im.note("capabilities.maximum_packet_size", "comqtt has no limit, so this is the maximum that MQTT allows. Linnet's default is 16MiB.")
	}
	c.TopicAliasMaximum = uint16(o.aliases)
	c.RetainAvailable, c.WildcardSubscriptionAvailable = o.retain == 1, o.wildcard == 1
	c.SubscriptionIdentifierAvailable, c.SharedSubscriptionAvailable = o.ids == 1, o.shared == 1
	for name, available := range map[string]int64{"wildcard_subscription": o.wildcard, "subscription_identifiers": o.ids, "shared_subscription": o.shared} {
		if available == 0 {
			im.warnAt("capabilities."+name+"_available", "comqtt neither advertises nor enforces this setting; Linnet does both.")
		}
	}
	c.MinimumProtocolVersion = map[int64]string{4: "3.1.1", 5: "5.0"}[o.minimumVersion]
	c.MinimumProtocolVersion = cmp.Or(c.MinimumProtocolVersion, "3.1")
	c.Compatibilities = config.Compatibilities{
		LongClientIDs:        c.Compatibilities.LongClientIDs,
		ObscureNotAuthorized: o.obscure, PassiveClientDisconnect: o.passive, AlwaysReturnResponseInfo: o.alwaysReturn, RestoreSysInfo: o.sysInfos,
	}
}

func (im *importer) comqttLog(from *comqttLog, given func(string) bool) {
	l := &im.Config.Log
	if !from.enable {
		l.Output = "off"
		im.note("log.output", "comqtt does not log unless log.enable is set.")
		return
	}
	l.Format = []string{"text", "json"}[from.format]
	l.Level = levelName(from.level)
	if from.output > 0 && from.file != "" {
		l.Output, l.File = []string{"file", "both"}[from.output-1], from.file
		l.MaximumSize = cmp.Or(from.size, 100) << 20
		l.MaximumAge, l.MaximumBackups, l.Compress = time.Duration(from.age)*day, int(from.backups), from.compress
	}
	for _, theirs := range []string{"age", "backups"} {
		if given("log.max-" + theirs) {
			im.skipMinor("log.max-%s: comqtt ignores this setting and reads log.max%s instead. The Linnet equivalent is log.maximum_%s.", theirs, theirs, theirs)
		}
	}
}

// levelName returns the configuration value for a slog level.
func levelName(level int64) string {
	switch {
	case level < 0:
		return "debug"
	case level < 4:
		return "info"
	case level < 8:
		return "warn"
	}
	return "error"
}

func (im *importer) comqttUnsupported(q *comqttFile, given func(string) bool) {
	o := &q.options
	for _, m := range []struct {
		when bool
		text string
	}{
		{given("storage-path") && (q.storage == 1 || q.storage == 2), "storage-path: Linnet's store is always in the store subdirectory of data_dir."},
		{q.quic != "" && q.tls.cert == "", "mqtt.quic: QUIC requires a certificate. Add a quic listener with a certificate; see docs/guides/quic.md."},
		{q.pprof, "pprof-enable: comqtt serves profiles on all interfaces. Linnet serves them only on admin.address, under /debug/pprof/, and requires a login."},
		{q.dashboard, "dashboard-enable: the dashboard is always available on admin.address and requires a login."},
		{given("cluster"), "cluster: this broker starts as a single node. Use cluster.address instead of bind-addr and the ports, and cluster.machines " +
			"instead of members. Redis is not required. See docs/scale/cluster.md."},
		{given("mqtt.options.client-write-buffer-size") || given("mqtt.options.client-read-buffer-size"), "mqtt.options.client-write-buffer-size, " +
			"client-read-buffer-size: Linnet takes buffers from a shared pool only while a client has data to read or write. Set their sizes with " +
			"limits.read_buffer_size and limits.write_buffer_size."},
		{given("mqtt.options.capabilities.maximum-client-writes-pending"), "mqtt.options.capabilities.maximum-client-writes-pending: comqtt counts messages " +
			"and drops those over the limit, even at QoS 1 and 2. Linnet's limits.maximum_client_writes_pending counts bytes, and QoS 1 and 2 messages stay queued."},
		{o.inline, "mqtt.options.inline-client: publishing from Go code is always enabled."},
	} {
		if m.when {
			im.skipMinor("%s", m.text)
		}
	}
}
