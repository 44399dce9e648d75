package config

import "github.com/linnetmq/linnet/internal/textfile"

// Parse builds the configuration of a process: the defaults, then the text of a file,
// then environment variables, written NAME=value. All errors are returned together, as
// Problems, and include the file name. The caller applies flags on top and calls
// Validate.
func Parse(name string, text []byte, environ ...string) (*Config, error) {
	return parseWhole(currentFile, name, text, environ)
}

// ParseRecorded is like Parse, for a text from an archive or from the history of a file. Nobody can edit such a text, so it
// may have a members section, which is skipped.
func ParseRecorded(name string, text []byte, environ ...string) (*Config, error) {
	return parseWhole(recordedFile, name, text, environ)
}

func parseWhole(from source, name string, text []byte, environ []string) (*Config, error) {
	c, err := parsePartly(from, name, text, environ)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// parsePartly is like Parse, but returns the valid settings along with any Problems.
func parsePartly(from source, name string, raw []byte, environ []string) (*Config, error) {
	text, err := textfile.Decode(name, raw)
	if err != nil {
		return nil, err
	}
	c := Default()
	c.FileName, c.text = name, &fileText{raw: raw}
	d := &decoder{file: name, positions: c.positions, expands: true, source: from}
	d.document(text, "", Group(c.keys()))
	c.tagged = c.ownersOf(d.expanded)
	return c, c.overlay(d, environ)
}

// Overlay applies environment variables, written NAME=value, on top of c. All errors are
// returned together, as Problems.
func (c *Config) Overlay(environ []string) error {
	return c.overlay(&decoder{positions: c.positions}, environ)
}

func (c *Config) overlay(d *decoder, environ []string) error {
	d.environment(environ, c.keys())
	if c.text != nil && len(environ) > 0 {
		c.environ = &environ
	}
	if err := d.problems.Err(); err != nil {
		return err
	}
	c.CompleteListeners()
	return nil
}
