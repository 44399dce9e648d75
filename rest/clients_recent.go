package rest

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"math"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

// The list of clients joins the sessions with the recorder's device log, which also has the clients whose session has
// ended.

// devicePosition orders the entries of the device log.
type devicePosition struct {
	Severity int    `json:"s,omitzero"`
	ClientID string `json:"c,omitzero"`
}

func (p devicePosition) compare(other devicePosition) int {
	return cmp.Or(cmp.Compare(p.Severity, other.Severity), strings.Compare(p.ClientID, other.ClientID))
}

// recentCursor is a position in both lists.
type recentCursor struct {
	Sessions     string         `json:"sessions,omitzero"`
	SessionsDone bool           `json:"done,omitzero"`
	After        devicePosition `json:"after"`
}

func (c recentCursor) String() string {
	text, _ := json.Marshal(c) // strings and numbers always encode
	return base64.RawURLEncoding.EncodeToString(text)
}

func parseRecentCursor(text string) (c recentCursor, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || text != "" && json.Unmarshal(b, &c) != nil {
		return c, mqtt.ErrBadCursor
	}
	return c, nil
}

// deviceQuery selects a page of the device log: the clients with a problem, or else those without a session.
type deviceQuery struct {
	problems                   bool
	search                     searchTerm
	tenant, username, listener string
	network                    netip.Prefix
	connected                  string
	silence                    silence
	after                      devicePosition
	limit                      int
}

type devicePage struct {
	devices []devicePosition // up to one more than the limit
	total   int
}

var problemsBySeverity = []string{apitypes.ProblemLost, apitypes.ProblemRefused, apitypes.ProblemFlapping, apitypes.ProblemDenied, apitypes.ProblemDropping}

func (q *deviceQuery) position(d *recorder.Device) devicePosition {
	if q.problems && d.OnlyRefused { // anyone can cause these, so they come last
		return devicePosition{len(problemsBySeverity), d.ClientID}
	}
	if q.problems {
		return devicePosition{slices.Index(problemsBySeverity, d.Problem.Kind), d.ClientID}
	}
	return devicePosition{ClientID: d.ClientID}
}

func (q *deviceQuery) matches(server *mqtt.Server, d *recorder.Device) bool {
	id := d.ClientID
	if q.tenant != "" {
		var tenant string
		if tenant, id = mqtt.SplitClientID(id); tenant != q.tenant {
			return false
		}
	}
	wanted := q.problems && d.Problem != nil || !q.problems && !d.LeftAt.IsZero()
	if !wanted || q.username != "" && d.Username != q.username || !q.search.in(id, d.Username) || !matchesBool(q.connected, d.LeftAt.IsZero()) {
		return false
	}
	if !q.silence.selectsDevice(d) {
		return false
	}
	info, hasSession := server.Session(d.ClientID)
	if hasSession && !q.problems {
		return false
	}
	if hasSession && !describesSession(d, &info) {
		return false
	}
	if q.network.IsValid() {
		remote, _ := netip.ParseAddrPort(info.Remote) // no network contains the zero address
		wanted = q.network.Contains(remote.Addr().Unmap().WithZone(""))
	}
	return wanted && (q.listener == "" || info.Listener == q.listener)
}

// describesSession is false if someone else has failed to log in with the ID of a session.
func describesSession(d *recorder.Device, s *mqtt.SessionInfo) bool {
	return !d.OnlyRefused || d.Username == s.Username
}

// findDevices returns a page of the device log. All pages but the first share one sorted list, because a scan for each
// would take quadratic time.
func (api *clientAPI) findDevices(ctx context.Context, q deviceQuery) (devicePage, error) {
	if !q.problems && q.connected == "true" {
		return devicePage{}, nil
	}
	shared := q
	if q.after != (devicePosition{}) {
		shared.after, shared.limit = devicePosition{}, math.MaxInt
	}
	page, err := scan.RunOver(ctx, api.scans, shared, api.recorder.DeviceCount(), func() (devicePage, error) { return api.firstDevices(&shared), nil })
	start, found := slices.BinarySearchFunc(page.devices, q.after, devicePosition.compare)
	if found {
		start++
	}
	page.devices = page.devices[start:min(start+q.limit+1, len(page.devices))]
	return page, err
}

