package serve

import (
	"log/slog"
	"os"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
)

// CheckConfig checks a configuration and prints the result. Warnings alone do not cause an error.
func CheckConfig(std cli.Streams, name string, environ []string) error {
	p, err := checkConfig(std, name, environ)
	if err != nil {
		return err
	}
	return p.printVerdict(std)
}

// checkConfig loads and inspects a configuration, and prints the warnings.
func checkConfig(std cli.Streams, name string, environ []string) (*plan, error) {
	if name == "" {
		cli.Eprintf(std.Err, "%s\n", describeSource(migrate.FileVariable(environ)))
	}
	cfg, replaced, err := asDeployed(keepListenerIDs(migrate.LoadAndValidate(name, environ)))
	if err != nil {
		return nil, err
	}
	c := inspect(cfg)
	if replaced != "" {
		cli.Eprintf(std.Err, "checked as a replacement for %s\n", replaced)
	}
	for _, name := range config.IgnoredPorts(environ) {
		c.warn(name, "this variable has no effect; set the port as part of an address, as in LINNET_LISTENERS_0_ADDRESS=:1884")
	}
	if im := cfg.Imported; im != nil {
		c.warnings = append(c.warnings, im.StartupWarnings(cfg)...)
		if stores.Imports(cfg) {
			c.warnings = append(c.warnings, im.Unstored...)
		}
		for _, text := range im.Lost {
			cli.Eprintf(std.Err, "no equivalent: %s\n", text)
		}
	}
	for _, w := range c.warnings {
		cli.Eprintf(std.Err, "warning: %s\n", w)
	}
	return c, nil
}

func (p *plan) printVerdict(std cli.Streams) error {
	if err := p.err(); err != nil {
		return err
	}
	return std.Print(strings.Join(append(p.notes, "the configuration is valid\n"), "\n"))
}

// describeSource describes what is checked when no file is given, and suggests a file that may have been
// meant.
func describeSource(variable string) string {
	if variable != "" && config.InImage() { // it may be the image's default
		return "checked: " + variable
	}
	if variable != "" {
		return "checked: " + variable + " (from LINNET_CONFIG)"
	}
	text := "checked: the defaults and the environment, because no file was given"
	for _, name := range []string{"linnet.yaml", "linnet.yml", "/etc/linnet/linnet.yaml"} {
		if _, err := os.Stat(name); err == nil {
			return text + "; to check the existing file, run: linnet config check " + name
		}
	}
	return text
}

// CheckFiles returns the errors that a start would find in a configuration and the files that it names. It does not
// depend on ports or write permissions, so a running broker can call it too.
func CheckFiles(cfg *config.Config) error { return dryRun(cfg).err() }

// inspect is dryRun with the components' inspections.
func inspect(cfg *config.Config) *plan {
	p := dryRun(cfg)
	p.warnings = append(cfg.Warnings(), p.warnings...)
	for _, f := range p.inspections {
		f()
	}
	return p
}

// dryRun prepares all components as a start does, but with an empty store in memory, and discards them.
func dryRun(cfg *config.Config) *plan {
	p := &plan{instance: &instance{process: new(process), config: cfg, log: &logs{Logger: slog.New(slog.DiscardHandler)}}}
	var err error
	p.store, err = stores.OpenScratch(cfg)
	p.report(err)
	p.prepare(hostStage, mqttStage, managementStage)
	p.discard()
	p.report(p.abandonBroker())
	return p
}
