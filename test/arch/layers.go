package arch

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

const (
	module = "github.com/linnetmq/linnet"
	// binary is the folder of the program's packages. Patterns abbreviate it as "~/".
	binary = "cmd/linnet/internal/"
)

// patterns is a space-separated list of package paths, relative to the module. A * matches within one level, and
// a final /... matches a package and all packages under it.
type patterns string

func (p patterns) match(pkg string) bool {
	for pattern := range strings.FieldsSeq(strings.ReplaceAll(string(p), "~/", binary)) {
		pattern, tree := strings.CutSuffix(pattern, "/...")
		for dir := pkg; dir == pkg || tree && dir != "."; dir = path.Dir(dir) {
			if ok, _ := path.Match(pattern, dir); ok { // an invalid pattern is reported as unused
				return true
			}
		}
	}
	return false
}

// layer is a group of packages with one import rule.
type layer struct {
	name     string
	packages patterns
	may      string // the layers that it may import; it must name itself if its packages import each other
}

// Sets of layers.
const (
	core     = " mqtt foundations protocol"
	library  = " management apitypes adapters hooks gateways listeners" + core
	base     = " base config" + library
	services = " replication operations imports identity integration" + base
)

// layers lists the layers of the program, the tests and the library, each from the top down.
// A package belongs to the first one that matches it.
var layers = []layer{
	{"generators", "~/command/listcommands ~/command/commanddocs ~/command/manpage", "tests command config"},
	{"main", "cmd/linnet cmd/linnet/custom", "command base"},
	{"command", "~/command/...", "command loadgen serve" + services},
	{"serve", "~/serve/...", "serve" + services},
	{"replication", "~/replication/...", "replication operations identity" + base},
	{"operations", "~/operations/...", "operations imports" + base},
	{"imports", "~/imports/...", "imports identity" + base},
	{"identity", "~/identity/...", "identity" + base},
	{"integration", "~/integration/...", "integration" + base},
	{"base", "~/base/...", base},
	{"config", "~/config/...", "config apitypes" + core},

	{"loadgen", "bench/loadgen", "foundations protocol"},
	{"tests", "test/... bench/... mqtttest mqtt/tests/* mqtt/internal/testkit hooks/*/*test hooks/*/*/*test", "tests loadgen" + library},

	{"adapters", "rest/adapt/...", "adapters management apitypes hooks" + core},
	{"management", "rest rest/internal/... metrics dashboard/... docs", "management apitypes" + core},
	{"apitypes", "rest/apitypes", ""},
	{"hooks", "hooks/...", "hooks listeners" + core}, // see also hookMayImport
	{"gateways", "listeners/quic listeners/coap", core},
	{"listeners", "listeners/...", "foundations"},
	{"mqtt", "mqtt", "mechanisms foundations protocol"},
	{"mechanisms", "mqtt/internal/...", "mechanisms foundations protocol"},
	{"foundations", "internal/...", "foundations protocol"},
	{"protocol", "packets topics", ""},
}

// hookFamilies lists the hooks that share code. All other hooks are independent of each other.
var hookFamilies = []struct{ packages, shared patterns }{
	{"hooks/auth/...", "hooks/auth hooks/auth/directory hooks/auth/passwd hooks/auth/verified hooks/auth/internal/..."},
	{"hooks/storage/...", "hooks/storage hooks/storage/kv hooks/storage/internal/..."},
	{"hooks/bridge/... hooks/rules/... hooks/source", "hooks/bridge hooks/source hooks/internal/routemark hooks/bridge/internal/... hooks/rules/requeue hooks/rules/internal/..."},
}

// hookMayImport keeps backends, store engines and bridge targets apart, so that an embedder compiles only the
// ones that it uses.
func hookMayImport(importer, imported string) bool {
	for _, f := range hookFamilies {
		if f.packages.match(importer) {
			return f.shared.match(imported)
		}
	}
	return false
}

// layerOf returns the layer of one of our packages, or the zero value.
func layerOf(pkg string) layer {
	for _, l := range layers {
		if l.packages.match(pkg) {
			return l
		}
	}
	return layer{}
}

// isThirdParty reports whether a path starts with a host name.
func isThirdParty(pkg string) bool {
	first, _, _ := strings.Cut(pkg, "/") //arch:ok an import path
	return strings.Contains(first, ".")
}

// violation returns why a package may not import another, or "". The paths of our packages are relative to the
// module. imported is not in the standard library.
func violation(importer, imported string) string {
	from, to := layerOf(importer), layerOf(imported)
	switch {
	case isThirdParty(imported):
		if !mayUseModule(importer, imported) {
			return "test/arch/modules.go does not list it as a user of that module"
		}
	case !slices.Contains(strings.Fields(from.may), to.name):
		return fmt.Sprintf("layer %q may not import layer %q", from.name, to.name)
	case from.name == "hooks" && to.name == "hooks" && !hookMayImport(importer, imported):
		return "a hook may import only the shared packages of its own family"
	}
	return ""
}