// firstDevices scans the device log, with memory for two pages.
func (api *clientAPI) firstDevices(q *deviceQuery) (page devicePage) {
	var last *devicePosition // of a full page
	trim := func() {
		if slices.SortFunc(page.devices, devicePosition.compare); len(page.devices) > q.limit {
			page.devices, last = page.devices[:q.limit+1], new(page.devices[q.limit])
		}
	}
	api.recorder.EachDevice(func(d *recorder.Device) {
		if !q.matches(api.server, d) {
			return
		}
		page.total++
		if at := q.position(d); last == nil || at.compare(*last) < 0 {
			page.devices = append(page.devices, at)
		}
		if len(page.devices)/2 > q.limit {
			trim()
		}
	})
	trim()
	return page
}

// listRecent is listClients with recent or problem.
func (api *clientAPI) listRecent(ctx context.Context, in *listClientsInput, q mqtt.SessionQuery) (page clientPage, err error) {
	cursor, err := parseRecentCursor(in.Cursor)
	if err != nil {
		return page, err
	}
	dq := deviceQuery{
		problems: in.Problem, search: newSearch(q.Search), tenant: q.Tenant, username: q.Username, listener: q.Listener, network: q.Network,
		connected: in.Connected, after: cursor.After, limit: in.Limit,
	}
	dq.silence, _ = q.Selector.(silence)
	found, err := api.findDevices(ctx, dq)
	if err != nil {
		return page, err
	}
	var sessions mqtt.SessionPage
	if !in.Problem {
		q.After, q.Order = cursor.Sessions, cmp.Or(q.Order, mqtt.SessionsByClientID)
		if sessions, err = api.scans.Sessions(ctx, q); err != nil {
			return page, err
		}
	}
	page = clientPage{Clients: []clientView{}, Total: new(found.total + sessions.Total)}
	rows, next := joinPages(&dq, cursor, found.devices, sessions, q.Order == mqtt.SessionsByClientID)
	for _, row := range rows {
		if row.session != nil {
			page.Clients = append(page.Clients, api.view(ctx, row.session))
		} else if v, ok := api.viewByID(ctx, row.position.ClientID); ok {
			page.Clients = append(page.Clients, v)
		}
	}
	if next != nil {
		page.Next = next.String()
	}
	return page, nil
}

type clientRow struct {
	position devicePosition
	session  *mqtt.SessionInfo // nil for an entry of the device log
}

// joinPages returns the rows after a cursor, and the next cursor unless they are the last. The lists are merged if the
// sessions are in the order of their IDs, and otherwise the sessions come first.
func joinPages(q *deviceQuery, cursor recentCursor, devices []devicePosition, sessions mqtt.SessionPage, byID bool) (rows []clientRow, next *recentCursor) {
	for i := range sessions.Sessions {
		if s := &sessions.Sessions[i]; !cursor.SessionsDone && (!byID || s.ClientID > cursor.After.ClientID) {
			rows = append(rows, clientRow{devicePosition{ClientID: s.ClientID}, s})
		}
	}
	moreSessions := sessions.Next != "" && !cursor.SessionsDone
	if moreSessions && !byID {
		return rows, &recentCursor{Sessions: sessions.Next}
	}
	var end devicePosition // of this page of sessions
	if moreSessions {
		end.ClientID = sessions.Sessions[len(sessions.Sessions)-1].ClientID
	}
	for _, at := range devices {
		if !moreSessions || at.compare(end) <= 0 {
			rows = append(rows, clientRow{position: at})
		}
	}
	if byID {
		slices.SortStableFunc(rows, func(a, b clientRow) int { return a.position.compare(b.position) })
		rows = slices.CompactFunc(rows, func(a, b clientRow) bool { return a.position == b.position }) // it has connected since the scan
	}
	switch {
	case len(rows) > q.limit:
		rows, cursor.SessionsDone = rows[:q.limit], !byID
		if last := rows[q.limit-1]; byID || last.session == nil {
			cursor.After = last.position
		}
		return rows, &cursor
	case moreSessions:
		return rows, &recentCursor{Sessions: sessions.Next, After: devicePosition{ClientID: max(end.ClientID, cursor.After.ClientID)}}
	}
	return rows, nil
}

// view describes a session, with what the device log adds.
func (api *clientAPI) view(ctx context.Context, s *mqtt.SessionInfo) clientView {
	v := viewOf(ctx).client(s)
	v.addDrops(api.recorder.RecordedDrops(s.ClientID))
	if d, ok := api.recorder.Device(s.ClientID); ok && describesSession(&d, s) {
		v.addDevice(viewOf(ctx), &d)
	}
	return v
}

