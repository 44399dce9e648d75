package userapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
)

// column is a field of a user in a CSV file (RFC 4180).
type column struct {
	name  string
	field func(*account) any // returns a pointer
}

// columns lists the columns in the order of an export. That omits the last one, the password.
var columns = []column{
	{"username", func(a *account) any { return &a.Name }},
	{"password_hash", func(a *account) any { return &a.PasswordHash }},
	{"client_id", func(a *account) any { return &a.ClientID }},
	{"disabled", func(a *account) any { return &a.Disabled }},
	{"read_only", func(a *account) any { return &a.ReadOnly }},
	{"expires", func(a *account) any { return &a.Expires }},
	{"roles", func(a *account) any { return &a.Roles }},
	{"groups", func(a *account) any { return &a.Groups }},
	{"rules", func(a *account) any { return &a.Rules }},
	{"display_name", func(a *account) any { return &a.DisplayName }},
	{"description", func(a *account) any { return &a.Description }},
	{"tenant", func(a *account) any { return &a.Tenant }},
	{"operator", func(a *account) any { return &a.Operator }},
	{"login_method", func(a *account) any { return (*string)(&a.LoginMethod) }},
	{"certificates_from", func(a *account) any { return &a.CertificatesFrom }},
	{"password", func(a *account) any { return &a.Password }},
}

func namesOf(all []column) (names []string) {
	for _, c := range all {
		names = append(names, c.name)
	}
	return names
}

