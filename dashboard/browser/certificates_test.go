package browser

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

// addDevice adds a user with a certificate, and returns the TLS settings from the files that the page offers.
func (p *tab) addDevice(name string) *tls.Config {
	p.t.Helper()
	p.click("Add a device with a certificate")
	p.fill("Username", name)
	p.fill("Permissions", "all")
	p.click("Add")
	p.click("Issue")
	file := func(name string) []byte {
		return []byte(p.until(name, fmt.Sprintf(`decodeURIComponent(named('dialog a', %s).href.split(',')[1])`, quote("Download "+name))))
	}
	pair, err := tls.X509KeyPair(file(name+".pem"), file(name+".key"))
	noError(p.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(file("ca.pem"))
	p.accessible("a new certificate")
	p.click("Done")
	p.see(".connect", "--cert "+name+".pem")
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
}

func TestFromPlainStartToRestore(t *testing.T) {
	t.Parallel()
	b, address := startBroker(t), testport.Address(t)
	b.api("POST", "user-database/first-user", `{"username":"early","password":"password"}`, nil)
	connect := func(o client.Options) *client.Client {
		t.Helper()
		c, err := client.Dial(t.Context(), o)
		noError(t, err)
		t.Cleanup(func() { _ = c.Close() }) // the broker may have closed it
		return c
	}
	early := connect(client.Options{URL: b.urls[0], ClientID: "early", Username: "early", Password: []byte("password")})

	p := logIn(t, b)
	p.open("#/connect")
	p.click("Set up TLS")
	p.fill("Address", address)
	p.accessible("a new listener")
	p.click("Save")
	p.see(".connect", "mqtts://")
	kept := client.Options{URL: "mqtts://" + address, ClientID: "boiler", TLS: p.addDevice("boiler")}
	lost := client.Options{URL: "mqtts://" + address, ClientID: "stolen", TLS: p.addDevice("stolen")}
	boiler, stolen := connect(kept), connect(lost)

	p.open("#/settings/listeners")
	p.click("Change secure")
	p.fill("Device certificates", "required")
	p.click("Save")
	p.see(".notices", "Listener secure is open")
	p.click("Change secure")
	p.fill("Host names", "127.0.0.1")
	p.click("Save")
	p.confirm("clients_locked_out", "no longer covers")
	p.see(".notices", "is valid for 127.0.0.1.")
	p.click("Delete mqtt")
	p.see("dialog", "Disconnects 1 client.")
	p.click("Cancel")
	p.see(".notices", "Nothing was changed")

	p.open("#/users/users/stolen")
	p.click("Revoke certificate")
	p.confirm("certificates_revoked", "stolen")
	p.see("main", "None from the broker’s CA")
	select {
	case <-stolen.Done():
	case <-time.After(patience):
		t.Fatal("the revoked device is still connected")
	}

	// A user that was deleted by mistake is readmitted.
	b.api("DELETE", "user-database/users/boiler", "", nil)
	if _, err := client.Dial(t.Context(), kept); err == nil {
		t.Fatal("the certificate of a deleted user works")
	}
	p.open("#/users/certificates")
	p.see("main", "User deleted")
	p.accessible("refused devices")
	p.until("the selection", `(document.querySelector('[aria-label="Select boiler"]').click(), 'done')`)
	p.click("Readmit selected")
	p.fill("Topic filter", "#")
	p.click("Save")
	p.see(".notices", "1 certificate readmitted")
	boiler = connect(kept)

	p.open("#/backups")
	p.click("Create archive")
	p.see("#backups", "configuration and secrets")
	for _, c := range []*client.Client{early, boiler} {
		noError(t, c.Publish(t.Context(), &packets.Publish{Topic: "a", QoS: 1}))
	}

	b.stop()
	archives, _ := filepath.Glob(filepath.Join(b.data, "backups", "*.tar")) // the pattern is valid
	b.data = filepath.Join(t.TempDir(), "restored")
	if out, err := exec.Command(program, append(append([]string{"restore"}, archives...), "--data", b.data)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b.args = append(b.args, "--data", b.data)
	b.start()
	connect(kept)
	if _, err := client.Dial(t.Context(), lost); err == nil {
		t.Error("the revoked certificate works after the restore")
	}
}

func TestScheduleCoversTheWholeBroker(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	p := logIn(t, b)
	p.open("#/settings")
	p.fill("Backup interval", "24h")
	p.click("Save")
	p.see(".notices", "Saved.")
	p.open("#/backups")
	p.see("#schedule", "The whole broker is archived")

	p.open("#/settings")
	b.api("PATCH", "config/settings", `{"settings":{"backups.archive":"false"}}`, nil)
	p.open("#/backups")
	p.see("#schedule", "Only the store")
	p.click("Back up the whole broker")
	p.see("#schedule", "The whole broker is archived")
}
