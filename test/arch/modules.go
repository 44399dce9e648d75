package arch

// modules confines each third-party module, or a part of it, to the packages that use it.
var modules = []struct{ root, users patterns }{
	{"github.com/HdrHistogram/hdrhistogram-go", "bench/loadgen"},
	{"github.com/KimMachineGun/automemlimit", "~/serve ~/base/footprint"},
	{"github.com/bufbuild/protocompile", "internal/payload"},
	{"github.com/cockroachdb/pebble/v2", "hooks/storage/pebble"},
	{"github.com/cockroachdb/pebble/v2/vfs", "~/operations/* ~/replication/cluster test/crash"},
	{"github.com/coreos/go-oidc/v3", "~/identity/adminauth"},
	{"github.com/danielgtaylor/huma/v2", "rest ~/identity/brokerca ~/identity/userapi ~/integration/bridges ~/integration/sites ~/operations/alarms ~/operations/configapi"},
	{"github.com/dgraph-io/badger", "hooks/storage/badger"},
	{"github.com/expr-lang/expr", "hooks/rules/... internal/optionalfield"},
	{"github.com/fxamacker/cbor/v2", "internal/payload"},
	{"github.com/go-asn1-ber/asn1-ber", "~/identity/ldapauth"},
	{"github.com/go-jose/go-jose/v4", "hooks/auth/jwt ~/identity/adminauth"},
	{"github.com/go-ldap/ldap/v3", "~/identity/ldapauth"},
	{"github.com/go-sql-driver/mysql", "hooks/auth/mysql hooks/bridge/sql internal/mysqlurl test/testdb"},
	{"github.com/gobwas/httphead", "internal/wsdeflate"},
	{"github.com/gobwas/ws", "listeners internal/client internal/wsdeflate rest"},
	{"github.com/hashicorp/go-hclog", "~/replication/cluster"},
	{"github.com/hashicorp/raft", "~/replication/cluster"},
	{"github.com/hashicorp/yamux", "~/replication/cluster"},
	{"github.com/jackc/pgx/v5/pgconn", "hooks/auth/postgresql hooks/bridge/sql internal/pgurl test/testdb bench/bridge"}, // the rest of pgx is five times as large
	{"github.com/klauspost/compress/flate", "internal/wsdeflate"},
	{"github.com/klauspost/compress/gzhttp", "rest dashboard"},
	{"github.com/mholt/acmez/v3", "~/identity/acme"},
	{"github.com/pion", "listeners/coap"},
	{"github.com/plgd-dev/go-coap/v3", "listeners/coap"},
	{"github.com/prometheus/client_golang/prometheus", "metrics ~/serve ~/replication/replica ~/operations/* ~/integration/* " +
		"~/identity/access ~/identity/acme ~/identity/adminauth ~/identity/brokerca ~/identity/certificates ~/identity/dynsec"},
	{"github.com/quic-go/quic-go", "listeners/quic"},
	{"github.com/rabbitmq/amqp091-go", "hooks/bridge/rabbitmq bench/bridge"},
	{"github.com/redis/go-redis/v9", "internal/redisclient"},
	{"github.com/rogpeppe/go-internal/diff", "test/golden"},
	{"github.com/spf13/cobra", "~/command/* test/released"},
	{"github.com/spf13/pflag", "~/command/* test/released"},
	{"github.com/tinylib/msgp/msgp", "internal/payload"},
	{"github.com/twmb/franz-go", "hooks/bridge/kafka bench/bridge"},
	{"github.com/wneessen/go-mail", "~/operations/alarms"},
	{"github.com/yuin/goldmark", "dashboard/internal/manual"},
	{"go.etcd.io/bbolt", "hooks/storage/bolt"},
	{"go.opentelemetry.io/otel", "hooks/otel/... ~/serve"},
	{"go.opentelemetry.io/proto/otlp", "hooks/otel/otlphttp"},
	{"go.yaml.in/yaml/v4", "hooks/auth ~/config ~/imports/migrate"},
	{"golang.org/x/crypto", "hooks/auth/passwd"},
	{"golang.org/x/net", "internal/datagram"},
	{"golang.org/x/net/dns/dnsmessage", "test/testacme"},
	{"golang.org/x/oauth2", "hooks/bridge/webhook ~/identity/adminauth"},
	{"golang.org/x/sync", "hooks/auth/directory"},
	{"golang.org/x/sys", "internal/wholefile hooks/storage/internal/space ~/command/winservice ~/serve ~/replication/cluster test/crash bench/fleet"},
	{"golang.org/x/term", "~/base/cli ~/command/manage"},
	{"golang.org/x/text", "internal/textfile"},
	{"google.golang.org/protobuf", "hooks/bridge/rocketmq hooks/otel/otlphttp hooks/sparkplug internal/payload"},
}

func mayUseModule(importer, imported string) bool {
	for _, m := range modules {
		if (m.root + "/...").match(imported) && m.users.match(importer) {
			return true
		}
	}
	return false
}
