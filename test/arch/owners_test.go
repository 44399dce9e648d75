package arch

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ownership specifies which files of a package may change or use some fields. A field is written as type.field.
type ownership struct {
	writers   map[string][]string // by file: the fields that no other file may change
	lock      string              // a mutex field
	lockUsers []string            // the files that use the mutex
}

var sessionOwnership = ownership{
	writers: map[string][]string{
		"session_inflight.go": {"session.outstanding", "session.inflightBytes", "tally.inflight", "tally.inflightBytes"},
		"durable_backlog.go": {
			"backlog.next", "backlog.total", "backlog.sent", "backlog.sentBefore", "backlog.fromTotal",
			"seqStates.stable", "seqStates.from",
		},
	},
	lock: "session.mu",
	// This list may only get shorter. A file that is renamed keeps its entry, under the new name.
	lockUsers: strings.Fields(`
		access.go admin_actions.go admin_purge.go admin_queue.go admin_sessions.go admin_subscriptions.go client_keep.go
		client_park.go client_resume.go collector.go collector_repeats.go collector_republish.go consumers_adopt.go
		consumers_dead_letter.go consumers_dispatch.go consumers_info.go consumers_packet_ids.go consumers_queue.go
		consumers_replay.go consumers_worker.go durable.go durable_confirmed.go durable_ended.go durable_open.go
		durable_overflow.go durable_read.go durable_scan.go exclusive.go hooks_restore.go inbound_paused_burst.go
		inbound_subscribe.go messagehistory_replay.go outcome_ended.go outcome_writer.go
		publish_qos2.go retained_mark.go retained_refresh.go retained_send.go route.go server_shutdown.go
		session.go session_acks.go session_attach.go session_awaited.go session_deliver.go session_end.go session_limits.go
		session_registry.go session_send.go session_subscriptions.go session_window_limit.go share_move.go share_redistribute.go
		share_schedule.go store_held_skip.go store_load.go store_repair.go store_rollback.go tenant_memory.go tenant_queues.go
		tenant_sessions.go will_connect_time.go will_interrupted.go`),
}

