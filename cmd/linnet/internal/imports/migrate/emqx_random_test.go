package migrate_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// modelRule is a rule as EMQX's manual describes it.
type modelRule struct {
	allow  bool
	who    func(who) bool
	action string
	topic  string
}

// modelMatch compares level by level, whether name is a topic or a filter.
func modelMatch(name, filter []string) bool {
	switch {
	case len(filter) == 1 && filter[0] == "#":
		return true
	case len(name) == 0 || len(filter) == 0:
		return len(name) == len(filter)
	}
	return (filter[0] == "+" || filter[0] == name[0]) && modelMatch(name[1:], filter[1:])
}

func (r modelRule) fits(w who, action, topic string) bool {
	if !r.who(w) || r.action != "all" && r.action != action {
		return false
	}
	if exact, ok := strings.CutPrefix(r.topic, "eq "); ok {
		return topic == exact
	}
	if w.user == "" && strings.Contains(r.topic, "${username}") {
		return false
	}
	filter := strings.NewReplacer("${username}", w.user, "${clientid}", w.id).Replace(r.topic)
	return (topic[0] != '$' || filter[0] == '$') && modelMatch(strings.Split(topic, "/"), strings.Split(filter, "/")) //arch:ok a model
}

// model is an installation, and what EMQX allows in it at the least: what Linnet cannot ask
// about refuses whenever it can.
type model struct {
	installation
	closed  bool
	asks    string // the first authenticator: "", built_in_database or ldap
	rules   []modelRule
	noMatch bool
}

func everybody(who) bool { return true }

