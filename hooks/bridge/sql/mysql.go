package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/mysqlurl"
)

// mySQL writes a batch as one multi-row INSERT if the statement allows that, and otherwise runs the statement
// for each row in a transaction.
type mySQL struct {
	server *mysqlurl.Database
	conn   *mysqlurl.Conn // nil while disconnected
	insert *sql.Stmt      // prepared for the last batch; nil if none is
	rows   int            // the number of rows in insert

	text               string
	before, row, after string // the parts of an INSERT; row is "" for other statements
	statement          *statement
	values             []any // reused
}

func newMySQL(address string, s *statement) (*mySQL, error) {
	server, err := mysqlurl.Parse(address, true)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	server.Config.MaxAllowedPacket = 0 // use the server's limit
	server.Config.Params = map[string]string{
		"time_zone":  "'+00:00'", // the zone in which the driver writes times
		"autocommit": "1",        // a plain INSERT has no transaction
		// Otherwise an invalid value is stored as "the closest valid value", such as 0, which is the default of Amazon RDS
		// (https://dev.mysql.com/doc/refman/8.4/en/sql-mode.html#sql-mode-strict).
		"sql_mode": "CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')",
	}
	m := &mySQL{server: server, text: strings.Join(s.literals, "?"), statement: s}
	if before, row, after, ok := splitRow(m.text); ok {
		m.before, m.row, m.after = before, row, after
	}
	return m, nil
}

func (m *mySQL) String() string { return m.server.String() }

// maximumRows stays within the limit of 65535 parameters per statement.
func (m *mySQL) maximumRows() int { return 65_535 / len(m.statement.values) }

func (m *mySQL) connect(ctx context.Context) error {
	if m.conn != nil {
		return nil
	}
	conn, err := m.server.Connect(ctx)
	if err != nil {
		return err
	}
	m.conn = conn
	if err := m.check(ctx); err != nil {
		m.disconnect()
		return err
	}
	return nil
}

// check prepares the statement, which detects missing tables, columns and
// privileges.
func (m *mySQL) check(ctx context.Context) error {
	prepared, err := m.conn.PrepareContext(ctx, m.text)
	if err != nil {
		return fmt.Errorf("statement: %w", err)
	}
	return prepared.Close()
}

func (m *mySQL) write(ctx context.Context, rows []batch.Item) (err error) {
	if m.row == "" {
		_, err := m.writeEach(ctx, rows, false)
		return err
	}
	if m.insert == nil || m.rows != len(rows) {
		if m.insert != nil {
			_ = m.insert.Close() // the server sends no response to this
		}
		m.rows = len(rows)
		if m.insert, err = m.conn.PrepareContext(ctx, m.before+m.row+strings.Repeat(","+m.row, len(rows)-1)+m.after); err != nil {
			return err
		}
	}
	return m.run(ctx, m.insert, rows)
}

func (m *mySQL) writeSkippingBad(ctx context.Context, rows []batch.Item) ([]error, error) {
	return m.writeEach(ctx, rows, true)
}

func (m *mySQL) run(ctx context.Context, prepared *sql.Stmt, rows []batch.Item) error {
	m.values = m.values[:0]
	for _, row := range rows {
		for i := range m.statement.values {
			m.values = append(m.values, m.statement.values[i].Of(row.Message))
		}
	}
	defer clear(m.values)
	if err := lease.FromContext(ctx).Err(); err != nil {
		return err
	}
	_, err := prepared.ExecContext(ctx, m.values...)
	return err
}

// writeEach runs the statement for each row, in one transaction. With skipBad it continues after rejected
// rows. A failed INSERT is rolled back automatically, but a failed procedure is not ("InnoDB Error Handling"
// in MySQL's manual).
func (m *mySQL) writeEach(ctx context.Context, rows []batch.Item, skipBad bool) (refusals []error, err error) {
	tx, err := m.conn.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback() //nolint:errcheck // it is over, or the error is known
	prepared, err := tx.PrepareContext(ctx, m.text)
	if err != nil {
		return nil, err
	}
	defer prepared.Close() //nolint:errcheck // with the transaction
	savepoint := func(command string) (err error) {
		if skipBad && m.row == "" {
			_, err = tx.ExecContext(ctx, command+" linnet")
		}
		return err
	}
	refusals = make([]error, len(rows))
	for i := range rows {
		if err = savepoint("SAVEPOINT"); err != nil {
			return nil, err
		}
		if err = m.run(ctx, prepared, rows[i:i+1]); err != nil && skipBad && m.classify(err) == badRow {
			refusals[i], err = err, savepoint("ROLLBACK TO")
		}
		if err != nil {
			return nil, err
		}
	}
	if err := lease.FromContext(ctx).Err(); err != nil {
		return nil, err
	}
	return refusals, tx.Commit()
}

// transientCodes are the error codes of a server that cannot write now, besides those of mysqlurl.UnavailableCodes: disk
// or table full, memory, read-only, a query or connection that was ended, a lock that took too long, a
// deadlock (MariaDB's list of error codes; 3024 and 1836 are MySQL's). 1047 is a Galera node outside the
// primary component, which still prepares statements (MariaDB's page on wsrep_cluster_status, and
// init_update_queries in its sql_parse.cc). 3100 is a member that is not online in its group, 3101 a conflict
// within the group (MySQL's observer_trans.cc of group replication, and its list of error codes). 1020 is a
// row that another transaction has changed (MariaDB's innodb_snapshot_isolation), 1297 a temporary error of
// NDB, 1615 a table that has changed. From 8002 on they are TiDB's conflicts, changes of the schema and busy
// stores (error-codes.md of github.com/pingcap/docs).
var transientCodes = []uint16{
	1021, 1030, 1037, 1038, 1041, 1047, 1114, 1180, 1205, 1213, 1290, 1317, 1412, 1792, 1836, 1927, 1969, 3024, 3100, 3101,
	1020, 1297, 1615, 8002, 8005, 8022, 8027, 8028, 9001, 9002, 9003, 9004, 9005, 9006, 9007,
}

// rowCodes are the error codes for a bad row that are outside the SQLSTATE classes for data and constraints:
// a value that is truncated, has another character set or type, or is outside a view or all partitions; a
// trigger's SIGNAL; a CHECK.
var rowCodes = []uint16{1265, 1267, 1300, 1366, 1369, 1411, 1526, 1644, 3819, 3854, 3988}

// schemaCodes are the error codes for a missing table, column, routine, privilege or definer, and for a
// column without a default that the statement leaves out (1364). Only writing finds them, some behind a
// trigger or CALL, and they are not a row's fault. 3098 is a table without the primary key that group
// replication needs.
var schemaCodes = []uint16{1054, 1142, 1143, 1146, 1305, 1364, 1370, 1449, 3098}

// classify uses the error code, and the SQLSTATE classes for data and constraints.
func (m *mySQL) classify(err error) errorClass {
	my, ok := errors.AsType[*mysql.MySQLError](err)
	switch {
	case errors.Is(err, mysql.ErrPktTooLarge):
		return badRow
	case !ok:
		return hungUp
	case slices.Contains(slices.Concat(transientCodes, schemaCodes, mysqlurl.UnavailableCodes), my.Number):
		return transient
	case string(my.SQLState[:2]) == "22", string(my.SQLState[:2]) == "23", slices.Contains(rowCodes, my.Number):
		return badRow
	}
	return ambiguous
}

func (m *mySQL) disconnect() {
	if m.conn != nil {
		_ = m.conn.Close() // the connection is discarded either way
		m.conn, m.insert = nil, nil
	}
}
