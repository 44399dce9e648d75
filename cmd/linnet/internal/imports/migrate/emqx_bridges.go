package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/internal/emqxsql"
	"github.com/linnetmq/linnet/topics"
)

// emqxAction is an action or a source with its connector, or a bridge of the older form, which is both.
type emqxAction struct {
	kind, name      string
	node, connector *hocon.Node
	parameters      *hocon.Node
}

// emqxKindAliases groups the names that each bridge type has had in different versions.
var emqxKindAliases = [][]string{{"http", "webhook"}, {"kafka", "kafka_producer"}, {"pgsql", "timescale"}}

// lookUp finds an action or a source by an ID like mqtt:cloud.
func (im *emqxImporter) lookUp(section, id string) (a emqxAction, err error) {
	a.kind, a.name, _ = strings.Cut(id, ":")
	kinds := []string{a.kind}
	if i := slices.IndexFunc(emqxKindAliases, func(names []string) bool { return slices.Contains(names, a.kind) }); i >= 0 {
		kinds, a.kind = append(kinds, emqxKindAliases[i]...), emqxKindAliases[i][0]
	}
	for _, kind := range kinds {
		n := im.root.Get(section).Field(kind).Field(a.name)
		a.connector, a.parameters = im.root.Get("connectors").Field(kind).Field(n.Get("connector").Text("")), cmp.Or(n.Get("parameters"), n.Get("kafka"))
		if n == nil {
			n = im.root.Get("bridges").Field(kind).Field(a.name)
			a.connector, a.parameters = n, cmp.Or(n.Get(map[string]string{"actions": "egress", "sources": "ingress"}[section]+".remote"), n.Get("kafka"), n)
		}
		if a.node = n; im.enabled(n) && im.enabled(a.connector) {
			return a, nil
		}
	}
	return a, fmt.Errorf("%s is disabled or does not exist", id)
}

// action adds a bridge for a rule's action, and a rule that sends to it.
func (im *emqxImporter) action(r *emqxRule, id string) error {
	a, err := im.lookUp("actions", id)
	if err != nil {
		return err
	}
	b := im.newBridge(a.name)
	arguments := emqxArguments{"action": a.kind}
	switch p := a.parameters; a.kind {
	case emqxsql.MQTT:
		im.mqttBridge(&b, a.connector)
		b.MQTT.Topics = []config.BridgeTopic{{Filter: "$SYS/unused", Direction: "out", Priority: "normal", QoS: 1}}
		im.note(config.Element("bridges", len(im.Config.Bridges))+".mqtt.topics", "This bridge is used only by a rule, but every MQTT bridge requires at least one topic.")
		arguments["topic"], arguments["payload"] = p.Get("topic").Text("${topic}"), p.Get("payload").Text(emqxsql.Whole)
		arguments["qos"], arguments["retain"] = p.Get("qos").Text("1"), p.Get("retain").Text("false")
		if topic := arguments["topic"]; strings.HasPrefix(topic, "$") && !strings.HasPrefix(topic, "${") {
			err = errors.New("a rule cannot send to a topic that starts with $; forward it with the bridge's topics and a remote_prefix")
		}
	case emqxsql.HTTP:
		im.httpBridge(&b, a, arguments)
	case emqxsql.Kafka:
		err = im.kafkaBridge(&b, a, r.query, arguments)
	case "pgsql", "mysql":
		err = im.sqlBridge(&b, a, arguments)
	default:
		err = errors.New("this type of action is not supported; see bridges.md for the supported targets")
	}
	if err == nil {
		err = im.checkAction(r, a.node, arguments)
	}
	if err != nil {
		return fmt.Errorf("%s at %s: %w", id, a.connector.At(), err)
	}
	if im.used[a.node] {
		im.warn("%s: several rules use the action %s. Each gets its own bridge and connection, so their messages are not in order with each other.", a.node.At(), id)
	}
	im.addBridge(&b, a)
	im.addRule(r, config.RuleTarget{Bridge: b.Name, QoS: 1}, arguments)
	return nil
}

func (im *emqxImporter) addBridge(b *config.Bridge, a emqxAction) {
	im.used[a.node], im.used[a.connector] = true, true
	im.Config.Bridges = append(im.Config.Bridges, *b)
}

// viaProperties translates a template for a part of a request. The rule computes each placeholder as a User Property,
// whose name starts with prefix.
func (arguments emqxArguments) viaProperties(prefix, text string) string {
	count := 0
	return emqxsql.ReplacePlaceholders(arguments["action"], text, escapeLiteral, func(placeholder string) string {
		count++
		name := emqxsql.HeaderPrefix + prefix + "_" + strconv.Itoa(count)
		arguments[name] = placeholder
		return "${" + name + "}"
	})
}

