package main

// Divisors for the rows.
const (
	thousand = 1e3
	million  = 1e6
)

// features are the tables of the feature benchmarks.
var features = []feature{
	{"history", []string{"CPU time added by a history", "Percent"}, []command{
		{"go run ./bench/history -kept 0 -sent 100000", []outputRow{
			{label: "500 publishers send single messages", pattern: `(?s)from 500 publishers.*?median: (\S+) %`},
			{label: "10 publishers have 64 in flight each", pattern: `(?s)from 10 publishers.*?median: (\S+) %`},
		}},
	}},
	{"tenants", []string{"CPU µs per message", "Without tenants", "With tenants", "With quotas"}, []command{
		{"go run ./bench/tenants -rounds 1", []outputRow{
			tenantsRow("Single messages, QoS 1", "QoS 1, 1 per write"),
			tenantsRow("Batches of 100, QoS 1", "QoS 1, 100 per write"),
		}},
	}},
	{"rules", []string{"Rules", "CPU µs per message"}, []command{
		{"go run ./bench/rules", []outputRow{
			rulesRow("None", "no rule"),
			rulesRow("100 on other topics", "100 on other topics"),
			rulesRow("One whose condition is false", "1 that is false"),
			rulesRow("100 whose conditions are false", "100 that are false"),
			rulesRow("One that publishes", "1 that publishes"),
		}},
	}},
	{"consumers", []string{"Queue", "Drained per second", "CPU µs per drained message", "Peak memory in MB when full", "After the drain"}, []command{
		{"go run ./bench/consumers", []outputRow{
			consumersRow("A durable session", "session"),
			consumersRow("A group of four workers", "group"),
			consumersRow("An ordered group of four", "ordered"),
		}},
	}},
	{"outcomes", []string{"Rule", "CPU µs per command"}, []command{
		{"go run ./bench/outcomes", []outputRow{
			{label: "None", pattern: `^no rule +(\S+)`},
			{label: "On other topics", pattern: `^other topics +(\S+)`},
			{label: "`events: [dropped]`, and nothing is dropped", pattern: `^dropped +(\S+)`},
			{label: "Both events, with a JSON receipt for each command that is stored, published and delivered", pattern: `^all outcomes +(\S+)`},
		}},
	}},
	{"forwarding", []string{"CPU µs per message", "Forwarded immediately", "Forwarded from a backlog"}, []command{
		{`go run ./bench/bridge -mosquitto "$(command -v mosquitto)"`, []outputRow{
			bridgeRow("Linnet to Kafka", "Linnet to Kafka"),
			bridgeRow("Linnet to MQTT", "Linnet to MQTT"),
			bridgeRow("The same with `store.engine: none`", "Linnet to MQTT[^\n]*\n  without a store"),
			bridgeRow("Mosquitto to MQTT, without persistence", "Mosquitto to MQTT"),
		}},
	}},
	{"logins", []string{"Backend", "Uncached logins per second"}, []command{
		{"go test -run - -bench BenchmarkLogin ./hooks/auth", []outputRow{
			loginsRow("PostgreSQL", "/postgresql"), loginsRow("MySQL", "/mysql"), loginsRow("Redis", "/redis"), loginsRow("HTTP", "/http"),
		}},
		{"go test -run - -bench BenchmarkLogin ./cmd/linnet/internal/identity/ldapauth", []outputRow{loginsRow("OpenLDAP over `ldaps`", "")}},
	}},
	{"hashes", []string{"Hash, with Linnet's parameters", "Milliseconds per password"}, []command{
		{"go test -run - -bench BenchmarkVerify ./hooks/auth/passwd", []outputRow{
			millisecondsRow("Argon2id", "Verify/argon2id"), millisecondsRow("PBKDF2", "Verify/pbkdf2-sha512"), millisecondsRow("bcrypt", "Verify/bcrypt"),
		}},
	}},
	{"restart", []string{"Case", "Seconds", "CPU ms per client"}, []command{
		{"make restart", []outputRow{
			{"A broker with 100,000 sessions and 1,000,000 retained messages resumes the first session after a `kill -9`", `first session resumed after (\S+)`, million},
		}},
		{"go run ./bench/cluster -failover -generated -clients 5000 -rounds 1 ./linnet", []outputRow{
			{label: "5,000 TLS clients with generated passwords reconnect to a single broker", pattern: `single broker (\S+) s, (\S+) ms`},
			{label: "A cluster replaces its killed leader", pattern: `cluster (\S+) s for the election`},
			{label: "The same clients then reconnect to its two remaining nodes", pattern: `election \+ (\S+) s, (\S+) ms`},
		}},
	}},
	{"simulation", []string{"Phase", "Seconds", "Leader's CPU seconds", "Its memory in MB afterward", "p99 latency in ms"}, []command{
		{"go run ./bench/fleet -devices 100000 ./linnet", []outputRow{
			phaseRow("All connect and subscribe for the first time", "connect"),
			phaseRow("Garbage collection", "gc"),
			phaseRow("Steady traffic", "steady"),
			phaseRow("An edge node fails, and its tenth of the devices reconnects", "edge-failure"),
			phaseRow("All reconnect after the leader is killed", "reconnect"),
			phaseRow("A tenth of the connections is reset, until all Wills have arrived", "wills"),
			phaseRow("Backup", "backup"),
		}},
	}},
	{"leader", []string{"Seconds", "Old leader stops", "New leader serves", "Pause", "Then, until all are resumed"}, []command{
		{"go run ./bench/fleet -keep -anonymous -devices 100000 -rate 200 ./linnet", changeRows("100,000")},
		{"go run ./bench/fleet -keep -anonymous -devices 500000 -rate 50 ./linnet", changeRows("500,000")},
	}},
	{"nodes", []string{"Cost", "Single broker", "Leader", "Both followers", "Edge node"}, []command{
		{"go run ./bench/cluster -devices -traffic qos1,durable,idle -rate 5000 -messages 25000 -rounds 1 ./linnet", []outputRow{
			{label: "CPU µs per QoS 1 message", pattern: `qos1: .* broker (\S+), leader (\S+) .*() edge nodes (\S+)`},
			{label: "The same, to durable sessions", pattern: `durable: .* broker (\S+), leader (\S+) .* followers (\S+), edge nodes (\S+)`},
			{label: "Resident bytes per idle client, right after it connects", pattern: `idle client: single broker (\S+), leader (\S+),() edge nodes (\S+)`},
		}},
	}},
	{"checksums", []string{"Work", "Milliseconds"}, []command{
		{"go test -run - -bench Checksum ./cmd/linnet/internal/replication/cluster", []outputRow{millisecondsRow("A full round on one node", "Checksum")}},
	}},
	{"quic", []string{"Milliseconds, with a round trip of 100", "Connect, publish, disconnect", "Median latency", "p90", "p99"}, []command{
		{"sudo bench/lossy/lossy.py ./linnet 20 0 10", []outputRow{
			lossRow("TLS without loss", "0 % . mqtts"), lossRow("QUIC without loss", "0 % . quic"),
			lossRow("TLS with 10% loss in each direction", "10 % . mqtts"), lossRow("QUIC with the same loss", "10 % . quic"),
		}},
	}},
	{"peaks", []string{"With a limit of 64 MiB", "Peak anonymous memory in MiB"}, []command{
		{"scripts/acceptance-smallbox.sh", []outputRow{
			{label: "A burst of 144,000 retained messages", pattern: `aging: .* (\d+) MiB`},
			{label: "All devices log in over TLS with Argon2id passwords, during a backup and requests from the dashboard", pattern: `at once: .* (\d+) MiB`},
		}},
	}},
	{"writes", []string{"Without a memory limit", "MB written per day", "Anonymous memory in MB", "Data directory in MB"}, []command{
		{"sudo bench/writes/writes.sh ./linnet", []outputRow{
			writesRow("No clients", "idle"), writesRow("A home at QoS 0", "qos0"), writesRow("A home at QoS 1", "qos1"),
			writesRow("The same with [`durability: os`](../concepts/durability.md)", "qos1-os"),
		}},
	}},
}

