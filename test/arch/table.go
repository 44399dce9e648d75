package arch

import (
	"path"
	"slices"
	"strings"
)

const module = "github.com/linnetmq/linnet"

// importRule lists what the packages matching a pattern may import besides the standard library.
type importRule struct {
	packages string   // relative to the module; * matches one level
	may      []string // patterns for our packages; "**" matches all
	modules  []string // third-party modules; "**" matches all
}

// core lists the broker's packages, which hooks and other outer packages may import.
var core = []string{"mqtt", "packets", "topics"}

// importRules is the table of allowed imports. The first rule that matches a package applies. A package
// without a rule fails the test, and so does a rule without a package. Keep each rule as narrow as possible.
var importRules = []importRule{
	{packages: "packets"},
	{packages: "topics"},
	{packages: "mqtt/internal/bucket"},
	{packages: "mqtt/internal/clock", may: []string{"internal/pause"}},
	{packages: "mqtt/internal/usage", may: []string{"topics"}},
	{packages: "mqtt/internal/history", may: []string{"mqtt/internal/usage", "mqtt/internal/bucket", "mqtt/internal/clock", "packets", "topics"}},
	{packages: "mqtt/internal/interest", may: []string{"mqtt/internal/clock", "mqtt/internal/linkproto", "packets", "topics"}},
	{packages: "mqtt/internal/linkproto", may: []string{"packets"}},
	{packages: "mqtt/internal/migration", may: []string{"mqtt/internal/clock", "mqtt/internal/linkproto", "packets", "topics"}},
	{packages: "mqtt/internal/retainsync", may: []string{"mqtt/internal/linkproto"}},
	{packages: "mqtt/internal/delayed", may: []string{"mqtt/internal/usage", "mqtt/internal/bucket", "mqtt/internal/clock", "packets"}},
	{packages: "mqtt", may: []string{"internal/accessext", "internal/pause", "internal/duration", "mqtt/internal/*", "internal/hangup", "packets", "topics", "internal/buffer", "internal/workerpool", "internal/loopback", "internal/ratelimit", "internal/socket", "internal/wrongport"}},
	{packages: "listeners", may: []string{"internal/tlsrecord", "internal/pause", "internal/yield", "internal/hangup", "internal/bare", "internal/workerpool", "internal/loopback", "internal/origin", "internal/ratelimit", "internal/retry", "internal/wrongport"}, modules: []string{"github.com/gobwas/ws"}},
	{packages: "listeners/coap", may: append([]string{"internal/pause", "internal/boundedmap", "internal/client", "internal/datagram", "internal/ratelimit"}, core...), modules: []string{"github.com/plgd-dev/go-coap/v3", "github.com/pion"}},
	{packages: "listeners/quic", may: []string{"internal/pause", "internal/datagram", "internal/ratelimit", "mqtt"}, modules: []string{"github.com/quic-go/quic-go"}},
	{packages: "listeners/tlsconf", may: []string{"internal/wholefile", "internal/filewatch", "internal/pemfile", "internal/textfile"}},
	{packages: "mqtttest", may: []string{"mqtt", "packets", "topics", "listeners", "hooks/auth", "internal/client"}},

	{packages: "hooks/auth/directory", may: append([]string{"hooks/auth/internal/rulewarning", "hooks/auth", "hooks/auth/internal/cachecheck", "hooks/auth/passwd", "hooks/auth/verified", "internal/ratelimit", "internal/yield"}, core...), modules: []string{"golang.org/x/sync"}},
	{packages: "hooks/auth/verified", may: core},
	{packages: "hooks/auth/internal/cachecheck", may: []string{"internal/ratelimit"}},
	{packages: "hooks/auth/internal/rulewarning", may: []string{"hooks/auth", "internal/topictemplate"}},
	{packages: "hooks/auth/internal/*", may: []string{"hooks/auth", "hooks/auth/directory", "hooks/auth/internal/placeholder"}},
	{packages: "hooks/auth/postgresql", may: []string{"hooks/auth/directory", "hooks/auth/internal/sqlusers", "internal/pgurl"}, modules: []string{"github.com/jackc/pgx/v5/pgconn"}}, // the rest of pgx is five times as large
	{packages: "hooks/auth/mysql", may: []string{"hooks/auth/directory", "hooks/auth/internal/sqlusers", "internal/mysqlurl"}, modules: []string{"github.com/go-sql-driver/mysql"}},
	{packages: "hooks/auth/httpauth", may: []string{"internal/outbound", "hooks/auth/internal/tenantfield", "hooks/auth", "hooks/auth/directory", "hooks/auth/internal/placeholder", "internal/hosts", "mqtt"}},
	{packages: "hooks/auth/tlsid", may: append([]string{"internal/clientcert"}, core...)},
	{packages: "hooks/auth/jwt", may: append([]string{"hooks/auth/internal/rulewarning", "internal/outbound", "hooks/auth/internal/tenantfield", "hooks/auth", "internal/hosts"}, core...), modules: []string{"github.com/go-jose/go-jose/v4"}},
	{packages: "hooks/auth/redis", may: []string{"hooks/auth/internal/tenantfield", "hooks/auth", "hooks/auth/directory", "internal/redisurl"}, modules: []string{"github.com/redis/go-redis/v9"}},
	{packages: "hooks/auth", may: append([]string{"internal/topictemplate", "internal/clientcert", "internal/erlang", "internal/filewatch", "internal/textfile"}, core...), modules: []string{"golang.org/x/crypto", "go.yaml.in/yaml/v4"}}, // mqtttest exposes it to users
	{packages: "hooks/auth/passwd", may: []string{"internal/filewatch", "internal/textfile", "internal/wholefile"}, modules: []string{"golang.org/x/crypto"}},
	{packages: "hooks/storage", may: append([]string{"hooks/storage/kv", "internal/retry", "internal/yield"}, core...)},
	{packages: "hooks/storage/kv", may: []string{"internal/retry"}},
	{packages: "hooks/storage/kv/kvtest", may: []string{"hooks/storage/kv", "hooks/storage/memory", "test/need"}},
	{packages: "hooks/storage/internal/*", may: []string{"hooks/storage/kv", "internal/retry"}, modules: []string{"**"}},
	{packages: "hooks/storage/storagetest", may: append([]string{"test/need"}, core...)},
	{packages: "hooks/storage/*", may: append([]string{"hooks/storage", "hooks/storage/kv", "hooks/storage/internal/*", "internal/redisurl", "internal/retry"}, core...), modules: []string{"**"}},
	{packages: "hooks/otel", may: core, modules: []string{"go.opentelemetry.io/otel"}},
	{packages: "hooks/otel/otlphttp", may: []string{"internal/outbound", "internal/hosts", "internal/retry"}, modules: []string{"go.opentelemetry.io/otel", "go.opentelemetry.io/proto/otlp", "google.golang.org/protobuf"}},
	{packages: "hooks/webhook", may: append([]string{"internal/eventpost", "internal/retry"}, core...)},
	{packages: "hooks/bridge", may: append([]string{"internal/lease", "hooks/webhook", "internal/client", "internal/jsonstring", "internal/retry", "listeners"}, core...)}, // events are the JSON of webhooks
	{packages: "hooks/bridge/internal/leasetest", may: []string{"hooks/bridge", "hooks/bridge/bridgetest", "internal/lease"}},
	{packages: "hooks/bridge/internal/*", may: []string{"hooks/bridge"}},
	{packages: "hooks/bridge/webhook", may: []string{"internal/outbound", "hooks/bridge", "hooks/bridge/internal/*", "hooks/webhook", "internal/eventpost", "internal/hosts", "internal/jsonstring", "internal/quote"}, modules: []string{"golang.org/x/oauth2"}},
	{packages: "hooks/bridge/bridgetest", may: []string{"hooks/bridge", "hooks/storage", "hooks/storage/*", "internal/client", "mqtt", "mqtttest", "packets", "test/testport", "test/need"}},
	{packages: "hooks/bridge/sql", may: []string{"internal/lease", "hooks/bridge", "hooks/bridge/internal/*", "internal/mysqlurl", "internal/pgurl", "internal/quote", "internal/retry"}, modules: []string{"github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5/pgconn"}},
	{packages: "hooks/bridge/*", may: append([]string{"internal/pause", "internal/outbound", "internal/lease", "hooks/bridge", "hooks/bridge/internal/*", "hooks/source", "internal/client", "internal/retry"}, core...), modules: []string{"**"}},
	{packages: "hooks/source", may: append([]string{"hooks/bridge", "internal/quote", "internal/ratelimit", "internal/retry"}, core...)},                                                                                                // for its templates
	{packages: "hooks/rules", may: append([]string{"internal/lease", "internal/pause", "hooks/bridge", "hooks/rules/internal/value", "internal/emqxsql", "internal/suggest"}, core...), modules: []string{"github.com/expr-lang/expr"}}, // it filters a bridge's messages
	{packages: "hooks/rules/internal/value", may: []string{"internal/jsonstring"}, modules: []string{"github.com/expr-lang/expr"}},
	{packages: "hooks/emqx", may: append([]string{"internal/topictemplate"}, core...)},
	{packages: "hooks/limits", may: append([]string{"internal/ratelimit", "internal/wholefile"}, core...)},
	{packages: "hooks/auth/guard", may: append([]string{"hooks/auth/internal/cachecheck", "hooks/auth/verified", "internal/boundedmap", "internal/ratelimit", "internal/yield"}, core...)},
	{packages: "hooks/*", may: core, modules: []string{"**"}},

	{packages: "metrics", may: core, modules: []string{"**"}},
	{packages: "dashboard", may: []string{"dashboard/internal/manual", "mqtt", "rest"}, modules: []string{"github.com/klauspost/compress/gzhttp"}},
	{packages: "dashboard/internal/manual", may: []string{"docs"}, modules: []string{"github.com/yuin/goldmark"}},
	{packages: "dashboard/internal/manual/gen", may: []string{"dashboard/internal/manual"}},
	{packages: "rest/adapt", may: append([]string{"hooks/auth", "hooks/auth/passwd", "hooks/bridge", "hooks/limits", "hooks/rules", "rest/adapt/ruleview", "rest"}, core...)},
	{packages: "rest/adapt/ruleview", may: []string{"hooks/bridge", "hooks/rules", "packets", "rest", "topics"}},
	{packages: "rest/internal/browse", may: []string{"mqtt", "rest/internal/traffic", "topics"}},
	{packages: "rest/internal/compat", may: append([]string{"rest/internal/scan"}, core...)},
	{packages: "rest/internal/fanout", may: []string{"internal/retry"}},
	{packages: "rest/internal/format", may: []string{"internal/textfile", "packets"}},
	{packages: "rest/internal/recorder", may: []string{"internal/hangup", "internal/textfile", "mqtt", "packets", "rest/internal/format"}},
	{packages: "rest/internal/scan", may: []string{"mqtt"}},
	{packages: "rest/internal/traffic", may: append([]string{"rest/internal/format"}, core...)},
	{packages: "internal/restext", modules: []string{"github.com/danielgtaylor/huma/v2"}},
	{packages: "rest", may: append([]string{"internal/accessext", "internal/hangup", "internal/restext", "rest/internal/*", "internal/client", "internal/quote", "internal/ratelimit", "internal/textfile", "internal/wholefile"}, core...), modules: []string{"**"}},

	// The binary: each package imports only those below it.
	{packages: "cmd/linnet", may: []string{"cmd/linnet/internal/commands"}},
	{packages: "cmd/linnet/internal/listcommands", may: []string{"cmd/linnet/internal/commands", "test/released"}},
	{packages: "cmd/linnet/internal/commanddocs", may: []string{"cmd/linnet/internal/commands", "cmd/linnet/internal/config", "bench/loadgen"}, modules: []string{"github.com/spf13"}},
	{packages: "cmd/linnet/internal/manpage", may: []string{"cmd/linnet/internal/commands"}, modules: []string{"github.com/spf13"}},
	{packages: "cmd/linnet/internal/commands", may: []string{"cmd/linnet/internal/*", "bench/loadgen", "rest"}, modules: []string{"github.com/spf13"}},
	{packages: "cmd/linnet/internal/homeassistant", may: []string{"internal/outbound", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/serve", "hooks/auth/passwd", "internal/retry", "internal/wholefile"}, modules: []string{"github.com/spf13/cobra"}},
	{packages: "cmd/linnet/internal/winservice", may: []string{"cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/logfile", "cmd/linnet/internal/migrate", "cmd/linnet/internal/serve", "internal/retry"}, modules: []string{"github.com/spf13/cobra", "golang.org/x/sys"}},
	{packages: "cmd/linnet/internal/serve", may: append([]string{"internal/outbound", "internal/bare", "internal/restext", "cmd/linnet/internal/adminauth", "cmd/linnet/internal/acme", "cmd/linnet/internal/backups", "listeners/tlsconf", "cmd/linnet/internal/access", "cmd/linnet/internal/alarms", "cmd/linnet/internal/bridges", "cmd/linnet/internal/certificates", "cmd/linnet/internal/cli", "cmd/linnet/internal/cluster", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/logfile", "cmd/linnet/internal/members", "cmd/linnet/internal/migrate", "cmd/linnet/internal/replica", "cmd/linnet/internal/stores", "dashboard", "hooks/emqx", "hooks/limits", "hooks/otel", "hooks/otel/otlphttp", "hooks/storage/kv", "internal/clientcert", "internal/loopback", "internal/wholefile", "internal/payload", "internal/pemfile", "listeners", "metrics", "rest", "hooks/sparkplug", "listeners/coap", "listeners/quic"}, core...), modules: []string{"github.com/KimMachineGun/automemlimit", "github.com/prometheus/client_golang/prometheus", "github.com/spf13", "go.opentelemetry.io/otel", "golang.org/x/sys"}},
	{packages: "cmd/linnet/internal/setup", may: []string{"cmd/linnet/internal/acme", "cmd/linnet/internal/userdb", "cmd/linnet/internal/access", "cmd/linnet/internal/certificates", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/migrate", "hooks/auth/passwd", "internal/pemfile", "internal/wholefile"}, modules: []string{"github.com/spf13"}},
	{packages: "cmd/linnet/internal/alarms", may: []string{"internal/outbound", "internal/boundedmap", "internal/filewatch", "cmd/linnet/internal/config", "internal/eventpost", "internal/loopback", "internal/retry", "internal/textfile", "mqtt", "packets", "rest"}, modules: []string{"github.com/cockroachdb/pebble/v2/vfs", "github.com/wneessen/go-mail", "github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/members", may: []string{"cmd/linnet/internal/certificates", "cmd/linnet/internal/cli", "cmd/linnet/internal/cluster", "cmd/linnet/internal/config", "cmd/linnet/internal/replica", "internal/clientcert", "internal/conninfo", "internal/loopback", "internal/retry", "listeners", "mqtt", "rest"}, modules: []string{"github.com/cockroachdb/pebble/v2/vfs", "github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/replica", may: append([]string{"internal/tlsrecord", "cmd/linnet/internal/adminauth", "cmd/linnet/internal/acme", "internal/restext", "listeners/tlsconf", "cmd/linnet/internal/access", "cmd/linnet/internal/certificates", "cmd/linnet/internal/cli", "cmd/linnet/internal/cluster", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/stores", "hooks/auth/passwd", "hooks/limits", "hooks/storage/kv", "internal/filewatch", "internal/retry", "internal/wholefile", "listeners", "rest", "internal/datagram", "internal/edge", "internal/socket"}, core...), modules: []string{"github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/bridges", may: append([]string{"internal/outbound", "internal/client", "internal/lease", "cmd/linnet/internal/config", "cmd/linnet/internal/tables", "hooks/bridge", "hooks/bridge/*", "hooks/rules", "hooks/source", "hooks/webhook", "internal/payload", "internal/pemfile", "internal/quote", "rest/adapt/ruleview", "rest", "rest/adapt", "listeners/quic"}, core...), modules: []string{"github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/adminauth", may: []string{"internal/retry", "internal/outbound", "cmd/linnet/internal/config", "dashboard", "hooks/auth/passwd", "internal/loopback", "internal/pemfile", "internal/ratelimit", "internal/textfile", "rest"}, modules: []string{"github.com/coreos/go-oidc/v3", "github.com/go-jose/go-jose/v4", "github.com/prometheus/client_golang/prometheus", "golang.org/x/oauth2"}},
	{packages: "cmd/linnet/internal/tables", may: []string{"cmd/linnet/internal/config", "internal/filewatch", "internal/mysqlurl", "internal/pgurl", "internal/retry", "internal/textfile"}, modules: []string{"github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/access", may: append([]string{"internal/accessext", "internal/topictemplate", "internal/clientcert", "hooks/emqx", "hooks/sparkplug", "internal/outbound", "cmd/linnet/internal/ldapauth", "cmd/linnet/internal/dynsec", "cmd/linnet/internal/userapi", "internal/restext", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/manage", "cmd/linnet/internal/migrate", "cmd/linnet/internal/userdb", "hooks/auth", "hooks/auth/*", "hooks/limits", "hooks/notices", "internal/loopback", "internal/pemfile", "internal/textfile", "internal/wholefile", "listeners", "rest", "rest/adapt"}, core...), modules: []string{"github.com/prometheus/client_golang/prometheus", "github.com/redis/go-redis/v9", "github.com/spf13/cobra", "golang.org/x/term"}},
	{packages: "cmd/linnet/internal/certificates", may: []string{"internal/clientcert", "cmd/linnet/internal/acme", "cmd/linnet/internal/cli", "cmd/linnet/internal/cluster", "cmd/linnet/internal/config", "hooks/auth/tlsid", "internal/pemfile", "internal/textfile", "internal/wholefile", "listeners/tlsconf", "mqtt", "rest"}, modules: []string{"github.com/prometheus/client_golang/prometheus", "github.com/spf13/cobra"}},
	{packages: "cmd/linnet/internal/backups", may: []string{"cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/stores", "hooks/storage", "internal/bytesize", "internal/wholefile", "mqtt", "rest"}, modules: []string{"github.com/cockroachdb/pebble/v2/vfs", "github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/stores", may: []string{"cmd/linnet/internal/cluster", "internal/wholefile", "internal/bytesize", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/migrate/mosquittodb", "hooks/storage", "hooks/storage/*", "internal/yield", "mqtt", "rest"}, modules: []string{"github.com/cockroachdb/pebble/v2/vfs", "github.com/spf13/cobra", "github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/manage", may: []string{"internal/restext", "internal/outbound", "cmd/linnet/internal/userdb", "cmd/linnet/internal/userfiles", "hooks/auth/passwd", "internal/duration", "internal/bytesize", "internal/retry", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "internal/client", "internal/pemfile", "internal/textfile", "mqtt", "packets", "rest", "topics", "listeners/quic"}, modules: []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/term"}},
	{packages: "cmd/linnet/internal/pubsub", may: []string{"internal/duration", "cmd/linnet/internal/cli", "internal/client", "internal/payload", "internal/pemfile", "internal/retry", "internal/textfile", "mqtt", "packets", "topics", "listeners/quic"}, modules: []string{"github.com/spf13/cobra", "github.com/spf13/pflag"}},
	{packages: "cmd/linnet/internal/userfiles", may: []string{"cmd/linnet/internal/migrate", "cmd/linnet/internal/userdb", "hooks/auth", "hooks/auth/passwd", "topics"}},
	{packages: "cmd/linnet/internal/migrate", may: []string{"internal/pemfile", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "cmd/linnet/internal/migrate/hocon", "hooks/auth", "hooks/auth/passwd", "hooks/limits", "internal/emqxsql", "internal/erlang", "internal/loopback", "internal/origin", "internal/suggest", "internal/textfile", "topics"}, modules: []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "go.yaml.in/yaml/v4"}},
	{packages: "cmd/linnet/internal/migrate/hocon", may: []string{"internal/textfile"}},
	{packages: "cmd/linnet/internal/dynsec", may: append([]string{"cmd/linnet/internal/userdb", "hooks/auth/passwd", "internal/textfile", "internal/wholefile"}, core...), modules: []string{"github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/migrate/mosquittodb", may: core},
	{packages: "cmd/linnet/internal/userapi", may: []string{"cmd/linnet/internal/userdb", "hooks/auth", "hooks/auth/passwd", "internal/restext", "internal/textfile", "mqtt"}, modules: []string{"github.com/danielgtaylor/huma/v2", "golang.org/x/text"}},
	{packages: "cmd/linnet/internal/ldapauth", may: []string{"mqtt", "internal/outbound", "cmd/linnet/internal/config", "hooks/auth", "hooks/auth/directory", "internal/hosts", "internal/loopback", "internal/pemfile"}, modules: []string{"github.com/go-ldap/ldap/v3", "github.com/go-asn1-ber/asn1-ber"}},
	{packages: "cmd/linnet/internal/userdb", may: append([]string{"internal/topictemplate", "hooks/auth", "hooks/auth/guard", "hooks/auth/passwd"}, core...)},
	{packages: "cmd/linnet/internal/acme", may: []string{"internal/outbound", "cmd/linnet/internal/cli", "cmd/linnet/internal/config", "cmd/linnet/internal/datadir", "internal/pemfile", "internal/retry", "internal/wholefile", "listeners", "rest"}, modules: []string{"github.com/mholt/acmez/v3", "github.com/prometheus/client_golang/prometheus"}},
	{packages: "cmd/linnet/internal/datadir", may: []string{"cmd/linnet/internal/cli", "internal/loopback", "internal/wholefile"}},
	{packages: "cmd/linnet/internal/logfile"},
	{packages: "cmd/linnet/internal/config/gen", may: []string{"cmd/linnet/internal/config"}},
	{packages: "cmd/linnet/internal/config", may: []string{"internal/topictemplate", "internal/outbound", "internal/wholefile", "internal/bytesize", "internal/duration", "internal/hosts", "internal/loopback", "internal/origin", "internal/payload", "internal/suggest", "internal/textfile", "mqtt", "topics"}, modules: []string{"go.yaml.in/yaml/v4"}},
	{packages: "cmd/linnet/internal/cluster", may: []string{"internal/filewatch", "internal/edge", "hooks/storage/kv", "hooks/storage/pebble", "internal/loopback", "internal/pemfile", "internal/retry", "internal/wholefile", "listeners/tlsconf"}, modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/go-hclog", "github.com/hashicorp/yamux", "github.com/cockroachdb/pebble/v2/vfs", "golang.org/x/sys"}},
	{packages: "cmd/linnet/internal/cli", may: []string{"internal/bytesize", "internal/duration", "internal/suggest", "internal/textfile"}, modules: []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/term"}},

	// Foundations.
	{packages: "docs"},
	{packages: "internal/bare"},
	{packages: "internal/boundedmap"},
	{packages: "internal/buffer"},
	{packages: "internal/client", may: []string{"internal/pause", "internal/hosts", "packets", "topics"}, modules: []string{"github.com/gobwas/ws"}},
	{packages: "internal/clientcert"},
	{packages: "internal/conninfo", may: []string{"internal/clientcert", "internal/loopback"}},
	{packages: "internal/edge", may: []string{"internal/pause", "internal/buffer", "internal/conninfo", "internal/hangup", "internal/loopback", "internal/ratelimit", "internal/socket", "packets"}},
	{packages: "internal/workerpool"},
	{packages: "internal/bytesize"},
	{packages: "internal/duration"},
	{packages: "internal/erlang"},
	{packages: "internal/datagram", may: []string{"internal/hangup", "internal/ratelimit"}, modules: []string{"golang.org/x/net"}},
	{packages: "internal/eventpost", may: []string{"internal/outbound", "internal/lease", "internal/hosts", "internal/quote", "internal/retry"}},
	{packages: "internal/filewatch"},
	{packages: "internal/hangup"},
	{packages: "internal/pause"},
	{packages: "internal/tlsrecord"},
	{packages: "internal/yield"},
	{packages: "internal/hosts"},
	{packages: "internal/loopback"},
	{packages: "internal/mysqlurl", may: []string{"internal/hosts", "internal/pemfile"}, modules: []string{"github.com/go-sql-driver/mysql"}},
	{packages: "internal/origin"},
	{packages: "internal/payload", may: []string{"internal/boundedmap", "internal/textfile", "topics"}, modules: []string{"github.com/bufbuild/protocompile", "github.com/fxamacker/cbor/v2", "github.com/tinylib/msgp/msgp", "google.golang.org/protobuf"}},
	{packages: "internal/outbound", may: []string{"internal/pemfile"}},
	{packages: "internal/pemfile", may: []string{"internal/textfile"}},
	{packages: "internal/pgurl", may: []string{"internal/hosts"}, modules: []string{"github.com/jackc/pgx/v5/pgconn"}},
	{packages: "internal/ratelimit", may: []string{"internal/boundedmap"}},
	{packages: "internal/redisurl", may: []string{"internal/hosts"}, modules: []string{"github.com/redis/go-redis/v9"}},
	{packages: "internal/emqxsql", may: []string{"packets", "topics"}},
	{packages: "internal/quote"},
	{packages: "internal/jsonstring"},
	{packages: "internal/lease"},
	{packages: "internal/retry"},
	{packages: "internal/socket", may: []string{"packets", "internal/tlsrecord", "internal/bare", "internal/buffer"}},
	{packages: "internal/suggest"},
	{packages: "internal/accessext", may: []string{"packets"}},
	{packages: "internal/topictemplate", may: []string{"topics"}},
	{packages: "internal/textfile"},
	{packages: "internal/wholefile"},
	{packages: "internal/wrongport", may: []string{"packets"}},

	// Tests, benchmarks and development tools.
	{packages: "bench/internal/rawclient", may: []string{"internal/client", "packets"}},
	{packages: "bench/loadgen", may: []string{"internal/bytesize", "internal/duration", "packets", "internal/bare", "internal/yield"}, modules: []string{"github.com/HdrHistogram/hdrhistogram-go"}},
	{packages: "bench/testbroker", may: []string{"packets", "mqtt", "listeners", "hooks/auth", "hooks/storage", "hooks/storage/pebble"}},
	{packages: "bench/compare", may: []string{"test/brokerproc", "bench/loadgen", "internal/client", "packets", "test/testcert", "test/testport"}},
	{packages: "bench/bridge", may: append([]string{"test/brokerproc", "bench/internal/rawclient", "internal/mysqlurl", "listeners", "hooks/auth", "rest", "test/testdb", "test/testport"}, core...), modules: []string{"github.com/jackc/pgx/v5/pgconn", "github.com/rabbitmq/amqp091-go", "github.com/twmb/franz-go"}},
	{packages: "bench/rules", may: []string{"test/brokerproc", "bench/internal/rawclient", "packets", "test/testport"}},
	{packages: "bench/regression", may: []string{"test/brokerproc", "bench/internal/rawclient", "packets", "test/testport"}},
	{packages: "bench/growth", may: []string{"test/brokerproc", "bench/internal/rawclient", "packets"}},
	{packages: "bench/cluster", may: []string{"hooks/auth/passwd", "test/brokerproc", "bench/internal/rawclient", "bench/loadgen", "packets", "test/testport"}},
	{packages: "bench/cost", may: []string{"test/brokerproc", "test/testport"}},
	{packages: "bench/tenants", may: []string{"test/brokerproc", "bench/internal/rawclient", "hooks/auth", "listeners", "mqtt", "packets"}},
	{packages: "bench/history", may: []string{"test/brokerproc", "bench/internal/rawclient", "hooks/auth", "hooks/storage", "hooks/storage/pebble", "listeners", "mqtt", "packets"}},
	{packages: "bench/members", may: []string{"test/brokerproc", "bench/internal/rawclient", "hooks/auth", "hooks/storage", "hooks/storage/pebble", "listeners", "mqtt", "packets"}},
	{packages: "test/arch"},
	{packages: "test/brokerproc"},
	{packages: "test/conformance"},
	{packages: "test/conformance/gen", may: []string{"test/conformance"}},
	{packages: "test/crash", may: append([]string{"hooks/storage/kv", "hooks/storage/pebble", "internal/retry", "test/testcert", "test/brokerproc", "test/need", "test/testport", "listeners", "hooks/auth"}, core...), modules: []string{"github.com/cockroachdb/pebble/v2/vfs", "golang.org/x/sys"}},
	{packages: "test/crash/refusing", may: []string{"hooks/bridge/bridgetest", "packets", "test/crash", "test/program"}},
	{packages: "test/crash/cmd", may: []string{"test/crash"}},
	{packages: "test/crash/upgrade", may: []string{"test/crash"}},
	{packages: "test/dirsync"},
	{packages: "test/edgetest", may: []string{"internal/edge", "listeners", "mqtt"}},
	{packages: "test/interop", may: append([]string{"listeners"}, core...)},
	{packages: "test/library"},
	{packages: "test/matrix"},
	{packages: "test/need"},
	{packages: "test/program", may: []string{"test/need"}},
	{packages: "test/suite", may: []string{"test/program"}},
	{packages: "test/logbuffer"},
	{packages: "test/proxytest", may: []string{"listeners", "mqtt", "mqtttest", "packets"}},
	{packages: "test/readme", may: []string{"test/testport"}},
	{packages: "test/released", may: []string{"mqtt", "rest", "test/program"}, modules: []string{"github.com/spf13"}},
	{packages: "test/testacme", may: []string{"test/brokerproc", "test/testcert", "test/testport", "test/need"}, modules: []string{"golang.org/x/net/dns/dnsmessage"}},
	{packages: "test/testcert"},
	{packages: "test/testport"},
	{packages: "test/testdb", may: []string{"test/testcert", "test/testport", "test/need"}, modules: []string{"github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5/pgconn", "github.com/redis/go-redis/v9"}},
	{packages: "test/typecheck"},
	{packages: "test/udptest", may: []string{"internal/datagram"}},
}

// ruleFor returns the rule for one of our packages, or nil. rel is the package's path relative to the module.
func ruleFor(rel string) *importRule {
	for i := range importRules {
		if ok, _ := path.Match(importRules[i].packages, rel); ok {
			return &importRules[i]
		}
	}
	return nil
}

// allows reports whether the rule permits an import path.
func (r *importRule) allows(imported string) bool {
	if rel, ours := strings.CutPrefix(imported, module+"/"); ours {
		return slices.ContainsFunc(r.may, func(pattern string) bool {
			ok, _ := path.Match(pattern, rel)
			return ok || pattern == "**"
		})
	}
	if first, _, _ := strings.Cut(imported, "/"); !strings.Contains(first, ".") { //arch:ok an import path
		return true // the standard library
	}
	return slices.ContainsFunc(r.modules, func(m string) bool {
		return m == "**" || imported == m || strings.HasPrefix(imported, m+"/")
	})
}
