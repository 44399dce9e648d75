// Package recorder keeps the recent past of a broker for the management API: statistics over time,
// closed and refused connections, changes made through the API, and failed logins.
//
// All data lives in memory, in structures of bounded size, so recording never waits for the store:
//
//   - series.go samples the statistics every second, and aggregates them by minute and by hour.
//   - journal.go is the ring buffer behind each list of recent entries.
//   - client_log.go summarizes the connections of each client, in LRU lists.
//   - devices*.go have a small entry for each client of a large fleet, with its current problem.
//   - drop_log.go counts the lost messages of each client, and holds its latest refused topics and filters.
//   - open_connections.go lets the next start record the connections that a crash cut off.
//   - changes.go holds the changes, and completes them from the audit log after a crash.
//
// Each of these is a dataset, which persister.go loads from the server's notebook at startup and
// saves in the background. The keys and JSON names in that notebook are a storage format and must
// not change. The package serves no HTTP requests, but the struct tags of its exported types also
// define their OpenAPI schemas.
package recorder

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// Options configure a Recorder. All fields except AuditFile, DiskFree and TenantOfUser are required.
type Options struct {
	Server *mqtt.Server
	Logger *slog.Logger
	// AuditFile is the audit log in JSON. Changes at its end that the store lacks are loaded too.
	AuditFile string
	// DiskFree returns the free disk space in bytes. It is called every second.
	DiskFree func() int64
	// OnSample is called every second, with the time of the sample.
	OnSample func(time.Time)
	// TenantOfUser returns the tenant of the user whom a refused client has named, or "".
	TenantOfUser func(username string) string
}

// Recorder holds the recorded data of one server. It is safe for concurrent use. Methods that read
// persisted data wait a few seconds at most for the initial load.
type Recorder struct {
	server         *mqtt.Server
	series         *series
	changes        *changeLog
	failedLogins   *journal[FailedLogin]
	ended, refused *journal[Connection]
	clients        clientLog
	devices        *deviceLog
	open           *openConnections
	drops          *dropLog
	persister      *persister
}

// FailedLogin is a request without valid credentials.
type FailedLogin struct {
	At     time.Time `json:"at"`
	Name   string    `json:"name,omitzero" doc:"The identity that the caller claimed: a username, or the public part of an API key. Omitted if no credentials were sent."`
	From   string    `json:"from" doc:"Address of the caller."`
	Method string    `json:"method"`
	Path   string    `json:"path"`
	Status int       `json:"status" doc:"401, 403 for a single sign-on user without access, or 429 after too many failures."`
}

// New returns a Recorder. It accepts entries immediately, but loads and saves nothing until Run.
func New(o Options) *Recorder {
	r := &Recorder{
		server: o.Server, drops: newDropLog(o.Server.TakeDropReports), changes: newChangeLog(o.AuditFile), devices: newDeviceLog(),
		failedLogins: newJournal[FailedLogin]("login", RecentLimit),
		ended:        newJournal[Connection]("ended", RecentLimit), refused: newJournal[Connection]("refused", RecentLimit),
	}
	r.series = newSeries(o.Server, func(at time.Time) {
		r.drops.collect()
		o.OnSample(at)
	})
	r.series.diskFree = o.DiskFree
	if o.Server.Tenants() != nil {
		r.devices.tenantOfUser = o.TenantOfUser
	}
	r.open = newOpenConnections(r.record)
	r.persister = newPersister(o.Server, o.Logger,
		r.series.minutes, r.series.hours, r.changes, r.failedLogins, r.ended, r.refused, r.open, &r.clients, r.drops, r.devices)
	return r
}

// Run loads the stored data, then takes samples and saves periodically until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	var sampling sync.WaitGroup
	defer sampling.Wait()
	sampling.Go(func() { r.series.run(ctx.Done(), r.persister.saveSoon) })
	r.persister.run(ctx)
}

// Close records a clean shutdown and saves one last time. It must be called after Run has returned.
func (r *Recorder) Close() {
	r.series.close()
	r.open.stop()
	r.persister.close()
}

// Connected tracks an open connection, so that its end is recorded even after a crash.
func (r *Recorder) Connected(cl *mqtt.Client) {
	r.open.add(cl)
	r.devices.connected(cl)
}

// Disconnected records a closed connection. err is nil after a DISCONNECT from the client.
func (r *Recorder) Disconnected(cl *mqtt.Client, err error, sessionEnded bool) {
	c := viewConnection(cl, err)
	c.ConnectedAt, c.Ended = format.OptionalTime(cl.ConnectedAt()), sessionEnded
	if err != nil {
		c.Reason = format.Truncate(hangup.Describe(err))
	}
	r.open.remove(cl)
	r.devices.disconnected(cl, &c, err)
	r.AddConnection(&c, err)
}

// SessionExpired records the end of an offline session.
func (r *Recorder) SessionExpired(clientID string) { r.devices.sessionExpired(clientID) }

// Refused records a refused connection.
func (r *Recorder) Refused(cl *mqtt.Client, err error) {
	c := viewConnection(cl, err)
	c.Refused = true
	r.devices.refused(cl, &c, err)
	r.AddConnection(&c, err)
}

