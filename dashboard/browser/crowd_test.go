//go:build acceptance

//acceptance:part dashboard

package browser

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

var lasting = flag.Duration("lasting", 10*time.Minute, "how long TestCrowdLeavesMemory watches")

const crowdSize = 2000

// crowd has so many clients subscribe, publish once a second, and come back about every two
// minutes, until the test ends. It returns when all have been there.
func crowd(t *testing.T, b *broker) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var all, arriving sync.WaitGroup
	t.Cleanup(func() { stop(); all.Wait() })
	for i := range crowdSize {
		arriving.Add(1)
		arrived := sync.OnceFunc(arriving.Done)
		all.Go(func() {
			defer arrived()
			for ctx.Err() == nil {
				if err := visit(ctx, b.urls[0], i, arrived); err != nil && ctx.Err() == nil {
					t.Errorf("client %d: %v", i, err)
					return
				}
			}
		})
		if i%100 == 99 {
			arriving.Wait()
		}
	}
	arriving.Wait()
}

// visit is one connection of a member of the crowd.
func visit(ctx context.Context, url string, i int, arrived func()) error {
	c, err := client.Dial(ctx, client.Options{URL: url, ClientID: fmt.Sprintf("device-%04d", i)})
	if err != nil {
		return err
	}
	defer c.Close()
	topic := func(i int) string { return fmt.Sprintf("plant/%02d/%04d", i%40, i) }
	if _, err := c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: topic((i + 1) % crowdSize)}); err != nil {
		return err
	}
	arrived()
	for n := range 60 + i%120 {
		pk := &packets.Publish{Topic: topic(i), Payload: fmt.Appendf(nil, `{"temp":%d}`, 20+(i+n)%15), Retain: n == 0}
		if i%4 == 0 {
			pk.Payload, pk.Properties.ContentType = append([]byte("\xa1\x64temp\x18"), byte(24+n%9)), "application/cbor"
		}
		if err := c.Publish(ctx, pk); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
	return nil
}

const crowdRule = "rules:\n  - name: hot\n    filters: [plant/01/+]\n    when: payload.temp > 30\n    to:\n      - publish: alarms/${topic[2]}\n"

// crowdPages are addresses, each with a text that is there when it has its figures.
var crowdPages = [][2]string{
	{"#/overview", "device-"},
	{"#/clients", "device-0049"},
	{"#/client/device-0007", "plant/08/0008"},
	{"#/subscriptions", "plant/"},
	{"#/topics?topic=plant/04/%23", `{"temp":`},
	{"#/retained", "plant/00/0040"},
	{"#/try", "Topic filter"},
	{"#/why?client=device-0007&topic=plant/08/0008", "The message would"},
	{"#/bans", "No bans"},
	{"#/rules", "no output"},
	{"#/rule/hot", " passed, "},
	{"#/history", "Reason"},
	{"#/alarms", "Past alarms"},
	{"#/settings", "Maximum clients"},
	{"#/server", "Free disk space"},
}

// Every page keeps nobody out and fits its window, among 2,000 clients and behind nginx.
func TestCrowdOnEveryPage(t *testing.T) {
	b := startBroker(t, "--config", configured(t, crowdRule))
	crowd(t, b)
	address := behindNginx(t, b)
	for _, width := range []int64{1440, 360} {
		for _, scheme := range []string{"light", "dark"} {
			t.Run(fmt.Sprint(width, "-", scheme), func(t *testing.T) {
				p := openTabFor(t, address, 10*time.Minute)
				p.run(chromedp.EmulateViewport(width, 860))
				p.theme(scheme)
				p.logInAs("admin", b.secret())
				for i, place := range crowdPages {
					p.open(place[0])
					p.see("main", place[1])
					p.until(place[0]+" within its width", `document.scrollingElement.scrollWidth <= innerWidth`)
					if *pictures != "" {
						p.photograph(*pictures, fmt.Sprintf("crowd-%02d-%d-%s", i, width, scheme))
					}
					p.accessible(place[0])
					p.readable(place[0])
				}
			})
		}
	}
}

// A page that stays open, as on a wall, and one in which somebody goes from page to page, have
// the memory at the end that they had when their lists had filled.
func TestCrowdLeavesMemory(t *testing.T) {
	b := startBroker(t, "--config", configured(t, crowdRule))
	crowd(t, b)
	address := behindNginx(t, b)
	tabs := map[string]*tab{}
	for _, place := range []string{"#/overview", "#/topics?topic=plant/%23", "#/history"} {
		tabs[place] = openTabFor(t, address+place, *lasting+10*time.Minute)
		tabs[place].logInAs("admin", b.secret())
	}
	wander := func(p *tab, long time.Duration) {
		for end := time.Now().Add(long); time.Now().Before(end); {
			for _, place := range crowdPages {
				p.open(place[0])
				p.see("main", place[1])
				<-time.After(time.Second)
			}
		}
	}
	wander(tabs["#/history"], time.Minute)
	before := map[string]map[string]float64{}
	for place, p := range tabs {
		before[place] = p.holds()
	}
	wander(tabs["#/history"], *lasting)
	for place, p := range tabs {
		after := p.holds()
		// A megabyte is what compiled code and the charts' five minutes add; a node or listener
		// left by each redrawing would be thousands.
		for name, slack := range map[string]float64{"JSHeapUsedSize": 1 << 20, "Nodes": 500, "JSEventListeners": 100} {
			t.Logf("%s: %s from %.0f to %.0f", place, name, before[place][name], after[name])
			if before[place][name] == 0 || after[name] > before[place][name]+slack {
				t.Errorf("%s: %s has grown", place, name)
			}
		}
	}
}

