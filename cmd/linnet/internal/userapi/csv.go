package userapi

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
)

// columns returns the fields of a that a CSV file can set.
func columns(a *account) map[string]any {
	return map[string]any{
		"username": &a.Name, "password": &a.Password, "password_hash": &a.PasswordHash, "client_id": &a.ClientID,
		"display_name": &a.DisplayName, "description": &a.Description, "disabled": &a.Disabled, "read_only": &a.ReadOnly,
		"expires": &a.Expires, "roles": &a.Roles, "groups": &a.Groups,
	}
}

// readCSV imports one user from each row after the header.
func readCSV(body *bufio.Reader, tx *userdb.Tx) error {
	rows := csv.NewReader(body)
	start, _ := body.Peek(200) // the next read reports an error
	start, _, _ = bytes.Cut(start, []byte("\n"))
	if i := bytes.IndexAny(start, ",;\t"); i >= 0 {
		rows.Comma = rune(start[i])
	}
	header, err := rows.Read()
	if err != nil {
		return fmt.Errorf("line 1: expected the column names: %w", err)
	}
	var a account
	known, fields := columns(&a), make([]any, len(header))
	for i, name := range header {
		if fields[i] = known[strings.ToLower(strings.TrimSpace(name))]; fields[i] == nil {
			return fmt.Errorf("line 1: column %d has an unknown name; use %s", i+1, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
	for {
		cells, err := rows.Read()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		line, _ := rows.FieldPos(0)
		a = account{}
		for i, cell := range cells {
			if err := setField(fields[i], cell); err != nil {
				return fmt.Errorf("line %d: %s: %w", line, header[i], err)
			}
		}
		if err := (&entry{User: &a}).put(tx); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
}

func setField(field any, cell string) (err error) {
	if cell == "" {
		return nil
	}
	switch field := field.(type) {
	case *string:
		*field = cell
		return textfile.Check([]byte(cell))
	case *bool:
		if *field, err = strconv.ParseBool(cell); err != nil {
			return errors.New("must be true or false")
		}
	case *time.Time:
		if *field, err = time.Parse(time.RFC3339, cell); err != nil {
			return errors.New("must be a time such as 2030-01-31T00:00:00Z")
		}
	case *[]userdb.Link:
		for name := range strings.SplitSeq(cell, "|") {
			*field = append(*field, userdb.Link{Name: name})
		}
	}
	return nil
}
