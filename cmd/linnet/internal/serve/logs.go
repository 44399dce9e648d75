package serve

import (
	"errors"
	"io"
	"log/slog"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/logfile"
	"github.com/linnetmq/linnet/rest"
)

// logs is the logger, with the level and file that a reload may change.
type logs struct {
	*slog.Logger
	text  bool // its lines are text, not JSON
	level slog.LevelVar
	file  *logfile.File // nil if there is none
}

// openLogs creates the logger. The caller closes it. The file that another broker's
// configuration names may be accessible only to that broker's user, or in a folder
// that is not there; then the log goes to stderr.
func openLogs(of *config.Config, stderr io.Writer) (*logs, error) {
	cfg := of.Log
	l := &logs{Logger: slog.New(slog.DiscardHandler)}
	if err := l.setLevel(cfg.Level); err != nil {
		return nil, err
	}
	out := stderr
	var unopened error
	if cfg.File != "" && cfg.Output != "off" && cfg.Output != "stderr" {
		file, err := logfile.Open(cfg.File, logfile.Options{
			MaximumSize: cfg.MaximumSize, MaximumAge: cfg.MaximumAge, MaximumBackups: cfg.MaximumBackups, Compress: cfg.Compress,
		})
		switch {
		case err == nil:
			l.file, out = file, file
		case of.Imported != nil:
			unopened, cfg.Output = err, "stderr"
		default:
			return nil, err
		}
	}
	if cfg.Output == "both" {
		out = io.MultiWriter(l.file, stderr)
	}
	l.text = cfg.Format == "text" || cfg.Format == "" && cli.IsTerminal(out)
	opts := cli.LogOptions(&l.level)
	switch {
	case cfg.Output == "off":
		l.text = cfg.Format != "json" && cli.IsTerminal(stderr)
	case l.text:
		l.Logger = slog.New(slog.NewTextHandler(out, opts))
	default:
		l.Logger = slog.New(slog.NewJSONHandler(cli.PlainJSON(out), opts))
	}
	if unopened != nil {
		l.Warn("cannot open log file, logging to standard error", "err", unopened)
	}
	return l, nil
}

// setLevel sets the lowest level that is logged.
func (l *logs) setLevel(word string) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(strings.ToUpper(word))); err != nil {
		return errors.New("invalid log level " + word + "; use debug, info, warn or error")
	}
	l.level.Set(level)
	return nil
}

// reopen reopens the log file, if there is one.
func (l *logs) reopen() error {
	if l.file == nil {
		return nil
	}
	return l.file.Reopen()
}

// Close closes the file, if there is one.
func (l *logs) Close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// Manage adds the logger and its level to the API's options.
func (l *logs) Manage(o *rest.Options) { o.Logger, o.LogLevel = l.Logger, &l.level }