// escapeLiteral escapes text for one of our templates.
func escapeLiteral(text string) string { return strings.ReplaceAll(text, "${", "$${") }

func (im *emqxImporter) newBridge(name string) config.Bridge {
	b := config.NewBridge()
	b.Name = uniqueName(name, func(name string) bool { return im.Config.Bridge(name) != nil })
	return b
}

// mqttBridge imports a connection to another broker.
func (im *emqxImporter) mqttBridge(b *config.Bridge, n *hocon.Node) {
	m := &b.MQTT
	t, encrypted := im.clientTLS(n, b.Name)
	address := n.Get("server").Text("")
	if !strings.Contains(address, "://") {
		address = map[bool]string{false: "mqtt://", true: "mqtts://"}[encrypted] + address
	}
	m.Addresses, m.TLS, m.State = []string{address}, t, "here"
	m.Username, m.Password = n.Get("username").Text(""), config.NewSecret(im.secret(n.Get("password")))
	m.Version = map[string]string{"v3": "3.1", "v4": "3.1.1", "v5": "5.0"}[im.choice(n.Get("proto_ver"), "v4", "v3", "v5")]
	m.CleanStart, m.Private = im.boolean(n.Get("clean_start"), true), im.boolean(n.Get("bridge_mode"), false)
	if keepAlive := n.Get("keepalive"); keepAlive != nil {
		m.KeepAlive = time.Duration(min(max(im.amount(keepAlive, "160s", asDuration)/1000, 5), 65535)) * time.Second
	}
	if prefix := n.Get("clientid_prefix"); !prefix.Empty() {
		m.ClientID = prefix.Text("") + ":" + b.Name
	}
}

// inboundBridge creates a bridge for a source whose messages are published locally as specified by local.
// payload is the default template.
func (im *emqxImporter) inboundBridge(id string, local *hocon.Node, payload string) error {
	a, err := im.lookUp("sources", id)
	if err != nil {
		return err
	}
	remote := a.parameters.Get("topic").Text("")
	t := config.BridgeTopic{Filter: remote, Direction: "in", Priority: "normal", QoS: 1}
	if a.kind == emqxsql.MQTT {
		t.QoS = map[string]byte{"1": 1, "2": 2}[im.choice(a.parameters.Get("qos"), "1", "0", "2")]
	}
	var prefixed bool
	if t.Local, prefixed = strings.CutSuffix(local.Get("topic").Text(""), "${topic}"); !prefixed {
		t.Filter, t.Remote = "", remote
	}
	switch {
	case a.kind != "mqtt":
		return errors.New("this type of source is not supported; see sources.md for the supported sources")
	case local.Get("payload").Text(payload) != "${payload}" || strings.Contains(t.Local, "${") || !prefixed && topics.ValidName(remote) != nil:
		return errors.New("a bridge receives messages unchanged, under a local_prefix; use a rule to transform them from there")
	}
	if n := local.Get("retain"); n.Text("${retain}") != "${retain}" {
		im.skipImportant("%s = %s is not imported. The bridge preserves the retain flag of each received message.", describeSetting(n), n.Text(""))
	}
	if n := local.Get("qos"); n.Text("${qos}") != "${qos}" && (n.Text("") != "0" || t.QoS != 0) {
		im.skipImportant("%s = %s is not imported. The bridge preserves the QoS of each received message.", describeSetting(n), n.Text(""))
	}
	b := im.newBridge(a.name)
	im.mqttBridge(&b, a.connector)
	b.MQTT.Topics = []config.BridgeTopic{t}
	im.addBridge(&b, a)
	return nil
}