// exportedRules are those of the export, in the order in which they count.
var exportedRules = []modelRule{
	{false, func(w who) bool { return w.id == "c2" }, "publish", "a/+"},
	{true, func(w who) bool { return w.id == "c2" }, "subscribe", "eq b/#"},
	{true, func(w who) bool { return w.user == "ann" }, "all", "a/#"},
	{true, everybody, "publish", "up/${clientid}"},
	{false, everybody, "all", "a/b"},
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func randomRule(r *rand.Rand) (text string, rule modelRule) {
	rule = modelRule{allow: r.IntN(2) == 0, action: pick(r, "publish", "subscribe", "all")}
	rule.topic = pick(r, "#", "a/#", "a/+", "a/b", "+/b", "b/#", "$SYS/#", "eq #", "eq a/#", "a/${username}", "${clientid}/#", "a/${clientid}")
	worst := func(who) bool { return !rule.allow }
	whos := []struct {
		text string
		fits func(who) bool
	}{
		{"all", everybody},
		{`{username, "ann"}`, func(w who) bool { return w.user == "ann" }},
		{`{clientid, {re, "^c"}}`, func(w who) bool { return w.id[0] == 'c' }},
		{`{ipaddr, "10.0.0.0/8"}`, func(w who) bool { return w.from != far }},
		{`{'or', [{client, "b"}, {'and', [{user, "bob"}, {client, "c2"}]}]}`, func(w who) bool { return w.id == "b" || w.user == "bob" && w.id == "c2" }},
		{`{client_attr, "a", "b"}`, worst},
	}
	one, action := pick(r, whos...), rule.action
	if rule.who = one.fits; r.IntN(8) == 0 {
		action = "{" + action + ", [{qos, 2}]}"
		rule.who = func(w who) bool { return one.fits(w) && worst(w) }
	}
	return fmt.Sprintf("{%s, %s, %s, [%q]}.\n", map[bool]string{true: "allow", false: "deny"}[rule.allow], one.text, action, rule.topic), rule
}

func randomModel(r *rand.Rand) *model {
	m := &model{exported: r.IntN(5) > 0, files: map[string]string{"etc/acl.conf": ""}, noMatch: r.IntN(2) == 0}
	m.conf = noWebSocket
	var settings, sources []string
	const ldap = "{mechanism = password_based, backend = ldap"
	chain := pick(r, [2]string{"", ""}, [2]string{"", ldap + ", enable = false}"}, [2]string{"built_in_database", builtIn},
		[2]string{"built_in_database", builtIn + ", " + ldap + "}"}, [2]string{"built_in_database", builtIn}, [2]string{"ldap", ldap + "}, " + builtIn})
	m.asks, settings = chain[0], append(settings, "authentication = ["+chain[1]+"]")
	if r.IntN(8) == 0 {
		m.closed = true
		settings = append(settings, pick(r, `listeners.tcp.default.access_rules = ["deny all"]`, `listeners.tcp.default.mountpoint = "${zone}/"`, "plugins.states = [{enable = true}]"))
	}
	for _, i := range r.Perm(3)[:1+r.IntN(3)] {
		kind := []string{"file", "built_in_database", "mongodb"}[i]
		if kind == "mongodb" && r.IntN(2) == 0 {
			sources = append(sources, "{type = mongodb, enable = false}")
			continue
		}
		switch sources = append(sources, "{type = "+kind+"}"); kind {
		case "file":
			for range r.IntN(8) {
				text, rule := randomRule(r)
				m.files["etc/acl.conf"], m.rules = m.files["etc/acl.conf"]+text, append(m.rules, rule)
			}
		case "built_in_database":
			m.rules = append(m.rules, exportedRules...)
		default:
			m.rules = append(m.rules, modelRule{false, everybody, "all", "#"}, modelRule{false, everybody, "all", "$SYS/#"})
		}
	}
	settings = append(settings, "authorization.sources = ["+strings.Join(sources, ", ")+"]", "authorization.no_match = "+map[bool]string{true: "allow", false: "deny"}[m.noMatch])
	for _, setting := range settings { // each in one of the places where EMQX looks
		key, value, _ := strings.Cut(setting, " = ")
		switch r.IntN(3) {
		case 0:
			m.conf += setting + "\n"
		case 1:
			m.files["data/configs/cluster.hocon"] += setting + "\n"
		default:
			m.environ = append(m.environ, "EMQX_"+strings.ToUpper(strings.ReplaceAll(key, ".", "__"))+"="+value)
		}
	}
	return m
}

func (m *model) admits(w who) bool {
	known := slices.Contains([]string{"ann", "bob", "root"}, w.user) && w.password == w.user+"-pw"
	return !m.closed && (m.asks == "" || m.asks == "built_in_database" && known)
}

func (m *model) allows(w who, action, topic string) bool {
	if m.asks != "" && w.user == "root" {
		return true
	}
	if i := slices.IndexFunc(m.rules, func(r modelRule) bool { return r.fits(w, action, topic) }); i >= 0 {
		return m.rules[i].allow
	}
	return m.noMatch
}

// Linnet allows nothing that EMQX refuses. Where the import misses nothing, it also allows the
// rest to clients with ordinary names.
func TestWhatEMQXClosedStaysClosed(t *testing.T) {
	t.Parallel()
	var allowed, refused int
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		m := randomModel(r)
		cfg := m.imported(t)
		synctest.Test(t, func(t *testing.T) {
			b := start(t, cfg)
			for range 6 {
				w := who{id: pick(r, "c1", "c2", "b", "+", "a/b"), user: pick(r, "", "ann", "ann", "bob", "root", "eve"), from: pick(r, far, "10.0.0.1")}
				w.password = pick(r, w.user, w.user, w.user, "other") + "-pw"
				exact := len(cfg.Imported.Missing) == 0 && !strings.ContainsAny(w.id, "+/")
				compare := func(what string, here, there bool) {
					if here && !there || exact && there && !here && what != "subscribe a/#" { // which a/+ allows in EMQX
						t.Errorf("seed %d: %v, %s: %v here, %v in EMQX\n%+v", seed, w, what, here, there, m.installation)
					}
					if here {
						allowed++
					} else {
						refused++
					}
				}
				c := b.connect(w)
				if compare("connect", c != nil, m.admits(w)); c == nil {
					continue
				}
				for _, what := range []string{"publish a", "publish a/b", "publish a/ann", "publish b/b", "publish up/c1", "subscribe a/b", "subscribe a/+", "subscribe a/#", "subscribe b/#", "subscribe #", "subscribe $SYS/a"} {
					action, topic, _ := strings.Cut(what, " ")
					compare(what, may(c, action, topic), m.allows(w, action, topic))
				}
				c.Disconnect(0)
			}
		})
	}
	if allowed < 300 || refused < 300 {
		t.Errorf("%d questions were allowed and %d refused: too few to tell", allowed, refused)
	}
}
