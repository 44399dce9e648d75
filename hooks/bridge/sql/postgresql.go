package sql

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/pgurl"
)

// postgreSQL writes a batch in one round trip: with array parameters if possible, and otherwise by pipelining
// the statement, all rows and the commit. Statements are unnamed, which works with connection poolers.
type postgreSQL struct {
	server    *pgurl.Database
	statement *statement
	text      string
	values    [][]byte // of a row; reused

	conn    *pgconn.PgConn // nil while disconnected
	types   []uint32       // the parameter types, as reported by the server
	formats []int16
	arrays  *arrays // nil if they cannot be used
}

func newPostgreSQL(address string, s *statement) (*postgreSQL, error) {
	server, err := pgurl.Parse(address, true)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	var text strings.Builder
	for i, part := range s.literals {
		if i > 0 {
			text.WriteString("$" + strconv.Itoa(i))
		}
		text.WriteString(part)
	}
	return &postgreSQL{server: server, statement: s, text: text.String(), values: make([][]byte, len(s.values))}, nil
}

func (p *postgreSQL) String() string { return p.server.String() }

func (*postgreSQL) maximumRows() int { return 100_000 }

func (p *postgreSQL) connect(ctx context.Context) error {
	if p.conn != nil && !p.conn.IsClosed() {
		return nil
	}
	conn, err := p.server.Connect(ctx)
	if err != nil {
		p.conn = nil
		return err
	}
	p.conn, p.types = conn, nil
	if err := p.check(ctx); err != nil {
		p.disconnect()
		return err
	}
	return nil
}

// explainable matches the statements that EXPLAIN accepts.
var explainable = regexp.MustCompile(`(?i)^\s*(INSERT|UPDATE|DELETE|MERGE|WITH|SELECT)\s`)

// Type OIDs, from PostgreSQL's pg_type.dat.
const (
	byteaType   = 17
	int8Type    = 20
	int2Type    = 21
	int4Type    = 23
	textType    = 25
	jsonType    = 114
	float4Type  = 700
	float8Type  = 701
	numericType = 1700
	jsonbType   = 3802
)

// binaryFormat passes a parameter's bytes unchanged.
const binaryFormat = 1

// check has the server parse the statement, which detects missing tables and columns,
// and explain it, which requires the privileges to run it.
func (p *postgreSQL) check(ctx context.Context) error {
	described, err := p.conn.Prepare(ctx, "", p.text, nil)
	if err == nil {
		if len(described.ParamOIDs) != len(p.values) {
			return errors.New("statement: numbered parameters are not supported; use placeholders such as ${topic} instead of $1")
		}
		p.setTypes(ctx, described.ParamOIDs)
		if explainable.MatchString(p.text) {
			_, err = p.conn.ExecParams(ctx, "EXPLAIN "+p.text, make([][]byte, len(p.values)), nil, nil, nil).Close()
		}
	}
	if err == nil || p.classify(err) == badRow { // the NULL parameters may violate a constraint
		return nil
	}
	return fmt.Errorf("statement: %w", short(err))
}

// setTypes updates the parameter types, which can change when the table does.
func (p *postgreSQL) setTypes(ctx context.Context, types []uint32) {
	if slices.Equal(types, p.types) {
		return
	}
	p.types, p.formats = types, make([]int16, len(types))
	for i, oid := range types {
		if oid == byteaType {
			p.formats[i] = binaryFormat
		}
	}
	p.arrays = p.findArrays(ctx)
}

func (p *postgreSQL) write(ctx context.Context, rows []batch.Item) error {
	if p.arrays != nil && len(rows) > 1 {
		return short(p.writeArrays(ctx, rows))
	}
	pipeline := p.conn.StartPipeline(ctx)
	pipeline.SendPrepare("", p.text, nil)
	for _, row := range rows {
		pipeline.SendQueryPrepared("", p.row(row.Message), p.formats, nil)
	}
	if err := lease.FromContext(ctx).Err(); err != nil { // encoding a large batch takes time
		_ = p.conn.Conn().Close() // otherwise the driver would flush the rows when it disconnects
		return errors.Join(err, pipeline.Close())
	}
	err := pipeline.Sync()
	if err == nil {
		err = readToSync(pipeline)
	}
	return cmp.Or(err, pipeline.Close())
}

// writeSkippingBad gives each row a savepoint. After an error the server skips everything up to the next Sync
// (https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-PIPELINING), so each row begins
// by rolling back to the savepoint, which after a good row undoes nothing.
func (p *postgreSQL) writeSkippingBad(ctx context.Context, rows []batch.Item) ([]error, error) {
	const mark, undo = "SAVEPOINT linnet", "ROLLBACK TO linnet"
	pipeline := p.conn.StartPipeline(ctx)
	run := func(text string) { pipeline.SendQueryParams(text, nil, nil, nil, nil) }
	run("BEGIN")
	run(mark)
	for _, row := range rows {
		run(undo)
		pipeline.SendQueryParams(p.text, p.row(row.Message), nil, p.formats, nil)
		run("RELEASE linnet")
		run(mark)
		pipeline.SendPipelineSync()
	}
	err := pipeline.Flush()
	refusals := make([]error, len(rows))
	for i := 0; i < len(rows) && err == nil; i++ {
		if refusals[i] = readToSync(pipeline); refusals[i] != nil && p.classify(refusals[i]) != badRow {
			err = refusals[i]
		}
	}
	if err = cmp.Or(err, pipeline.Close()); err != nil {
		p.disconnect() // rolls back the transaction
		return nil, err
	}
	if err := lease.FromContext(ctx).Err(); err != nil {
		return nil, err
	}
	return refusals, short(p.conn.Exec(ctx, undo+"; COMMIT").Close())
}

