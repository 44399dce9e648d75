package serve

import (
	"io"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// logImportWarnings logs at startup which settings of another broker's file have no effect here. Important ones
// also go to standard error if the log is elsewhere.
func logImportWarnings(cfg *config.Config, log *logs, stderr io.Writer) {
	im := cfg.Imported
	if im == nil {
		return
	}
	elsewhere := cfg.Log.Output == "off" || cfg.Log.Output != "both" && log.file != nil
	for _, text := range im.StartupWarnings(cfg) {
		log.Warn("part of the imported configuration is not applied", "broker", im.Broker, "what", text)
		if elsewhere {
			cli.Eprintf(stderr, "linnet: %s\n", text)
		}
	}
	if lost := im.Lost; len(lost) > 0 {
		log.Info("imported settings have no equivalent", "broker", im.Broker, "settings", lost)
	}
}

// closedByImport returns an alarm if an import has left no listener that accepts clients.
func closedByImport(cfg *config.Config) []apitypes.Alarm {
	if cfg.Imported == nil || len(cfg.Imported.Missing) == 0 {
		return nil
	}
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		closed := l.IgnoreUsers && l.TLS.Identity == "" && cfg.AnonymousAt(l) == config.Nobody
		if l.ForClients() && !closed {
			return nil
		}
	}
	return []apitypes.Alarm{{
		Name: "file_invalid", Subject: "listeners", Critical: true, Text: "no client can connect, because the imported file restricts access in a way that Linnet does not support",
		Help: "run linnet config check to see the settings and their replacements",
	}}
}
