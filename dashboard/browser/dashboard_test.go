package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

func TestLogin(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := openTab(t, b.page)
	p.fill("Password or API key", "wrong")
	p.click("Log in")
	p.see("[role=alert]", "incorrect username or password")
	p.logInAs("admin", b.secret())
	p.see("main", "Healthy")
	p.run(chromedp.Reload())
	p.see("main", "Healthy")
	p.click("Log out")
	p.see("main", "Password")
}

// A login expires with its API key. An open page then asks for another login, and continues where it was.
func TestLoginExpires(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := openTab(t, b.page+"#/topics?topic=room")
	p.until("the pages, so that the login is quick", `(await import('./dashboard/main.js')) && field('Username')`)
	var key struct{ Token string }
	b.api("POST", "keys", `{"name":"shift","scopes":["read"],"expires":"`+time.Now().Add(patience/2).Format(time.RFC3339)+`"}`, &key)
	p.logInAs("shift", key.Token)
	p.see("[role=alert]", "Your login has ended")
	p.fill("Password or API key", key.Token)
	p.click("Log in")
	p.gone("[role=alert]", "Your login has ended")
	p.logInAs("admin", b.secret())
	p.see(".detail", "No messages since you opened")
}

// The clock of a browser may be another than the broker's.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	p := logIn(t, startBroker(t))
	p.call(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `const now = Date.now; Date.now = () => now() + 3_600_000;`})
	p.run(chromedp.Reload())
	p.see(".tile", "0/s")
	p.until("a chart", `document.querySelector('.chart path')`)
}

// The overview names the client that is behind; its page shows what waits, and a
// trace what becomes of new messages.
func TestFindSlowClient(t *testing.T) {
	t.Parallel()
	b := startBroker(t, "--config", configured(t, quickLag))
	b.greenhouse()
	p := logIn(t, b)
	p.see(".state", slowClient)
	p.click(slowClient)
	p.see("h1", slowClient)
	p.see("main", "10 of 10")
	p.click("Start trace")
	p.see(".trace li", "queued")
	p.click("Stop trace")
	p.see("main", "Stopped.")
	p.open("#/clients")
	p.click("Queued")
	p.see("tbody tr:first-child", slowClient)
	p.fill("Search clients", "pump-3")
	p.see("main", "3 clients")
	p.gone("tbody tr", slowClient)
}

func TestPublishAndSeeItArrive(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/try?filter=door/%2B")
	p.click("Subscribe")
	p.see("main", "Waiting for messages")
	p.fill("Topic", "door/front")
	p.fill("Message", `{"open":true}`)
	p.click("MQTT 5.0 properties")
	p.fill("Content type", "application/json")
	p.fill("User properties (one per line)", "from: somebody")
	p.click("Publish")
	p.see(".history", "door/front")
	p.see("main", "1 subscription matched")
	p.open("#/topics?topic=door/front")
	p.see("main", "No clients subscribe to this topic.")
	p.see("main", "No messages since you opened")
	for _, value := range []string{"-3.5", "-7"} {
		b.api("POST", "publish", `{"topic":"door/front","payload":"`+value+`"}`, nil)
	}
	p.until("values below zero in the chart", `{
		const line = document.querySelector('.detail .chart path.line');
		const box = line?.getBBox();
		return box?.height > 0 && box.y + box.height <= line.ownerSVGElement.clientHeight;
	}`)
}

func TestDeleteRetained(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for i := range 3 {
		b.api("POST", "publish", fmt.Sprintf(`{"topic":"old/%d","payload":"x","retain":true}`, i), nil)
	}
	b.api("POST", "publish", `{"topic":"new","payload":"y","retain":true}`, nil)
	p := logIn(t, b)
	p.open("#/retained")
	p.see("tbody", "new")
	p.fill("Search retained messages", "old/#")
	p.click("Search")
	p.gone("tbody", "new")
	p.click("Delete all matching")
	p.see("dialog", "3 retained messages")
	p.click("Cancel")
	p.see("tbody", "old/1")
	p.click("Delete all matching")
	p.confirm("retained_deleted", "3 retained messages")
	p.see(".notices", "3 retained messages deleted")
	p.see("main", "No retained messages match")
	p.fill("Search retained messages", "")
	p.click("Search")
	p.see("tbody", "new")
}

