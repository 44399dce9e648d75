package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/security"
)

// The page that linnet setup writes connects, from a file, with the user and the address in it.
func TestPageOfSetup(t *testing.T) {
	t.Parallel()
	client, err := filepath.Abs("../../test/interop/clients/npmtest/node_modules/mqtt/dist/mqtt.min.js")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(client); err != nil {
		t.Skip("the npm packages are not installed: run scripts/install-test-needs.sh")
	}
	dir := t.TempDir()
	out, err := exec.Command(program, "setup", "--dir", dir, "--host", "localhost", "--user", "ann").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	password := regexp.MustCompile(` -P (\S+)`).FindSubmatch(out)[1]
	// A port and the copy of mqtt.js are the test's.
	change(t, filepath.Join(dir, "linnet.yaml"), `":8883"`, `":0"`)
	b := startBroker(t, "--config", filepath.Join(dir, "linnet.yaml"))
	page := filepath.Join(dir, "browser.html")
	change(t, page, "wss://localhost:8084/mqtt", b.urls[2], "https://unpkg.com/mqtt@5/dist/mqtt.min.js", "file://"+client)

	p := openTab(t, "file://"+page)
	p.fill("Password", string(password))
	p.click("Connect")
	p.see("pre", "Cannot connect. Check that https"+strings.TrimSuffix(strings.TrimPrefix(b.urls[2], "wss"), "mqtt")+"healthz opens in this browser without a certificate warning.")
	p.call(security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true}) // as after the import of the authority
	p.click("Connect")
	p.see("pre", "connected")
	p.click("Publish")
	p.see("pre", "hello/world hi")
}

// change replaces texts in a file, which must all be there.
func change(t *testing.T, file string, pairs ...string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(string(text), pairs[i]) {
			t.Fatalf("%s has no %q", file, pairs[i])
		}
	}
	if err := os.WriteFile(file, []byte(strings.NewReplacer(pairs...).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
}
