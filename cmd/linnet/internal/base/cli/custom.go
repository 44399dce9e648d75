package cli

// CustomBuild describes a program that adds its own hooks to Linnet.
type CustomBuild struct {
	Name  string // "" in the standard program
	Hooks func() []any
}

// Custom is a property of the executable, like its version. It is set before any command runs.
var Custom CustomBuild

// BuildSuffix returns what follows the version of a custom build in text for people, or "".
func BuildSuffix() string {
	if Custom.Name == "" {
		return ""
	}
	return " (custom build: " + Custom.Name + ")"
}