// viewByID describes a client that has a session, or an entry in the device log.
func (api *clientAPI) viewByID(ctx context.Context, fullID string) (v clientView, ok bool) {
	if info, found := api.server.Session(fullID); found {
		return api.view(ctx, &info), true
	}
	d, ok := api.recorder.Device(fullID)
	if !ok {
		return v, false
	}
	v = clientView{
		ClientID: viewOf(ctx).localID(d.ClientID), Username: d.Username, Protocol: d.Protocol, DisconnectedAt: format.OptionalTime(d.LeftAt),
		SessionEnded: true, OnlyRefused: d.OnlyRefused, SessionExpiryInterval: new(uint32(0)), Durability: "memory",
	}
	v.addDevice(viewOf(ctx), &d)
	v.addDrops(api.recorder.RecordedDrops(fullID))
	return v, true
}

// addDrops raises a session's counts, which begin when the broker starts, to those of the drop log. That can lack a client.
func (c *clientView) addDrops(recorded apitypes.ClientDrops) {
	if len(recorded.Lost) == 0 && recorded.Withheld == nil {
		return
	}
	denied, lost := mqtt.DropNotAuthorized.String(), recorded.ByReason()
	for reason, n := range c.Lost {
		if reason == denied {
			n -= c.Withheld
		}
		lost[reason] = max(lost[reason], n)
	}
	if recorded.Withheld != nil {
		c.Withheld = max(c.Withheld, recorded.Withheld.Count)
	}
	if c.Withheld > 0 {
		lost[denied] += c.Withheld
	}
	c.Lost, c.Dropped = lost, 0
	for _, n := range lost {
		c.Dropped += n
	}
}

func (c *clientView) addDevice(view tenantView, d *recorder.Device) {
	c.LastMessageAt, c.Problem, c.Status = format.OptionalTime(d.LastMessageAt), d.Problem, d.Status
	if !c.Connected {
		c.DisconnectReason, c.LastRemote = d.Reason, d.Remote
	}
	if d.OperatorText != "" && !view.confined() {
		c.Problem.Text = d.OperatorText
	}
	if c.Problem != nil && c.Problem.Topic != "" {
		c.Problem.Topic = view.local(c.Problem.Topic)
	}
}

func (api *clientAPI) forgetOperation(a huma.API) {
	register(a, operation{
		id: "forgetClient", method: http.MethodPost, path: "/clients/{client_id}/forget", scope: apitypes.ScopeAdmin, tag: "clients",
		summary:     "Remove a client without a session from the list",
		description: "The client is listed again when it connects. Returns 409 if it has a session; deleteClient removes both.",
		errors:      []int{http.StatusNotFound, http.StatusConflict},
	}, func(ctx context.Context, in *ClientInput) (*struct{}, error) {
		addAudit(ctx, slog.String("client_id", in.ClientID))
		id := viewOf(ctx).fullID(in.ClientID)
		if _, ok := api.server.Session(id); ok {
			return nil, huma.Error409Conflict("this client has a session; delete that instead, which also discards its queued messages")
		}
		if !api.recorder.ForgetDevice(id) {
			return nil, huma.Error404NotFound("no client with this ID is listed")
		}
		return nil, nil
	})
}

// deleteSession also removes the client from the list.
func (api *clientAPI) deleteSession(ctx context.Context, fullID string) error {
	if err := api.checkErasable(ctx, fullID); err != nil {
		return err
	}
	err := api.server.DeleteSession(fullID)
	if err == nil {
		api.recorder.ForgetDevice(fullID)
	}
	return err
}

var errReservedQueue = huma.Error403Forbidden("the session has a queued message on a topic that the broker's operator has reserved; " +
	"let the client receive it, or ask the operator")

// checkErasable refuses a tenant's request to discard a queue that has a message on a reserved topic.
func (api *clientAPI) checkErasable(ctx context.Context, fullID string) error {
	v, cursor := viewOf(ctx), ""
	for more := !v.mayWrite(v.selector("")); more; more = cursor != "" {
		page, err := api.server.QueuedMessages(ctx, fullID, cursor, 1000)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(page.Messages, func(m mqtt.QueuedMessage) bool { return !v.mayWrite(m.Packet.Topic) }) {
			return errReservedQueue
		}
		cursor = page.Next
	}
	return nil
}