func TestSessionStateHasOneOwner(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../mqtt/*.go")
	if err != nil {
		t.Fatal(err)
	}
	sources := map[string]string{}
	for _, path := range paths {
		if isBuilt, _ := build.Default.MatchFile(filepath.Split(path)); !isBuilt || strings.HasSuffix(path, "_test.go") {
			continue
		}
		src, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		sources[filepath.Base(path)] = string(src)
	}
	for _, complaint := range sessionOwnership.complaints(checkTypes(t, sources)) {
		t.Error("mqtt/" + complaint)
	}
}

func TestOwnershipComplaints(t *testing.T) {
	t.Parallel()
	const owner = `package p
		type mutex struct{}
		func (*mutex) Lock() {}
		type state struct { mu mutex; n int }
		type outer struct{ *state }
		type other struct { mu mutex; n int }
		func (s *state) add() { s.mu.Lock(); s.n++ }`
	const changes = "a.go:2: only owner.go may change state.n"
	tests := []struct {
		name, body, field, lockUser, want string
	}{
		{name: "a read", body: "_ = s.n"},
		{name: "a call of the owner", body: "s.add()"},
		{name: "the same names in another type", body: "x.mu.Lock(); x.n++"},
		{name: "an increment", body: "s.n++", want: changes},
		{name: "an addition", body: "(s.n) += 2", want: changes},
		{name: "one of two assignments", body: "x.n, s.n = 1, 2", want: changes},
		{name: "an embedded field", body: "outer{s}.n = 1", want: changes},
		{name: "an address", body: "_ = &s.n", want: changes},
		{name: "a literal", body: "_ = state{n: 1}", want: changes},
		{name: "a loop variable", body: "for s.n = range 3 {}", want: changes},
		{name: "a new user of the lock", body: "outer{s}.mu.Lock()", want: "a.go uses state.mu"},
		{name: "a listed user of the lock", body: "s.mu.Lock()", lockUser: "a.go"},
		{name: "a former user of the lock", lockUser: "a.go", want: "a.go no longer uses state.mu"},
		{name: "a renamed field", field: "state.count", want: "owner.go does not change state.count"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			rules := ownership{
				writers: map[string][]string{"owner.go": strings.Fields("state.n " + tt.field)},
				lock:    "state.mu", lockUsers: strings.Fields("owner.go " + tt.lockUser),
			}
			p := checkTypes(t, map[string]string{"owner.go": owner, "a.go": "package p\nfunc f(s *state, x *other) {" + tt.body + "}"})
			got := strings.Join(rules.complaints(p), "\n")
			if (tt.want == "") != (got == "") || !strings.Contains(got, tt.want) {
				t.Errorf("have %q, want %q", got, tt.want)
			}
		})
	}
}

// complaints returns the violations of the rules, and the rules that are out of date.
func (o *ownership) complaints(p *typedPackage) (all []string) {
	owners, unchanged := map[string]string{}, map[string]bool{}
	for file, fields := range o.writers {
		for _, field := range fields {
			owners[field], unchanged[field] = file, true
		}
	}
	lockUsers := map[string]bool{}
	for _, file := range p.files {
		name := p.fset.Position(file.Pos()).Filename
		for node := range ast.Preorder(file) {
			if id, ok := node.(*ast.Ident); ok && p.fieldOf(id) == o.lock {
				lockUsers[name] = true
			}
			for _, target := range changedBy(node) {
				field := p.fieldOf(target)
				switch owner := owners[field]; owner {
				case "":
				case name:
					delete(unchanged, field)
				default:
					line := p.fset.Position(target.Pos()).Line
					all = append(all, fmt.Sprintf("%s:%d: only %s may change %s: call one of its methods", name, line, owner, field))
				}
			}
		}
	}
	for field := range unchanged {
		all = append(all, fmt.Sprintf("%s does not change %s: update writers in test/arch/owners_test.go", owners[field], field))
	}
	for _, name := range o.lockUsers {
		if !lockUsers[name] {
			all = append(all, fmt.Sprintf("%s no longer uses %s: remove it from lockUsers in test/arch/owners_test.go", name, o.lock))
		}
		delete(lockUsers, name)
	}
	for name := range lockUsers {
		all = append(all, fmt.Sprintf("%s uses %s, which no further file may: move that code to a file that already uses the lock", name, o.lock))
	}
	slices.Sort(all)
	return all
}

// changedBy returns the expressions that a node assigns to, or takes the address of.
func changedBy(node ast.Node) []ast.Expr {
	switch n := node.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.RangeStmt:
		return []ast.Expr{n.Key, n.Value}
	case *ast.KeyValueExpr:
		return []ast.Expr{n.Key}
	case *ast.UnaryExpr:
		if n.Op == token.AND {
			return []ast.Expr{n.X}
		}
	}
	return nil
}

// typedPackage is a package whose identifiers are resolved. Names alone do not suffice: many types have a field mu or next.
type typedPackage struct {
	fset   *token.FileSet
	files  []*ast.File
	uses   map[*ast.Ident]types.Object
	fields map[types.Object]string // as type.field
}

// fieldOf returns the field that an expression denotes, or "". e may be nil.
func (p *typedPackage) fieldOf(e ast.Expr) string {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return p.fields[p.uses[e]]
	case *ast.SelectorExpr:
		return p.fieldOf(e.Sel)
	}
	return ""
}

// checkTypes resolves the identifiers of a package, given the source of each file by its name.
func checkTypes(t *testing.T, sources map[string]string) *typedPackage {
	t.Helper()
	p := &typedPackage{fset: token.NewFileSet(), uses: map[*ast.Ident]types.Object{}, fields: map[types.Object]string{}}
	imports := map[string]bool{}
	for name, src := range sources {
		file, err := parser.ParseFile(p.fset, name, src, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, file)
		for _, spec := range file.Imports {
			imports[strings.Trim(spec.Path.Value, `"`)] = true
		}
	}
	config := types.Config{Importer: importer.ForCompiler(p.fset, "gc", exportData(t, slices.Sorted(maps.Keys(imports))))}
	checked, err := config.Check("p", p.fset, p.files, &types.Info{Uses: p.uses})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range checked.Scope().Names() {
		declared, isType := checked.Scope().Lookup(name).(*types.TypeName)
		if !isType || declared.IsAlias() {
			continue
		}
		if s, ok := declared.Type().Underlying().(*types.Struct); ok {
			for field := range s.Fields() {
				p.fields[field] = name + "." + field.Name()
			}
		}
	}
	return p
}

// exportData finds the compiled form of some packages in the build cache, which is faster than checking their source.
func exportData(t *testing.T, paths []string) importer.Lookup {
	t.Helper()
	files := map[string]string{}
	if len(paths) > 0 {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("go list -export: %v", err)
		}
		for line := range strings.Lines(string(out)) {
			path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
			files[path] = file
		}
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}
