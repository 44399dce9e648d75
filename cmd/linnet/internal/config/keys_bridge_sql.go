package config

import "time"

// BridgeSQL is a database that a bridge writes rows into.
type BridgeSQL struct {
	URL       Secret
	Statement string // with placeholders like ${topic}
	BatchSize int
	Timeout   time.Duration
}

func (s *BridgeSQL) keys() Keys {
	return append(
		secret("url", &s.URL, "Database URL, such as postgres://user:password@host/database or mysql://user:password@host/database (also for MariaDB)."),
		Key{
			"statement", AnyText(&s.Statement, "", "a statement such as INSERT INTO readings (at, topic, value) VALUES (${at}, ${topic}, ${payload})"),
			"SQL statement to execute for each message. Placeholders in ${} are passed as bound parameters. See docs/reference/bridge-targets.md.",
		},
		Key{"batch_size", Number(&s.BatchSize, 1000, 1, 65_535), "Maximum number of rows per transaction."},
		Key{"timeout", Duration(&s.Timeout, time.Minute, time.Second, time.Hour, 1), "Transaction timeout, after which the transaction is retried."},
	)
}

func (s *BridgeSQL) validate(v *validation, path string) {
	if !s.URL.Given() {
		v.add(path+".url", "url or url_file is required, for example postgres://user:password@host/database")
	}
	if s.Statement == "" {
		v.add(path+".statement", "a statement is required, for example INSERT INTO readings (at, topic, value) VALUES (${at}, ${topic}, ${payload})")
	}
}

func (*BridgeSQL) forRule(t *RuleTarget, _ string) (topic string) { return t.Topic }
