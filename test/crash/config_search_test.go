//go:build acceptance

//acceptance:part configuration

package crash

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/test/need"
)

func TestConfigurationModelInCluster(t *testing.T) {
	t.Parallel()
	runConfigModel(t, "cluster", 3, 0o600)
}

// No deployment, edit, restart or election changes a user whom it does not name.
func TestConfigurationModelOfUsers(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	s, random := newConfigSite(t, 3, 0o600), rand.New(rand.NewPCG(1, 0))
	password, hash, err := passwd.NewSecret()
	s.must(err)
	var present, deleted, ofAPI []string
	add := func() string {
		present = append(present, fmt.Sprint("user", len(present)+len(deleted), "x"))
		return present[len(present)-1]
	}
	addByAPI := func() {
		ofAPI = append(ofAPI, add())
		s.call(s.nodes[random.IntN(len(s.nodes))], http.MethodPut, "users/"+ofAPI[len(ofAPI)-1], map[string]string{"password": password})
	}
	remove := func() string {
		name := ofAPI[0]
		ofAPI = ofAPI[1:]
		deleted = append(deleted, name)
		present = slices.DeleteFunc(present, func(other string) bool { return other == name })
		return name
	}
	line := func() string { return add() + ":" + hash + "\n" }
	anyNode := func() *configNode { return s.nodes[random.IntN(len(s.nodes))] }
	deployed := line() + line() + line()
	for _, n := range s.nodes {
		s.write(n, "users", deployed)
		s.write(n, yamlFile, "access: {password_file: users}")
		s.must(n.launch())
	}
	deploy := func(n *configNode, more string) {
		s.must(n.End())
		deployed += more
		s.write(n, "users", deployed)
		s.must(n.launch())
		s.awaitReady()
		s.call(n, http.MethodPost, "reload?override=true", nil) // the node may have missed a deployment
	}
	s.awaitReady()
	addByAPI()
	s.shuffled(random, need.Size(2, 10), []configStep{
		{"the API adds a user", addByAPI},
		{"the API deletes a user", func() { s.set(anyNode(), "users/"+remove(), 0) }},
		{"deploy another user to one node", func() { deploy(anyNode(), line()) }},
		{"deploy an unchanged file", func() { deploy(anyNode(), "") }},
		{"elect", func() { s.elect(anyNode()) }},
	}, func() {
		var list struct{ Users []struct{ Username string } }
		if s.get(anyNode(), "users", &list); len(list.Users) != len(present) {
			t.Fatalf("the users are %v, want %v", list.Users, present)
		}
		for _, user := range present {
			s.expectLogin(anyNode(), user, password, true)
		}
		if len(deleted) > 0 { // more failures would be throttled
			s.expectLogin(anyNode(), deleted[len(deleted)-1], password, false)
		}
	})
}