// The sessions of a deleted user end, since the next one of that name would get them.
func TestDeleteUser(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(users, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b := startBroker(t, "--password-file", users)
	for _, name := range []string{"ann", "bob", "joe"} {
		b.api("PUT", "users/"+name, `{"password":"secret"}`, nil)
	}
	for id, name := range map[string]string{"joe-1": "joe", "joe-2": "joe", "ann-1": "ann"} {
		o := client.Options{URL: b.urls[0], ClientID: id, Username: name, Password: []byte("secret"), KeepSession: true}
		o.Properties.SessionExpiryInterval = 3600
		c, err := client.Dial(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
	}
	p := logIn(t, b)
	p.open("#/users")
	p.click("Delete bob")
	p.confirm("user_deleted", "bob")
	p.see(".notices", "Deleted.")
	p.click("Delete joe")
	p.confirm("sessions_deleted", "2 sessions")
	p.gone("main table", "joe")
	var left struct{ Clients []struct{ Username string } }
	b.api("GET", "clients", "", &left)
	if len(left.Clients) != 1 || left.Clients[0].Username != "ann" {
		t.Errorf("the sessions are %+v", left.Clients)
	}
}

// A password is changed without typing the name, and is not short.
func TestPasswords(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(users, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b := startBroker(t, "--password-file", users)
	p := logIn(t, b)
	p.open("#/users")
	p.click("Add user")
	p.fill("Username", "ann")
	p.fill("New password", "abc")
	p.click("Add")
	p.until("a refusal", `field('New password').validationMessage.includes('at least 8')`)
	p.fill("New password", "long enough")
	p.click("Add")
	p.click("Change password for ann")
	p.click("Generate")
	password := p.until("the password", `field('New password').value`)
	p.click("Save")
	p.see(".notices", "ann can log in with the new password")
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "a", Username: "ann", Password: []byte(password)})
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close() // it was let in
}

// Why says what is in the way, and leads to where it is removed.
func TestWhyItDoesNotArrive(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/why")
	p.fill("Subscriber client ID", "pump-1-1")
	p.fill("Topic", "greenhouse/2/pump/1/set")
	p.click("Check delivery")
	p.see("main", "The message would not be delivered.")
	p.click("Manage subscriptions")
	p.see("h1", "pump-1-1")
	p.fill("Topic filter", "greenhouse/2/pump/1/set")
	p.click("Add subscription")
	p.see("tbody", "greenhouse/2/pump/1/set")
	p.open("#/why?client=pump-1-1&topic=greenhouse/2/pump/1/set")
	p.see("main", "The message would be delivered immediately.")
}

// The rules are asked about the client as it is connected.
func TestWhichRuleDecides(t *testing.T) {
	t.Parallel()
	rules := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(rules, []byte("topic read home/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := startBroker(t, "--acl-file", rules)
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "lamp"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // it may be closed already
	p := logIn(t, b)
	p.open("#/why?client=lamp&topic=home/light&publisher=lamp")
	p.click("Test the ACL")
	p.see("main", "Denied")
	p.until("the address of the client", `field('Address')?.value.startsWith('127.0.0.1:') && field('Listener')?.value`)
	p.open("#/access") // by hand, and for another client
	p.fill("Client ID", "lamp")
	p.fill("Topic or filter", "home/light")
	p.click("Check access")
	p.until("the address of the client", `field('Address')?.value.startsWith('127.0.0.1:')`)
	p.fill("Client ID", "nobody")
	p.fill("Listener", "typed")
	p.click("Check access")
	p.until("what was typed alone", `field('Address')?.value === '' && field('Listener')?.value === 'typed'`)
}

// Who may only look sees everything, and no button that changes something.
func TestReaderMayNotChange(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	var key struct{ Token string }
	b.api("POST", "keys", `{"name":"wall","scopes":["read"]}`, &key)
	p := openTab(t, b.page)
	p.logInAs("wall", key.Token)
	for hash, text := range map[string]string{
		"#/client/historian": "Live trace", "#/retained": "greenhouse/1/climate/light", "#/bans": "No bans",
		"#/server": "Listeners", "#/topics?topic=greenhouse/1/climate/light": "Messages (newest first)", "#/try": "Publishing requires the publish scope",
	} {
		p.open(hash)
		p.see("main", text)
		for _, button := range []string{"Limit rate", "Disconnect", "Delete session", "Ban", "Add ban", "Delete all matching", "Delete", "Reload configuration", "Create archive", "Publish", "Add subscription", "Create key"} {
			p.until("no button "+button, fmt.Sprintf(`!named('button', %s)`, quote(button)))
		}
	}
}

// Who may only publish can do that, and is told what the other pages need.
func TestPublisherIsToldWhy(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	var key struct{ Token string }
	b.api("POST", "keys", `{"name":"meter","scopes":["publish"]}`, &key)
	p := openTab(t, b.page)
	p.logInAs("meter", key.Token)
	p.see("main", "requires the read or inspect scope")
	p.click("Publish a message")
	p.fill("Topic", "a")
	p.click("Publish")
	p.see("[role=status]", "Published at")
	p.until("no error", `!document.querySelector('dialog[open]') && !all('[role=alert]').some((e) => e.checkVisibility())`)
}

// A client that sends nothing is found where the busiest were looked at, too.
func TestQuietClientIsFound(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/clients?sort=rate&search=truck")
	p.see("main table", "truck-12")
	p.open("#/clients?sort=rate&connected=false")
	p.see("main table", "truck-12")
	p.gone("main table", slowClient)
}

// What strangers call themselves is shown as text, on every page.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	const attack = `<img src=x onerror="window.hacked=1">`
	names := []string{attack, `"><script>window.hacked=1</script>`, `javascript:window.hacked=1`, "..", ".", "a/b?c#d%2e", "\u202etxt.exe", "{{7*7}}"}
	for _, name := range names {
		c, err := client.Dial(t.Context(), client.Options{
			URL: b.urls[0], ClientID: name, Username: name,
			Will: &packets.Will{Topic: "will", Payload: []byte(name)},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() }) // it may be closed already
		topic := strings.NewReplacer("+", "", "#", "").Replace(name)
		if _, err := c.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: topic, QoS: 1}); err != nil {
			t.Fatal(err)
		}
		pk := &packets.Publish{Topic: topic, Payload: []byte(name), Retain: true, QoS: 1}
		pk.Properties.ContentType = name
		pk.Properties.User = []packets.UserProperty{{Key: name, Value: name}}
		if err := c.Publish(t.Context(), pk); err != nil {
			t.Fatal(err)
		}
	}
	gone, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: attack + "gone"})
	if err != nil {
		t.Fatal(err)
	}
	_ = gone.Close() // without a word, so that its end has a reason
	p := logIn(t, b)
	places := append(p.pages(), "#/history/refused", "#/rule?filter="+url.QueryEscape(attack), "#/rule/"+url.PathEscape(attack), "#/"+url.PathEscape(attack), "#/try?topic="+url.QueryEscape(attack))
	for _, name := range names {
		places = append(places, "#/client/"+url.PathEscape(name), "#/topics?topic="+url.QueryEscape(name))
	}
	for _, name := range names[:2] {
		places = append(places, "#/why?client="+url.QueryEscape(name)+"&topic="+url.QueryEscape(name), "#/access?action=publish&client="+url.QueryEscape(name)+"&topic="+url.QueryEscape(name))
	}
	for _, place := range places {
		p.open(place)
		p.until("the page "+place, `document.querySelector('main').innerText.length > 60`)
		p.until("no markup of strangers at "+place, `!window.hacked && !document.querySelector('main img, main script, main iframe, a[href^="javascript:"]')`)
	}
	p.open("#/client/" + url.PathEscape(attack))
	p.see("main", "connected")
	p.see("h1", attack)
	p.open("#/client/..")
	p.see("main", "connected")
	p.open("#/clients")
	p.see("tbody", `\u202etxt.exe`)
}