// holds returns the figures of the page after garbage is collected: the least of a few, since a page
// that is drawn meanwhile has new garbage.
func (p *tab) holds() map[string]float64 {
	p.t.Helper()
	least := map[string]float64{}
	for range 5 {
		p.call(performance.Enable, performance.EnableParams{})
		p.call(heapprofiler.CollectGarbage, cdp.Empty{})
		for _, m := range p.call(performance.GetMetrics, cdp.Empty{}).Metrics {
			if old, ok := least[m.Name]; !ok || m.Value < old {
				least[m.Name] = m.Value
			}
		}
	}
	return least
}

// With 50,000 users, sessions and bans, each list appears and finds its last entry within two seconds.
func TestCrowdedLists(t *testing.T) {
	const size = 50_000
	name := func(i int) string { return fmt.Sprintf("device-%05d", i) }
	var users, passwords strings.Builder
	var bans []string
	for i := range size {
		bans = append(bans, fmt.Sprintf(`{"client_id":"banned-%s","created":"2027-01-04T22:00:00Z"}`, name(i)))
		fmt.Fprintf(&users, "%s\n", name(i))
		fmt.Fprintf(&passwords, "file-%s:%s\n", name(i), mosquittoHash)
	}
	b := startBroker(t, "--password-file", configured(t, passwords.String()), "--config", configured(t, "access: {user_database: true, anonymous: loopback}\n"))
	b.stop()
	noError(t, os.WriteFile(filepath.Join(b.data, "bans.json"), []byte(`{"bans":[`+strings.Join(bans, ",")+`]}`), 0o600))
	b.start()
	var workers sync.WaitGroup
	for first := range 50 {
		workers.Go(func() {
			for i := first; i < size; i += 50 {
				o := client.Options{URL: b.urls[0], ClientID: name(i), KeepSession: true}
				o.Properties.SessionExpiryInterval = 3600
				c, err := client.Dial(t.Context(), o)
				if err != nil {
					t.Error(err)
					return
				}
				_ = c.Disconnect(t.Context(), packets.CodeSuccess) // the count below shows that the session stays
			}
		})
	}
	workers.Wait()
	p := logIn(t, b)
	p.open("#/users")
	p.importFile("users.csv", "username\n"+users.String())
	p.see("main", "Created 50,000 users")
	for _, list := range []struct{ page, search, text string }{
		{"#/clients", "Search clients", "50,000 clients"}, {"#/bans", "Search bans", "50,000 bans"},
		{"#/users/users", "Search users", "Next"}, {"#/users/file", "Search users", "50,000 users"},
	} {
		began := time.Now()
		p.open(list.page)
		p.see("main", list.text)
		p.see("tbody", name(0))
		opened := time.Since(began)
		p.fill(list.search, name(size-1))
		p.see("tbody", name(size-1))
		found := time.Since(began) - opened
		t.Logf("%s: opened in %v, searched in %v", list.page, opened, found)
		if max(opened, found) > 2*time.Second {
			t.Errorf("%s: want 2 s at most", list.page)
		}
	}
	began := time.Now()
	b.api("POST", "bans", `{"client_id":"one more"}`, nil)
	took := time.Since(began)
	if t.Logf("a ban was added in %v", took); took > 2*time.Second {
		t.Error("a ban: want 2 s at most")
	}
}

// The login form comes in two seconds at 20 kB/s, with 150 ms for each answer.
func TestSlowLine(t *testing.T) {
	address := behindNginx(t, startBroker(t))
	took := func(latency, rate float64) time.Duration {
		p := openTab(t, "about:blank")
		p.call(network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
			MatchedNetworkConditions: []*network.Conditions{{Latency: latency, DownloadThroughput: rate, UploadThroughput: rate}},
		})
		p.call(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{
			Source: `new MutationObserver(() => { if (document.forms.length > 0) window.formAt ??= performance.now(); }).observe(document, { childList: true, subtree: true })`,
		})
		p.run(chromedp.Navigate(address))
		d, err := time.ParseDuration(p.until("the form", `field('Username') && Math.round(window.formAt) + 'ms'`))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	fast, slow := took(0, -1), took(150, 20_000)
	t.Logf("the form is there after %v; on a fast line after %v", slow, fast)
	if slow > 2*time.Second {
		t.Error("want 2 s at most")
	}
}
