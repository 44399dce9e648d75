package auth_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/auth/redis"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/topics"
)

// everySource runs a test with the same rules in an ACL file, in the databases and
// from an HTTP service. Everybody is admitted.
func everySource(t *testing.T, lines []string, f func(t *testing.T, b *broker)) {
	t.Helper()
	run := func(name string, open func(t *testing.T) (auth.Source, error)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, err := open(t)
			must(t, err)
			everybody, err := auth.NewLedger("everybody", everybody())
			must(t, err)
			b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{everybody, source}})
			f(t, b)
		})
	}
	run("file", func(t *testing.T) (auth.Source, error) { return mustACL(t, strings.Join(lines, "\n")), nil })
	run("http", func(t *testing.T) (auth.Source, error) {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(filtersOf(lines, r.FormValue("user"))) // the test is over if nobody listens
		}))
		t.Cleanup(service.Close)
		return httpauth.New(httpauth.Options{LoginURL: service.URL, RightsURL: service.URL, Form: true, ByClientID: true})
	})
	for _, d := range databases {
		run(d.Name, func(t *testing.T) (auth.Source, error) {
			d.Use(t)
			return rulesIn(t, d, lines)
		})
	}
}

// rulesIn has the lines in a table that is read in its order, as EMQX has it, in Redis
// in comqtt's hashes.
func rulesIn(t *testing.T, d *testdb.Server, lines []string) (*directory.Source, error) {
	const (
		users  = "SELECT 'x' AS password FROM (SELECT 1 AS a) AS b WHERE ${clientid} <> ''"
		rights = "SELECT permission, action, topic FROM rules WHERE test = '%s' AND (who = '*' OR who = ${clientid} OR who = ${username} OR who = ${peerhost}) ORDER BY id"
	)
	if d.Name == "redis" {
		for client := range names {
			must(t, d.Run("HSET\n"+t.Name()+"\n"+client+"\n"+`{"password":"x","allow":true}`))
			for filter, access := range filtersOf(lines, client) {
				must(t, d.Run(fmt.Sprintf("HSET\n%s:%s\n%s\n%d", t.Name(), client, filter, access)))
			}
		}
		return redis.New(redis.Options{URL: d.URL(), Users: t.Name(), Rights: t.Name(), ByClientID: true})
	}
	for i, line := range lines {
		w := strings.Fields(line)
		action := map[string]string{"1": "publish", "2": "subscribe", "3": "all"}[w[3]]
		for j, topic := range strings.Split(w[4], ",") {
			must(t, d.Run(fmt.Sprintf("INSERT INTO rules VALUES (%d, '%s', '%s', '%s', '%s', '%s')", 10*i+j, t.Name(), w[2], w[0], action, topic)))
		}
	}
	if d.Name == "mysql" {
		return mysql.New(mysql.Options{URL: d.URL(), Users: users, Rights: fmt.Sprintf(rights, t.Name())})
	}
	return postgresql.New(postgresql.Options{URL: d.URL(), Users: users, Rights: fmt.Sprintf(rights, t.Name())})
}

// names are the clients of the attacks, and their usernames.
var names = map[string]string{
	"c": "", "boss": "", "boss2": "", "far": "", "near": "", "plain": "joe", "j": "joe", "a": "ann",
	"#": "#", "+": "+", "a/b": "a/b", "+/x": "+/x", "$SYS": "$SYS", "$share": "$share",
}

// filtersOf makes of lines what comqtt would have for a client: the filters with the
// directions that the first line about each allows.
func filtersOf(lines []string, client string) map[string]int {
	type rule struct {
		allow   bool
		access  string
		filters []string
	}
	var rules []rule
	for _, line := range lines {
		w := strings.Fields(line)
		if w[2] == "*" || w[1] == "clientid" && w[2] == client || w[1] == "username" && w[2] == names[client] || w[1] == "ip" && client == "near" {
			rules = append(rules, rule{w[0] == "allow", w[3], strings.Split(w[4], ",")})
		}
	}
	out := map[string]int{}
	for _, of := range rules {
		for _, filter := range of.filters {
			access := 0
			for number, bit := range map[string]int{"1": 2, "2": 1} { // publish is 1 in a file and 2 there
			search:
				for _, r := range rules {
					for _, other := range r.filters {
						if (r.access == number || r.access == "3") && topics.Covers(other, filter) {
							if r.allow {
								access |= bit
							}
							break search
						}
					}
				}
			}
			out[filter] = access
		}
	}
	return out
}
