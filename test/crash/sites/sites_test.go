//go:build acceptance

//acceptance:part sites

package sites

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testdb"
	"github.com/linnetmq/linnet/test/testport"
)

const (
	pumps    = 5       // at each site
	minutes  = 24 * 60 // each pump sends one reading a minute
	readings = 2 * pumps * minutes

	imageBytes  = 40_000
	backEndWork = 15 * time.Millisecond // slower than the two links together
)

const table = `CREATE TABLE readings (
	topic text NOT NULL, at timestamptz NOT NULL, arrived timestamptz NOT NULL, minute int NOT NULL, PRIMARY KEY (topic, at))`

const centerConfig = `
listeners:
  - {id: mqtt, address: 'ADDRESS'}
  - {id: ws, protocol: ws, address: '%s'}
bridges:
  - name: database
    filters: [+/tele/#]
    sql:
      url: '%s'
      statement: INSERT INTO readings VALUES (${topic}, ${published_at}, ${at}, ${payload.minute}) ON CONFLICT DO NOTHING
`

const siteConfig = `
listeners: [{id: mqtt, address: 'ADDRESS'}]
bridges:
  - name: center
    mqtt:
      addresses: ['%[2]s://%[3]s']
      client_id: %[1]s
      username: %[1]s
      password_file: password
      keep_alive: 20s
      retry_maximum: 5s
      topics:
        - {filter: alarm/#, remote_prefix: %[1]s/, priority: high}
        - {filter: tele/#, remote_prefix: %[1]s/}
        - {filter: cmd/#, remote_prefix: %[1]s/, direction: in}
`

// site is a pump station.
type site struct {
	*broker
	name   string
	uplink *uplink
	// accepted has, for each pump and minute, the times before its reading was sent and after it was acknowledged.
	accepted [pumps][minutes][2]time.Time
}

func newSite(center *broker, name, scheme, address string) *site {
	s := &site{name: name, uplink: newUplink(center.t, address)}
	s.broker = newBroker(center.t, fmt.Sprintf(siteConfig, name, scheme, s.uplink.address))
	s.write("password", string(center.run(fmt.Sprintf("users add %s --generate-password --client %[1]s --publish %[1]s/# --subscribe %[1]s/cmd/#", name))))
	s.start()
	return s
}

func reading(pump, minute int) string {
	return fmt.Sprintf(`{"minute":%d,"pressure":%.2f,"flow":%d}`, minute, 4+float64((minute*37+pump*11)%200)/100, 900+(minute*53+pump*7)%170)
}

// measure publishes the readings of a period, as fast as the site accepts them.
func (s *site) measure(from, to int) {
	var running sync.WaitGroup
	var errs [pumps]error
	for pump := range pumps {
		c := s.connect(client.Options{ClientID: fmt.Sprint("pump", pump)})
		running.Go(func() {
			for minute := from; minute < to && errs[pump] == nil; minute++ {
				before := time.Now()
				errs[pump] = publish(s.t.Context(), c, fmt.Sprint("tele/pump", pump), reading(pump, minute), false)
				s.accepted[pump][minute] = [2]time.Time{before, time.Now()}
			}
		})
	}
	running.Wait()
	must(s.t, errors.Join(errs[:]...))
}

func (s *site) bridge() apitypes.Bridge { return list[apitypes.Bridge](s.broker, "bridges")[0] }

