package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/linnetmq/linnet/internal/client"
)

func TestBridgeFormPreviewAndTestMessage(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 10)
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %s %s", r.URL, r.Header.Get("X-Key"), body)
	}))
	t.Cleanup(target.Close)
	b := startBroker(t)
	b.api("POST", "publish", `{"topic":"sensors/a","payload":"{\"t\":21}","retain":true}`, nil)
	p := logIn(t, b)
	p.open("#/bridge")
	p.fill("Target", "http")
	p.fill("URL", "nonsense")
	p.until("a marked field", `field('URL').ariaInvalid === 'true'`)
	p.fill("URL", target.URL+"/in?key=hush")
	p.fill("Header", "X-Key: hush")
	p.fill("Body", `{"v": ${payload.temp}}`)
	p.see(".output", `{"v": null}`)
	p.accessible("the bridge form")
	p.click("Save")
	p.see("dialog", "${payload.temp} has no value")
	p.click("Cancel")
	p.fill("Body", `{"v": ${payload.t}}`)
	p.click("Save")

	p.click("Edit: to-http")
	p.see(".output", `{"v": 21}`)
	p.gone("main", "hush")
	p.click("Send test message")
	p.click("Send")
	p.see("[aria-label=Preview]", "The target accepted the message.")
	if got, want := <-requests, `/in?key=hush hush {"v": 21}`; got != want || len(requests) > 0 {
		t.Errorf("got the request %q and %d more, want %q", got, len(requests), want)
	}
	p.fill("URL", target.URL+"/elsewhere") // does not get the saved header
	p.click("Send test message")
	p.click("Send")
	p.see("[aria-label=Preview]", "The target accepted the message.")
	if got := <-requests; strings.Contains(got, "hush") {
		t.Errorf("a saved secret was sent to another URL: %q", got)
	}
	p.click("YAML")
	p.see(".lines", "/elsewhere")
	p.click("Audit log")
	p.see("tbody", "admin sent a test message through the bridge")
	p.gone("tbody", "hush")
	p.gone("tbody", "preview")
}

func TestRecipeRaisesAlarmThatIsMuted(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	publish := func() { b.api("POST", "publish", `{"topic":"sensors/hall/temp","payload":"20","retain":true}`, nil) }
	publish()
	p := logIn(t, b)
	p.click("Alarms")
	p.click("Create alarm rule")
	p.see(".examples", "timer reset")
	p.until("only valid recipes", `{
		const { send } = await import('./dashboard/api.js'), recipes = [...field('Recipe').options].slice(1);
		const trials = await Promise.all(recipes.map((o) => send('POST', 'rules/trial', { body: { yaml: o.value } })));
		return trials.length > 15 && trials.every((trial) => trial.mistakes.length === 0);
	}`)
	p.fill("Rule YAML", strings.Replace(p.until("the recipe", `field('Rule YAML').value`), "10m", "1s", 1))
	p.click("Save and enable")
	p.see(".state", "The rule is running")
	publish()
	p.click("Alarms")
	p.see(".alarm", "hall")
	p.click("Mute")
	p.click("Mute")
	p.see(".alarm", "Muted until")
	p.click("Overview")
	p.click("1 muted alarm")
	p.click("Unmute")
	p.see(".alarm", "Warning")
	p.see(".alarm", "until a message resolves it")
	p.click("Dismiss")
	p.click("Dismiss")
	p.see(".card", "(dismissed)")
}

func TestFirstDevice(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	noError(t, exec.Command(program, "certs", "--dir", dir, "--host", "localhost").Run())
	ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	noError(t, err)
	b := startBroker(t, "--cert", filepath.Join(dir, "server.pem"), "--key", filepath.Join(dir, "server.key"), "--tls-port", "0")
	p := logIn(t, b)
	p.see(".connect", "mqtts://")
	p.until("the CA certificate", `decodeURIComponent(named('a', 'Download CA certificate').href.split(',')[1]) === `+quote(string(ca)))
	p.click("Add a user for the device")
	p.fill("Username", "pump's")
	p.fill("New password", "PASSWORD")
	p.click("Add")
	p.see(".connect", "-P 'PASSWORD'")
	if out, err := p.example(dir, "PASSWORD", "wrong").CombinedOutput(); err == nil || !strings.Contains(string(out), "Refused") {
		t.Fatalf("with a wrong password: %v: %s", err, out)
	}
	if _, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "anonymous"}); err == nil {
		t.Fatal("a client without a login has connected")
	}
	device := p.example(dir)
	noError(t, device.Start())
	t.Cleanup(func() { _ = device.Wait() }) // it was killed
	p.until("two refused connections", `all('.tile').some((e) => /^Refused connections\s+2\s/.test(e.innerText))`)
	p.open("#/client/pump's")
	p.see("main .bar", "last message")
	p.see("button", "Disconnect")

	p.run(chromedp.EmulateViewport(390, 800))
	p.gone("nav", "Topics")
	p.click("Menu")
	p.click("Topics")
	p.see(".tree", "1 retained")
	p.see(".tree", "world")
	p.gone("nav", "Topics")
}

func TestChartsAreSmoothedAndHaveGaps(t *testing.T) {
	t.Parallel()
	got := openTab(t, startBroker(t).page).until("the averages", `{
		const points = Array.from({ length: 12 }, (_, i) => ({
			at: new Date(1000 * i).toISOString(), seconds: 1, messages_received_rate: i % 2 * 10, hand_over: { samples: Number(i === 0), p50_seconds: 2, p99_seconds: 3 },
		}));
		return (await import('./dashboard/smooth.js')).smoothed(points).slice(9).map((p) => p.messages_received_rate + ' ' + p.hand_over.p50_seconds).join();
	}`)
	if want := "5 2,5 NaN,5 NaN"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
