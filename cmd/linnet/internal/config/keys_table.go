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
	url := secret("url", &t.URL, "Instead of file: a database, like postgres://user:password@host/database or mysql://user:password@host/database.")
	for i := range url {
		url[i].when = reload
	}
	return append(append(Keys{
		{
			"name", reload, Checked(&t.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			`What rules call it, like lookup("devices", client_id).`,
		},
		{"file", reload, File(&t.File, ""), "A file in CSV, with the names of its columns in the first line, or in JSON. It is read again when it changes."},
		{"key", reload, AnyText(&t.Key, "", "the name of a column"), "The column by which rows are found. Not given: the first."},
		{
			"decimal_mark", reload, Choice(&t.DecimalMark, "", "point", "comma"),
			"The decimal mark of numbers in a CSV file. The other mark then separates thousands. Default: detected from the cells.",
		},
		{
			"string_columns", reload, Words(&t.StringColumns, "names of columns like firmware", func(string) error { return nil }),
			"Columns of a CSV file whose cells stay strings even if they look like numbers, such as version 1.10.",
		},
	}, url...),
		Key{"query", reload, AnyText(&t.Query, "", "a query like SELECT id, room FROM devices"), "With url: what gives the rows."},
		Key{"refresh", reload, Duration(&t.Refresh, time.Minute, time.Second, 31*day, time.Second), "With url: how often the query is run."},
	)
}

func (v *validation) tables() {
	taken := map[string]string{}
	for i := range v.c.Tables {
		t, path := &v.c.Tables[i], Element("tables", i)
		v.uniqueName(taken, path, t.Name, "devices")
		switch {
		case t.File == "" && !t.URL.Given():
			v.add(path+".file", "the table has no rows: name a file like devices.csv, or write url and query")
		case t.File != "" && (t.URL.Given() || t.Query != ""):
			v.add(path, "url and query have no effect with file: leave them out, or the file")
		case t.File == "" && (t.DecimalMark != "" || len(t.StringColumns) > 0):
			v.add(path, "decimal_mark and string_columns apply only to a CSV file: remove them")
		case t.File == "" && t.Query == "":
			v.add(path+".query", "there is none: write one like SELECT id, room FROM devices")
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