func TestBrokerComesBack(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/server")
	p.see("main", "Listeners")
	b.stop()
	p.see("[role=alert]", "is unreachable")
	b.start()
	p.gone("[role=alert]", "is unreachable") // and the user stays logged in
	p.see("h1", "Server")
	p.see("main", "ready")
}

// A connection may hang without an end, as in a train: the page says that it shows
// what was.
func TestConnectionHangs(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.until("less patience", `{ const real = AbortSignal.timeout; AbortSignal.timeout = (ms) => real.call(AbortSignal, ms / 10); return true; }`)
	signal := func(s os.Signal) {
		if err := b.cmd.Process.Signal(s); err != nil {
			t.Error(err)
		}
	}
	signal(syscall.SIGSTOP)
	t.Cleanup(func() { signal(syscall.SIGCONT) }) // else it does not end
	p.see("[role=alert]", "is unreachable")
	signal(syscall.SIGCONT)
	p.gone("[role=alert]", "is unreachable")
}

// A login ends while somebody tries things: the page asks for another one, and does
// not look for a fault in a proxy.
func TestLoginEndsWhileTrying(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/try")
	// In one step, or a request that the page makes by itself may find the login gone before the click.
	p.until("the end of the login, and a click on Subscribe", `{
		const button = [...document.querySelectorAll('main button')].find((b) => b.textContent.trim() === 'Subscribe');
		if (!button) return false;
		const logout = new XMLHttpRequest();
		logout.open('DELETE', 'login', false);
		logout.send();
		button.click();
		return logout.status < 300;
	}`)
	p.see("main", "Password or API key")
	p.until("no word about a proxy", `!document.body.innerText.includes('proxy')`)
}

