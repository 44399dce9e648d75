package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// memberFile matches the files of package mqtt that implement members.
var memberFile = regexp.MustCompile(`^(member.*|admin_members|messagehistory_(members|catchup))\.go$`)

// memberFields are the fields through which the rest of package mqtt reaches the state of members.
var memberFields = []string{"members", "peer", "link", "dedup"}

// usesMembers lists the other files that use those fields. It should only get shorter.
var usesMembers = strings.Fields(`
	admin_actions.go client_inline.go consumers.go delayed_host.go durable.go hooks.go inbound.go inbound_connect.go
	inbound_packets.go inbound_subscribe.go messagehistory_query.go publish.go publish_qos2.go retained.go route.go
	server.go server_memory.go server_options_live.go session.go session_acks.go session_attach.go session_deliver.go session_end.go
	session_limits.go session_send.go session_subscriptions.go share.go share_connected.go share_schedule.go sparkplug.go stats_timings.go
	store_durability.go will_stored.go`)

func TestCoreFilesThatUseMembers(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../mqtt/*.go")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, path := range paths {
		name := filepath.Base(path)
		if memberFile.MatchString(name) || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if sel, ok := node.(*ast.SelectorExpr); ok && slices.Contains(memberFields, sel.Sel.Name) {
				found = append(found, name)
				break
			}
		}
	}
	for _, name := range found {
		if !slices.Contains(usesMembers, name) {
			t.Errorf("mqtt/%s uses the state of members: move that code to a member file, or add the file to usesMembers", name)
		}
	}
	for _, name := range usesMembers {
		if !slices.Contains(found, name) {
			t.Errorf("mqtt/%s no longer uses the state of members: remove it from usesMembers", name)
		}
	}
}