// readCSV imports one user from each row after the header.
func (im *importer) readCSV(body *bufio.Reader) error {
	start, err := body.Peek(200)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	start = bytes.TrimLeft(start, "\r\n")
	limited := &io.LimitedReader{R: &lineEndings{from: body, onlyCR: firstLineEndsWithCR.Match(start)}}
	rows := csv.NewReader(limited)
	rows.FieldsPerRecord, rows.ReuseRecord = -1, true
	if end := bytes.IndexAny(start, "\r\n"); end >= 0 {
		start = start[:end]
	}
	if i := bytes.IndexAny(start, ",;\t"); i >= 0 {
		rows.Comma = rune(start[i])
		rows.TrimLeadingSpace = rows.Comma != '\t' && bytes.HasPrefix(start[i+1:], []byte(" ")) // as in the header
	}
	var header []column
	for line := 0; ; {
		limited.N = maximumObject
		cells, err := rows.Read()
		switch {
		case limited.N == 0:
			return fmt.Errorf("the row after line %d is longer than %d MiB; check its quotes", line, maximumObject>>20)
		case errors.Is(err, io.EOF) && header == nil:
			return errors.New("the file is empty; expected a header such as username,password")
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" }):
		case header == nil && strings.HasPrefix(cells[0], "sep="): // Excel's line for the separator
		case header == nil:
			header, err = readHeader(cells)
		default:
			err = im.readRow(header, cells)
		}
		if line, _ = rows.FieldPos(0); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
}

// readHeader returns the column of each cell, which is the zero value for an empty cell.
func readHeader(cells []string) ([]column, error) {
	header, known, seen := make([]column, len(cells)), namesOf(columns), map[string]bool{}
	underscores := strings.NewReplacer(" ", "_", "-", "_")
	for i, cell := range cells {
		name := underscores.Replace(strings.ToLower(strings.TrimSpace(cell)))
		switch at := slices.Index(known, name); {
		case name == "":
		case strings.Contains(name, "\r"):
			return nil, errors.New("the lines end with a carriage return alone; save the file with LF or CRLF line endings")
		case at < 0:
			return nil, cmp.Or(textfile.Check([]byte(cell)),
				fmt.Errorf("unknown column %.40q; the first row must name the columns, which can be %s", cell, strings.Join(known, ", ")))
		case seen[name]:
			return nil, fmt.Errorf("the column %s appears twice", name)
		default:
			header[i], seen[name] = columns[at], true
		}
	}
	if !seen["username"] {
		return nil, errors.New("the column username is missing")
	}
	return header, nil
}

// roundedNumber matches what a spreadsheet makes of a long number, such as an IMEI.
var roundedNumber = regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`)

func (im *importer) readRow(header []column, cells []string) error {
	if len(cells) < len(header) && slices.ContainsFunc(header[len(cells):], func(c column) bool { return c.field != nil }) {
		return fmt.Errorf("the header has %d columns, but this row has %d", len(header), len(cells))
	}
	a := new(account)
	if err := a.setCells(header, cells); err != nil {
		return err
	}
	if err := im.checkCells(a); err != nil {
		return err
	}
	if !im.merge {
		return im.put(&entry{User: a})
	}
	stored, err := im.tx.User(a.Name)
	if err == nil {
		if a.User = *stored; a.Password != "" {
			a.PasswordHash = ""
		}
		err = a.setCells(header, cells)
		if a.Password == "" { // an empty cell does not remove the password
			a.PasswordHash = cmp.Or(a.PasswordHash, stored.PasswordHash)
		}
	}
	if err != nil && !errors.Is(err, userdb.ErrNotFound) {
		return err
	}
	return im.put(&entry{User: a})
}

var (
	formulaError = regexp.MustCompile(`^(#(NAME\?|VALUE!|REF!|DIV/0!|NUM!|NULL!|N/A|ERROR!)|Err:\d{3})$`)
	passwordHash = regexp.MustCompile(`^\$(2[abxy]|argon2id?|pbkdf2[-\w]*|[67])\$\S{40,}$`)
	floatID      = regexp.MustCompile(`^\d{3,}\.0$`)
)

// checkCells looks for values that a spreadsheet or a wrong column has probably changed. JSON can import them.
func (im *importer) checkCells(a *account) error {
	switch {
	case roundedNumber.MatchString(a.Name):
		return fmt.Errorf("the username %s looks like a number that a spreadsheet has rounded; format the column as text, or import JSON if the name is correct", a.Name)
	case formulaError.MatchString(a.Password):
		return errors.New("the password is a spreadsheet's error for a formula; format the column as text, and enter it again")
	case passwordHash.MatchString(a.Password):
		return errors.New("the password looks like a hash, with which anyone who knows it could log in; name the column password_hash")
	case floatID.MatchString(a.ClientID) || roundedNumber.MatchString(a.ClientID):
		return fmt.Errorf("the client ID %s looks like a number that a spreadsheet has changed; format the column as text, or import JSON if it is correct", a.ClientID)
	case a.Password != strings.TrimSpace(a.Password):
		im.tx.Warnf("the password of user %.200q has a space at its beginning or end, which clients must send too", a.Name)
	}
	return nil
}

func (a *account) setCells(header []column, cells []string) error {
	for i, cell := range cells {
		if i >= len(header) || header[i].field == nil {
			if cell != "" {
				return fmt.Errorf("column %d has a value, but no name; put quotes around a value that contains the separator", i+1)
			}
			continue
		}
		c := header[i]
		if c.name != "password" { // an export has no passwords
			cell = unescapeCell(cell)
		}
		if err := cmp.Or(textfile.Check([]byte(cell)), parseCell(c.field(a), cell)); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

func parseCell(field any, cell string) (err error) {
	word := strings.TrimSpace(cell)
	switch field := field.(type) {
	case *string:
		*field = cell
	case *bool:
		*field, err = parseBool(word)
	case *time.Time:
		*field, err = parseTime(word)
	case *[]userdb.Rule:
		return parseRules(field, word)
	case *[]userdb.Link:
		if word == "" || word[0] == '[' {
			return parseList(field, word, exampleLinks)
		}
		*field = nil
		for name := range strings.SplitSeq(word, "|") {
			*field = append(*field, userdb.Link{Name: strings.TrimSpace(name)})
		}
	}
	return err
}

func parseRules(rules *[]userdb.Rule, cell string) error {
	if err := parseList(rules, cell, exampleRules); err != nil || cell == "" {
		return err
	}
	var given allowFields
	if err := json.Unmarshal([]byte(cell), &given); err != nil {
		return err
	}
	return given.check()
}

func parseList[T any](list *[]T, cell, example string) error {
	decoder := json.NewDecoder(strings.NewReader(cell))
	decoder.DisallowUnknownFields()
	if *list = nil; cell != "" && (decoder.Decode(list) != nil || decoder.InputOffset() != int64(len(cell))) {
		return errors.New("must be JSON such as " + example)
	}
	return nil
}

func (r *routes) writeCSV(ctx context.Context, out io.Writer) error {
	exported := columns[:len(columns)-1]
	rows, cells := csv.NewWriter(out), namesOf(exported)
	if err := rows.Write(cells); err != nil {
		return err
	}
	for u, err := range r.db().Users(ctx, userdb.Query{}) {
		if err != nil {
			return err
		}
		r.db().PrepareExport(u)
		a := &account{User: *u}
		for i, c := range exported {
			if cells[i], err = formatCell(c.field(a)); err != nil {
				return err
			}
			if _, isBool := c.field(a).(*bool); !isBool {
				cells[i] = escapeCell(cells[i])
			}
		}
		if err := rows.Write(cells); err != nil {
			return err
		}
	}
	rows.Flush()
	return rows.Error()
}

// formatCell is the inverse of parseCell.
func formatCell(field any) (string, error) {
	switch field := field.(type) {
	case *string:
		return *field, nil
	case *bool:
		return strconv.FormatBool(*field), nil
	case *time.Time:
		if field.IsZero() {
			return "", nil
		}
		return field.Format(time.RFC3339Nano), nil
	case *[]userdb.Rule:
		if len(*field) == 0 {
			return "", nil
		}
	case *[]userdb.Link:
		var plain []string
		for _, l := range *field {
			if l.Priority == 0 && !strings.ContainsAny(l.Name, "|[") && l.Name == strings.TrimSpace(l.Name) {
				plain = append(plain, l.Name)
			}
		}
		if len(plain) == len(*field) {
			return strings.Join(plain, "|"), nil
		}
	}
	text, err := json.Marshal(field)
	return string(text), err
}
