package browser

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

var verdictPictures = flag.String("verdict-pictures", "", "write screenshots of the verdict tests to this directory")

const (
	quickLag = "alarms: {subscriber_lag: 1s}\n"
	fleetACL = "deny clientid historian 2 greenhouse/2/#\ndeny clientid guest 3 #\nallow clientid * 3 #\n"
)

func (p *tab) verdictPicture(name string, width int64) {
	if *verdictPictures != "" {
		p.run(chromedp.EmulateViewport(width, 1500))
		p.photograph(*verdictPictures, name)
	}
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFleetWithDenyRulesStaysHealthy(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, "alarms: {subscriber_lag: 5m}\naccess: {acl_file: '"+configured(t, fleetACL)+"'}\n"))
	p := logIn(t, b)
	p.see(".state", "Healthy")
	g := &Greenhouse{url: b.urls[0], stop: make(chan struct{})}
	t.Cleanup(g.Close)
	_, err := g.subscribe(t.Context(), "historian", 3600, nil, "greenhouse/#")
	noError(t, err)
	noError(t, g.sensors(t.Context()))
	p.until("withheld messages and no drops", `all('.tile').some((e) => /^Dropped\s+0\s.*\d\d withheld/.test(e.innerText))`)
	p.see("main", "0 messages dropped in this period")
	p.see(".state", "Healthy")
	p.verdictPicture("healthy", 1280)
	var list struct{ Alarms, Past []struct{ Text string } }
	if b.api("GET", "alarms", "", &list); len(list.Alarms)+len(list.Past) > 0 {
		t.Errorf("alarms during the run: %+v", list)
	}
	b.stop()
	p.see(".trouble", "unreachable")
	p.gone(".state", "Healthy")
}

func TestFleetWithEveryProblem(t *testing.T) {
	t.Parallel()
	acl := configured(t, fleetACL)
	settings := fmt.Sprintf(quickLag+`access: {acl_file: '%s'}
bridges: [{name: archive, filters: [greenhouse/+/harvest], file: {directory: '%s', payload: '${payload.crates}'}}]
rules: [{name: crates, filters: [greenhouse/+/harvest], when: 'int(payload) > 1', to: [{publish: crates}]}]
`, acl, t.TempDir())
	file := configured(t, settings)
	b := startBroker(t, "--config", file)
	noError(t, b.cmd.Process.Kill())
	b.cmd.Wait()
	b.start()
	noError(t, os.WriteFile(file, []byte(settings+"delayed: {enabled: false}\n"), 0o600))
	g := b.greenhouse()
	p := logIn(t, b)
	var guest *client.Client
	for _, id := range append(slices.Repeat([]string{"<b>door"}, 6), "guest") {
		c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: id, Will: &packets.Will{Topic: "status/gone"}})
		noError(t, err)
		defer c.Close()
		guest = c
	}
	p.see("[data-alarm=client_takeover]", "<b>door")
	guest.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: "orders/#"})
	// The alarm lasts only while more than a tenth of all messages are denied, so the guest keeps pace with the sensors.
	deny := func(*packets.Publish) { guest.Publish(t.Context(), &packets.Publish{Topic: "orders/1"}) }
	_, err := g.subscribe(t.Context(), "pacer", 0, deny, "greenhouse/+/climate/#")
	noError(t, err)
	b.api("POST", "publish/bulk", `{"messages":[`+strings.Repeat(`,{"topic":"greenhouse/1/harvest","payload":"none"}`, 100)[1:]+`]}`, nil)
	p.see("[data-alarm=slow_subscriber], [data-alarm=silent_client]", slowClient)
	p.see("[data-alarm=dead_letters], [data-alarm=bridge_refusing]", "archive")
	for _, want := range []string{"crash:after a crash", "rule_failing:crates", "messages_lost:not authorized", "restart_required:delayed.enabled"} {
		name, text, _ := strings.Cut(want, ":")
		p.see("[data-alarm="+name+"]", text)
	}
	p.see("[data-alarm=messages_lost]", "Use the Dropped page to see the affected clients.")
	p.see("[data-alarm=rule_failing] a[href='#/rules']", "the Rules page")
	p.see("[data-alarm=restart_required]", "Run linnet reload --restart")
	noError(t, os.WriteFile(acl, []byte("deny clentid guest 3 #\n"), 0o600))
	p.see("[data-alarm=file_invalid]", acl+":1")
	p.verdictPicture("phone", 390)
	p.verdictPicture("problems", 1280)

	p.open(p.until("the alarm's link", `all('.state a[href$=not_authorized]')[0]?.hash`))
	p.see("tbody tr", "publish to orders/1")
	p.verdictPicture("drops", 1280)
	p.click("guest")
	p.see("main", "subscribe to orders/#")
	p.see("main", "status/gone")
	p.verdictPicture("client", 1280)
	p.open("#/why?client=guest&topic=orders/1")
	p.see(".findings .bad", `its subscription to "orders/#" was refused`)
	p.see(".findings .warn", "file_invalid")
	p.verdictPicture("why", 1280)
}