func TestBackUp(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/backups")
	p.click("Back up the store only")
	p.see(".notices", "Backup saved to "+filepath.Join(b.data, "backups", "dashboard-"))
	p.click("Restore")
	p.see("main", "--replace")
	p.see("#backups", "dashboard-")
	p.until("a download link", `document.querySelector('#backups a[href^="api/v1/backups/dashboard-"]') !== null`)
	p.click("Delete")
	p.confirm("backup_deleted", "dashboard-")
	p.see("#backups", "No backups")
	p.click("Create archive")
	p.see("#backups", "configuration and secrets")
	p.until("a damaged store", `{ const real = fetch; window.fetch = async (url, how) => url === 'api/v1/backup' ? Response.json({ directory: '/b', damaged: 2 }) : real(url, how); return true; }`)
	p.click("Back up the store only")
	p.see(".notices .bad", "Backup /b is incomplete: 2 records")
}

// The page of a client that is away says since when.
func TestClientAway(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/client/truck-12")
	p.see(".facts", "Disconnected")
	p.gone(".facts", "since the broker started")
	p.until("no button that disconnects it", `named('button', 'Delete session') && !named('button', 'Disconnect')`)
}

// A proxy may put the page at any path.
func TestBehindProxy(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	target, err := url.Parse(b.page)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host
	}, ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }}
	outside := httptest.NewServer(http.StripPrefix("/some/path", proxy))
	t.Cleanup(outside.CloseClientConnections)
	p := openTab(t, outside.URL+"/some/path/")
	p.logInAs("admin", b.secret())
	p.see("main", "Busiest topics")
	p.open("#/topics?topic=greenhouse/1/climate/light")
	p.see(".history", "battery")
	b.stop()
	p.see("[role=alert]", "is unreachable")
}

// The keyboard is enough, and every field and button has a name.
func TestKeyboardAndNames(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := openTabFor(t, b.page, 20*patience) // about one for each page
	p.logInAs("admin", b.secret())
	for _, place := range append(p.pages(), "#/client/historian") {
		p.open(place)
		p.until("a page with names at "+place, `all('h1').length === 1 && all('input, select, textarea').every((e) => e.labels?.length || e.getAttribute('aria-label')) &&
			all('button, a').every((e) => e.innerText.trim() || e.getAttribute('aria-label'))`)
		p.accessible(place)
		p.readable(place)
	}
	p.open("#/clients")
	p.run(chromedp.KeyEvent("/"))
	p.until("the search with the focus", `document.activeElement?.type === 'search'`)
	p.fill("Search clients", "truck")
	p.see("main", "1 client")
	p.run(chromedp.KeyEvent(strings.Repeat("\t", 14) + "\r")) // past the other fields, the heads of the columns and the boxes
	p.see("h1", "truck-12")
}
