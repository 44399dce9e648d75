package config

import "time"

// Table is what rules can look things up in: a file, or the result of a query.
type Table struct {
	Name    string
	Key     string // the column; "" is the first
	File    string
	URL     Secret
	Query   string
	Refresh time.Duration

	DecimalMark   string   // of a CSV file: "point" or "comma"; "" is detected
	StringColumns []string // of a CSV file
}

func (t *Table) keys() Keys {
	url := secret("url", &t.URL, "Database URL, such as postgres://user:password@host/database or mysql://user:password@host/database. Use it instead of file.")
	return append(append(Keys{
		{
			"name", Checked(&t.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			`Name used in rules, as in lookup("devices", client_id).`,
		},
		{"file", File(&t.File, ""), "CSV file with column names in the first line, or JSON file. It is reloaded when it changes."},
		{"key", AnyText(&t.Key, "", "the name of a column"), "Column used to look up rows. It also identifies the header row below a title. Default: the first column."},
		{
			"decimal_mark", Choice(&t.DecimalMark, "", "point", "comma"),
			"Decimal mark of numbers in a CSV file. The other mark is treated as the thousands separator. Default: the mark that the file shows; an ambiguous number is an error.",
		},
		{
			"string_columns", Words(&t.StringColumns, "column names such as firmware", func(string) error { return nil }),
			"Columns of a CSV file whose cells stay strings even if they look like numbers, such as version 1.10.",
		},
	}, url...),
		Key{"query", AnyText(&t.Query, "", "a query such as SELECT id, room FROM devices"), "SQL query that returns the rows. Requires url."},
		Key{"refresh", Duration(&t.Refresh, time.Minute, time.Second, 31*day, time.Second), "Interval at which the query is run. Requires url."},
	)
}

func (v *validation) tables() {
	taken := map[string]string{}
	for i := range v.c.Tables {
		t, path := &v.c.Tables[i], Element("tables", i)
		v.uniqueName(taken, path, t.Name, "devices")
		switch {
		case t.File == "" && !t.URL.Given():
			v.add(path+".file", "a data source is required; set file, for example devices.csv, or url and query")
		case t.File != "" && (t.URL.Given() || t.Query != ""):
			v.add(path, "set either file, or url and query, not both")
		case t.File == "" && (t.DecimalMark != "" || len(t.StringColumns) > 0):
			v.add(path, "decimal_mark and string_columns apply only to a CSV file; remove them")
		case t.File == "" && t.Query == "":
			v.add(path+".query", "a query is required, for example SELECT id, room FROM devices")
		}
	}
}

// TableNames returns the names of the tables.
func (c *Config) TableNames() []string {
	var names []string
	for i := range c.Tables {
		names = append(names, c.Tables[i].Name)
	}
	return names
}