func (im *emqxImporter) httpBridge(b *config.Bridge, a emqxAction, arguments emqxArguments) {
	h, p := &b.HTTP, a.parameters
	address := a.connector.Get("url").Text("")
	if path := p.Get("path").Text(""); strings.HasPrefix(path, "?") {
		address += path
	} else if path != "" {
		address = strings.TrimSuffix(address, "/") + "/" + strings.TrimPrefix(path, "/")
	}
	h.URL, h.Method = arguments.viaProperties("url", address), strings.ToUpper(im.choice(p.Get("method"), "post", "put", "get", "delete"))
	if path, _, _ := strings.Cut(h.URL, "?"); strings.Contains(path, "${") {
		im.skipImportant("%s has a placeholder in its URL path. Linnet escapes the value, so a slash becomes %%2F, whereas EMQX inserts it unescaped.", describeSetting(a.node))
	}
	h.TLS, _ = im.clientTLS(a.connector, b.Name)
	headers := map[string]bool{}
	for _, n := range []*hocon.Node{p, a.connector} {
		for name, value := range n.Get("headers").Fields() {
			switch lower, text := strings.ToLower(name), value.Text(""); {
			case headers[lower], lower == "connection", lower == "keep-alive":
			case lower == "authorization" && !strings.Contains(text, "${"):
				h.Header = config.NewSecret(name + ": " + text)
			default:
				h.Headers = append(h.Headers, name+": "+arguments.viaProperties("header"+strconv.Itoa(len(headers)+1), text))
			}
			headers[strings.ToLower(name)] = true
		}
	}
	if body := p.Get("body").Text(emqxsql.Whole); h.Method == "POST" || h.Method == "PUT" {
		h.Body, h.Format, arguments["payload"] = "${payload}", "text", body
		if !headers["content-type"] {
			h.Headers = append(h.Headers, "content-type: application/json")
		}
	}
}

// sqlBridge imports an SQL action. The rule passes the statement's parameters as a JSON array.
func (im *emqxImporter) sqlBridge(b *config.Bridge, a emqxAction, arguments emqxArguments) error {
	var values []string
	statement := quotedPlaceholder.ReplaceAllString(strings.TrimSpace(a.parameters.Get("sql").Text("")), "$1")
	b.SQL.URL = config.NewSecret(im.sqlURL(a.kind, a.connector, b.Name))
	b.SQL.Statement = emqxsql.ReplacePlaceholders(emqxsql.SQL, statement, escapeLiteral, func(placeholder string) string {
		values = append(values, placeholder)
		return "${payload[" + strconv.Itoa(len(values)-1) + "]}"
	})
	if len(values) == 0 {
		return errors.New("its sql setting is missing or has no placeholder")
	}
	arguments["action"], arguments["payload"] = emqxsql.SQL, strings.Join(values, " ")
	return nil
}

// emqxMechanisms maps EMQX's names for Kafka SASL mechanisms to ours.
var emqxMechanisms = map[string]string{"plain": "plain", "scram_sha_256": "scram-sha-256", "scram_sha_512": "scram-sha-512"}

func (im *emqxImporter) kafkaBridge(b *config.Bridge, a emqxAction, q *emqxsql.Query, arguments emqxArguments) error {
	k, p := &b.Kafka, a.parameters
	k.Brokers, k.Topic = splitList(a.connector.Get("bootstrap_hosts")), arguments.viaProperties("topic", p.Get("topic").Text(""))
	arguments["payload"] = p.Get("message.value").Text(emqxsql.Whole)
	switch key := p.Get("message.key").Text("${.clientid}"); {
	case (key == "${.clientid}" || key == "${clientid}") && q.SelectsField("clientid"):
		k.Key = "${client_id}"
	case key == "":
		k.Key = "${properties.no_key}" // an empty key would mean the default
	default:
		k.Key = arguments.viaProperties("key", key)
	}
	for _, header := range p.Get("kafka_ext_headers").List() {
		name := header.Get("kafka_ext_header_key").Text("")
		if strings.Contains(name, "${") {
			return errors.New("a header name cannot contain a placeholder")
		}
		arguments[emqxsql.HeaderPrefix+name] = header.Get("kafka_ext_header_value").Text("")
	}
	im.note(config.Element("bridges", len(im.Config.Bridges))+".kafka.topic", "Records also include Linnet's own headers, and records with the same key go to the same partition.")
	k.TLS, k.Encrypted = im.clientTLS(a.connector, b.Name)
	k.CreateTopics = im.boolean(a.connector.Get("allow_auto_topic_creation"), false)
	if compression := im.choice(p.Get("compression"), "no_compression", "gzip", "snappy", "lz4", "zstd"); compression != "no_compression" {
		k.Compression = compression
	}
	if login := a.connector.Get("authentication"); login != nil && login.Text("") != "none" {
		k.Username, k.Password = login.Get("username").Text(""), config.NewSecret(im.secret(login.Get("password")))
		if k.Mechanism = emqxMechanisms[login.Get("mechanism").Text("")]; k.Mechanism == "" {
			return errors.New("its authentication mechanism is not supported; see docs/reference/bridge-targets.md")
		}
	}
	return nil
}