// TestSitesAfterADayOffline connects one site with TCP, and one with WebSocket.
func TestSitesAfterADayOffline(t *testing.T) {
	database := testdb.All()[0]
	t.Cleanup(database.End)
	database.Use(t)
	must(t, database.Run(table))
	webSocket := testport.Address(t)
	center := newBroker(t, fmt.Sprintf(centerConfig, webSocket, database.URL()))
	center.start()
	password := bytes.TrimSpace(center.run("users add office --generate-password"))
	office := func(id string) client.Options {
		return client.Options{ClientID: id, Username: "office", Password: password}
	}
	backEnd := center.subscribe(office("back-end"), "+/tele/#", backEndWork)
	north, south := newSite(center, "north", "mqtt", center.address), newSite(center, "south", "ws", webSocket)
	sites := []*site{north, south}
	for _, s := range sites {
		s.measure(0, 1)
	}
	await(t, "the first readings have arrived", func() bool { return backEnd.count() == 2*pumps })

	// A day without uplinks, in which one site loses power, and the other gets a new password.
	for _, s := range sites {
		s.uplink.silence()
		s.measure(1, minutes/2)
	}
	_ = north.process.Kill() // its error is the signal
	north.start()
	south.write("password", string(center.run("users passwd south --generate-password")))
	south.run("reload")
	center.run("users passwd north --generate-password --keep-old 1d")
	for _, s := range sites {
		s.measure(minutes/2, minutes)
	}
	device, image := north.subscribe(client.Options{ClientID: "valve"}, "cmd/#", 0), make([]byte, imageBytes)
	_, _ = rand.Read(image) // it never fails
	operator := center.connect(office("operator"))
	must(t, errors.Join(publish(t.Context(), operator, "north/cmd/firmware", string(image), true), publish(t.Context(), operator, "north/cmd/stop", "now", false)))
	await(t, "the center has an alarm for each site", func() bool { return center.offlineAlarms() == 2 })

	returned := time.Now()
	for _, s := range sites {
		s.uplink.reset()
	}
	await(t, "both sites have reported their backlogs", func() bool {
		return center.countSites(func(s *apitypes.Site) bool { return s.Connected && s.Report != nil && s.Report.Queued > 0 }) == 2
	})
	await(t, "the image and the command behind it have arrived", func() bool { return device.count() == 2 })
	if got := device.of("cmd/firmware"); len(got) != 1 || got[0] != string(image) {
		t.Error("the image is damaged")
	}
	await(t, "the site and the center show the remaining time", func() bool {
		return north.bridge().RemainingSeconds > 0 && center.countSites(func(s *apitypes.Site) bool { return s.Report.RemainingSeconds > 0 }) > 0
	})
	t.Logf("at the center:\n%s", center.run("sites"))
	checkAlarmOvertakes(north, center.subscribe(office("control-room"), "north/alarm/#", 0))
	for range 2 { // so that readings are sent again
		queued := north.bridge().Waiting
		north.uplink.reset()
		south.uplink.reset()
		await(t, "the backlog is shrinking after a cut", func() bool { return north.bridge().Waiting <= max(0, queued-300) })
	}
	await(t, "the center shows no backlog and no alarm", func() bool {
		return center.countSites(func(s *apitypes.Site) bool { return s.Connected && s.Report.Queued == 0 }) == 2 && center.offlineAlarms() == 0
	})
	t.Logf("the back end has %d of %d readings; the links have carried %d and %d bytes", backEnd.count(), readings, north.uplink.carried.Load(), south.uplink.carried.Load())
	await(t, "the back end has every reading", func() bool { return backEnd.count() >= readings })
	await(t, "the database has every reading", func() bool { return list[apitypes.Bridge](center, "bridges")[0].Waiting == 0 })
	backEnd.mu.Lock()
	t.Logf("%d readings were sent again", backEnd.repeats)
	backEnd.mu.Unlock()
	for _, s := range sites {
		for pump := range pumps {
			checkReadings(s, pump, backEnd, database, returned)
		}
	}
}

// checkAlarmOvertakes requires a new alarm to arrive while the site still has a backlog.
func checkAlarmOvertakes(s *site, alarms *inbox) {
	must(s.t, publish(s.t.Context(), s.connect(client.Options{ClientID: "sensor"}), "alarm/dry-run", "pump 3", false))
	await(s.t, "the alarm has arrived", func() bool { return alarms.count() == 1 })
	if s.bridge().Waiting == 0 {
		s.t.Error("the alarm has waited for the backlog")
	}
}

// checkReadings requires a pump's readings in order at the back end, and once each in the database, with the time of their acceptance.
func checkReadings(s *site, pump int, backEnd *inbox, database *testdb.Server, returned time.Time) {
	t, topic := s.t, fmt.Sprint(s.name, "/tele/pump", pump)
	want := make([]string, minutes)
	for minute := range want {
		want[minute] = reading(pump, minute)
	}
	if got := backEnd.of(topic); !slices.Equal(got, want) {
		t.Errorf("%s: the back end's %d readings are not the %d that were sent, in order", topic, len(got), minutes)
	}
	const microseconds = "(extract(epoch FROM %s) * 1e6)::bigint"
	rows, err := database.Rows(t.Context(), fmt.Sprintf("SELECT minute, "+microseconds+", "+microseconds+" FROM readings WHERE topic = '%s' ORDER BY at", "at", "arrived", topic))
	must(t, err)
	if len(rows) != minutes {
		t.Errorf("%s has %d rows, want %d", topic, len(rows), minutes)
		return
	}
	const tolerance = 50 * time.Millisecond // the broker derives its wall clock from the monotonic one
	for minute, row := range rows {
		fields, span := strings.Fields(row), s.accepted[pump][minute]
		at, arrived := timeOf(t, fields[1]), timeOf(t, fields[2])
		isOnTime := at.After(span[0].Add(-tolerance)) && at.Before(span[1].Add(tolerance))
		if fields[0] != strconv.Itoa(minute) || !isOnTime || arrived.After(returned) != (minute > 0) {
			t.Errorf("%s: row %d is for minute %s, was published at %v and arrived at %v; the site accepted it between %v and %v", topic, minute, fields[0], at, arrived, span[0], span[1])
			return
		}
	}
}

func timeOf(t *testing.T, microseconds string) time.Time {
	n, err := strconv.ParseInt(microseconds, 10, 64)
	must(t, err)
	return time.UnixMicro(n)
}