// readToSync reads the responses up to the next Sync, and returns the first error.
func readToSync(pipeline *pgconn.Pipeline) (first error) {
	for {
		result, err := pipeline.GetResults()
		if rows, ok := result.(*pgconn.ResultReader); ok && err == nil {
			_, err = rows.Close()
		}
		first = cmp.Or(first, short(err))
		_, synced := result.(*pgconn.PipelineSync)
		_, isServerError := errors.AsType[*pgconn.PgError](err)
		if synced || err != nil && !isServerError {
			return first
		}
		if result == nil && err == nil {
			return cmp.Or(first, io.ErrUnexpectedEOF)
		}
	}
}

// row returns the parameters for a message. They are valid until the next call.
func (p *postgreSQL) row(m *bridge.Message) [][]byte {
	for i := range p.values {
		p.values[i] = p.value(i, m)
	}
	return p.values
}

// value encodes a parameter for its PostgreSQL type, or returns nil for NULL.
func (p *postgreSQL) value(i int, m *bridge.Message) []byte {
	placeholder := &p.statement.values[i]
	value := placeholder.Of(m)
	text, _ := value.([]byte)
	switch p.types[i] {
	case jsonType, jsonbType:
		if value != nil && utf8.Valid(text) {
			return placeholder.JSON(m)
		}
	case int2Type, int4Type, int8Type:
		if whole, fraction, ok := bytes.Cut(text, []byte(".")); ok && len(bytes.Trim(fraction, "0")) == 0 {
			return whole // 21.0 becomes 21
		}
		fallthrough
	case float4Type, float8Type, numericType:
		switch value {
		case false:
			return []byte("0")
		case true:
			return []byte("1")
		}
	}
	switch v := value.(type) {
	case bool:
		return strconv.AppendBool(nil, v)
	case time.Time:
		return v.AppendFormat(make([]byte, 0, len(time.RFC3339Nano)), time.RFC3339Nano)
	}
	return text
}

// columnList matches an INSERT that names its columns.
var columnList = regexp.MustCompile(`(?is)^\s*INSERT\s+INTO\s+[^\s(]+\s*\(([^)]*)\)`)

// omits reports whether the statement is known not to supply a column.
func (p *postgreSQL) omits(column string) bool {
	list := columnList.FindStringSubmatch(p.text)
	return list != nil && column != "" && !slices.ContainsFunc(strings.Split(list[1], ","), func(name string) bool {
		return strings.EqualFold(strings.Trim(strings.TrimSpace(name), `"`), column)
	})
}

// classify uses the SQLSTATE (https://www.postgresql.org/docs/current/errcodes-appendix.html), and the fields Column name,
// Constraint name and Where (https://www.postgresql.org/docs/current/protocol-error-fields.html).
func (p *postgreSQL) classify(err error) errorClass {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || len(pg.Code) != 5 {
		return hungUp
	}
	switch {
	case pg.Code == "2200H": // sequence_generator_limit_exceeded
		return transient
	case pg.Code == "23502" && p.omits(pg.ColumnName):
		// A required column is not supplied. That is an outage unless other rows are accepted: a
		// generated column may come from the row, which must not block the others.
		return ambiguous
	}
	switch pg.Code[:2] {
	case "21", "22", "23", "44": // a subquery with several rows, data, constraints and partitions, those of a view
		return badRow
	case "54": // a row that is too large for an index, or a server that refuses all writes to avoid a wraparound
		return ambiguous
	case "08", "25", "40", "53", "55", "57", "58": // connection, read-only, deadlock, resources, locks, shutdown, system
		return transient
	}
	switch {
	case pg.Code == "P0001", pg.Code == "42501" && pg.Routine == "ExecWithCheckOptions": // RAISE of a trigger, a policy
		return badRow
	case pg.Code == "XX001", pg.Code == "XX002": // damaged files
		return transient
	case pg.Code == "42501":
		return transient // a privilege that only writing needs, such as on a sequence
	case pg.Code[:2] == "42" && pg.InternalQuery != "" && !strings.Contains(pg.Where, "EXECUTE"):
		return transient // a query of a trigger or function that cannot be parsed, whatever the row; text that EXECUTE runs may come from it
	}
	return ambiguous
}

func (p *postgreSQL) disconnect() {
	if p.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.conn.Close(ctx) // the connection is discarded either way
	p.conn = nil
}

// short truncates an error message, which may contain the whole value.
func short(err error) error {
	const limit = 300
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && len(pg.Message) > limit {
		pg.Message = strings.ToValidUTF8(pg.Message[:limit], "") + "..."
	}
	return err
}
