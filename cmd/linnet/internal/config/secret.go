package config

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Secret is a string that never shows up in log lines, JSON or formatted
// output. It is given directly or as the name of a file or environment variable that holds it.
type Secret struct {
	text string
	file string
	env  string // only Reveal reads it, so its value is never saved or sent to other nodes
}

// NewSecret returns a secret that is given directly.
func NewSecret(text string) Secret { return Secret{text: text} }

// hiddenText is what is shown of a secret.
const hiddenText = "***"

// Reveal returns the secret itself, read from its variable or file if it has one; a line
// break at the end of the file is dropped. Empty means that none was given.
func (s Secret) Reveal() (string, error) {
	if s.env != "" {
		if text := strings.TrimRight(os.Getenv(s.env), "\r\n"); text != "" {
			return text, nil
		}
		return "", fmt.Errorf("read secret: the environment variable %s is empty or not set; set it for the broker's process", s.env)
	}
	if s.file == "" {
		return s.text, nil
	}
	text, err := textfile.Read(s.file)
	if err != nil {
		return "", fmt.Errorf("read secret: %w", err)
	}
	one, more, _ := strings.Cut(strings.TrimSuffix(string(text), "\n"), "\n")
	if more != "" {
		return "", textfile.About(fmt.Errorf("read secret: %s has more than one line; it must contain only the secret", s.file), s.file)
	}
	if one == "" {
		return "", textfile.About(fmt.Errorf("read secret: %s is empty; it must contain the secret", s.file), s.file)
	}
	return one, nil
}

// Inline returns the secret if it is given directly, and otherwise "".
func (s Secret) Inline() string { return s.text }

// Given reports whether there is a secret, or a file or variable for one.
func (s Secret) Given() bool { return s != Secret{} }

// String hides the secret.
func (s Secret) String() string {
	if !s.Given() {
		return ""
	}
	return hiddenText
}

// GoString hides the secret from %#v.
func (s Secret) GoString() string { return s.String() }

// Format hides the secret from every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(s.String())) } // fmt handles the error itself

// MarshalText hides the secret in JSON and other text encodings.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue hides the secret in log lines.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

var secretVariable = regexp.MustCompile(`^([A-Za-z_]\w*)?$`)

// secret creates the keys of a secret: the name itself, and its variants ending
// in _file and _env.
func secret(name string, p *Secret, doc string) Keys {
	open := inlineSecret(p)
	twin := File(&p.file, "")
	twin.read = func(text string) error { p.file = text; return p.checkExclusive() }
	twin.want = "a path; set either " + name + " or " + name + "_file, not both, and neither with " + name + "_env"
	open.want = "a string; set either " + name + " or " + name + "_file, not both, and neither with " + name + "_env"
	variable := AnyText(&p.env, "", "the name of an environment variable, without $; do not also set "+name+" or "+name+"_file")
	variable.read = func(text string) error {
		if !secretVariable.MatchString(text) {
			return errors.New("invalid variable name")
		}
		p.env = text
		return p.checkExclusive()
	}
	return Keys{
		{name, open, doc + " The value is never logged or displayed."},
		{name + "_file", twin, "File that contains the value of " + name + " on a single line."},
		{name + "_env", variable, "Environment variable that contains the value of " + name + "."},
	}
}

func inlineSecret(p *Secret) *Scalar {
	return &Scalar{
		typeName: "secret", want: "a string", secret: true,
		read:   func(text string) error { p.text = text; return p.checkExclusive() },
		write:  func() string { return NewSecret(p.text).String() },
		reveal: func() string { return p.text },
		schema: func() schema { return schema{"type": "string"} },
	}
}

var errTwice = errors.New("set twice")

// checkExclusive refuses a secret that is given in more than one way.
func (s *Secret) checkExclusive() error {
	if s.text != "" && s.file != "" || s.env != "" && s.text+s.file != "" {
		return errTwice
	}
	return nil
}

var (
	_ fmt.Formatter  = Secret{}
	_ slog.LogValuer = Secret{}
)