// HandshakeFailed records a connection that was refused before its CONNECT, so it has no client ID.
func (r *Recorder) HandshakeFailed(listener string, remote net.Addr, err error) {
	if cert := refusals.Certificate(err); cert != nil {
		r.devices.certificateRefused(cert.Subject.CommonName, err, time.Now())
	}
	r.AddConnection(&Connection{At: time.Now(), Remote: remote.String(), Listener: listener, Refused: true, Reason: format.Truncate(err.Error())}, err)
}

// AddConnection records a closed or refused connection. A client's connections are grouped by the
// kind of err.
func (r *Recorder) AddConnection(c *Connection, err error) {
	r.record(&connectionEnd{*c, causeOf(err)})
}

func (r *Recorder) record(end *connectionEnd) {
	r.clients.add(end)
	if end.Refused {
		r.series.refused.Add(1)
		r.refused.add(end.Connection)
	} else {
		r.ended.add(end.Connection)
	}
}

// AddChange records a change from the time and the fields of its audit log line. It takes ownership
// of fields.
func (r *Recorder) AddChange(at time.Time, fields map[string]string) {
	r.changes.add(changeOf(at, fields))
}

// AddFailedLogin records a request without valid credentials.
func (r *Recorder) AddFailedLogin(l FailedLogin) { r.failedLogins.add(l) }

// Series returns the points after since, oldest first. The resolution is a second, a minute or an hour.
func (r *Recorder) Series(resolution time.Duration, since time.Time) []Point {
	if resolution > time.Second {
		r.persister.awaitLoaded()
	}
	return r.series.since(resolution, since)
}

// Connections returns the matching closed and refused connections, newest first. If clientID is not
// empty, it returns only those of that client, including older ones from the client's own record.
func (r *Recorder) Connections(clientID string, match func(*Connection) bool) []Connection {
	r.persister.awaitLoaded()
	clientID = format.Truncate(clientID)
	selected := func(c *Connection) bool {
		return !c.At.IsZero() && (clientID == "" || c.ClientID == clientID) && match(c)
	}
	list := append(r.ended.list(selected), r.refused.list(selected)...)
	if record, ok := r.clients.record(clientID); ok && clientID != "" {
		for _, c := range record.connections() {
			if match(&c) && !slices.ContainsFunc(list, func(have Connection) bool { return have.At.Equal(c.At) && have.Refused == c.Refused }) {
				list = append(list, c)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Connection) int { return b.At.Compare(a.At) })
	return list
}

// Clients returns up to limit clients that have a matching reason, newest first and with only those
// reasons. It also returns the total number of matching clients.
func (r *Recorder) Clients(limit int, match func(clientID string, reason *apitypes.ReasonStats) bool) (found []apitypes.ClientSummary, total int) {
	r.persister.awaitLoaded()
	found, total = r.clients.find(limit, match)
	for i := range found {
		found[i].Dropped = r.drops.client(found[i].ClientID).ByReason()
	}
	return found, total
}

// Drops returns the lost messages by reason, and the matching clients, the most recently affected first.
func (r *Recorder) Drops(match func(*apitypes.ClientDrops) bool) (totals []apitypes.DropCount, clients []apitypes.ClientDrops) {
	r.persister.awaitLoaded()
	r.drops.collect()
	return r.drops.find(match)
}

// Withheld returns the total of the QoS 1 and 2 messages that the ACL has withheld, or nil. Drops brings it up to date.
func (r *Recorder) Withheld() *apitypes.DropCount { return r.drops.totalWithheld() }

// DropsOf returns the lost messages and refusals of one client.
func (r *Recorder) DropsOf(clientID string) apitypes.ClientDrops {
	r.persister.awaitLoaded()
	r.drops.collect()
	return r.drops.client(format.Truncate(clientID))
}

// CollectDrops brings RecordedDrops up to date.
func (r *Recorder) CollectDrops() { r.drops.collect() }

// RecordedDrops is like DropsOf, but neither waits for the stored counts nor collects the latest ones.
func (r *Recorder) RecordedDrops(clientID string) apitypes.ClientDrops {
	return r.drops.client(format.Truncate(clientID))
}

// RecordedLosses implements mqtt.LossRecords.
func (r *Recorder) RecordedLosses(clientID string) (lost, withheld int64) {
	drops := r.RecordedDrops(clientID)
	for _, l := range drops.Lost {
		lost += l.Count
	}
	if drops.Withheld != nil {
		withheld = drops.Withheld.Count
	}
	return lost, withheld
}

// Changes returns the matching changes, newest first.
func (r *Recorder) Changes(match func(*apitypes.Change) bool) []apitypes.Change {
	r.persister.awaitLoaded()
	return r.changes.list(match)
}

// FailedLogins returns the latest failed logins up to limit, newest first.
func (r *Recorder) FailedLogins(limit int) []FailedLogin {
	r.persister.awaitLoaded()
	return r.failedLogins.newest(limit)
}

var _ mqtt.LossRecords = (*Recorder)(nil)