func tenantsRow(label, title string) outputRow {
	return outputRow{label: label, pattern: title + `\n +without tenants +(\S+).*\n +with tenants +(\S+).*\n +with tenants and quotas +(\S+)`}
}

func rulesRow(label, scenario string) outputRow {
	return outputRow{label, `^` + scenario + ` +\d+ +(\d+)`, thousand}
}

func consumersRow(label, setup string) outputRow {
	return outputRow{label: label, pattern: `^` + setup + ` .* at (\d+)/s with (\S+) µs .* memory (\d+) MB when full, (\d+) MB`}
}

func bridgeRow(label, name string) outputRow {
	cost := name + ` +\d+/s +(\S+) us`
	return outputRow{label: label, pattern: `(?s)` + cost + `.*target was down.*?` + cost}
}

func loginsRow(label, backend string) outputRow {
	return outputRow{label: label, pattern: `^BenchmarkLogin` + backend + `\b.*\s(\S+) logins/s`}
}

func millisecondsRow(label, benchmark string) outputRow {
	return outputRow{label, `^Benchmark` + benchmark + `\b.*\s(\d+) ns/op`, million}
}

func phaseRow(label, phase string) outputRow {
	return outputRow{label: label, pattern: `^` + phase + ` +(\S+) +(\S+) +\S+ +(\S+) +\S+ +(\S+)`}
}

func changeRows(devices string) []outputRow {
	const cells = ` +(\S+) +(\S+) +(\S+) +\S+ +\S+ +(\S+) +\./linnet$`
	return []outputRow{
		{label: "`linnet cluster transfer` with " + devices + " devices", pattern: `^transfer` + cells},
		{label: "The leader of " + devices + " is killed", pattern: `^crash` + cells},
	}
}

func lossRow(label, setup string) outputRow {
	return outputRow{label: label, pattern: `^\| ` + setup + ` \| (\d+) ms \| (\d+) ms \| (\d+) ms \| (\d+) ms`}
}

func writesRow(label, setup string) outputRow {
	return outputRow{label: label, pattern: `^` + setup + `: (\d+) MB per day, (\S+) MB .* (\d+)MB on disk`}
}
