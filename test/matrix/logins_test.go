package matrix

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// addUsersByHand has the API write to the password file, and then adds the cells' users with an editor.
func addUsersByHand(b *broker) {
	b.mustCall(http.MethodPost, "/users", map[string]string{"username": "from-api", "password": password})
	text, err := os.ReadFile(filepath.Join(b.dir, "users"))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, c := range b.cells {
		text = fmt.Appendf(text, "%s:%s\n", c.user, passwordHash)
	}
	b.write("users", string(text))
	b.mustCall(http.MethodPost, "/reload", nil)
	if b.cells[0].dial(client.Options{ClientID: "check"}) == nil {
		b.t.Fatal("a user who was added by hand is refused")
	}
}

// retryOldPassword has more devices of each user try one wrong password than the limit for guesses allows.
func retryOldPassword(b *broker) {
	var devices sync.WaitGroup
	for _, c := range b.cells {
		for i := range 25 {
			devices.Go(func() {
				o := client.Options{URL: b.urls["mqtt"], ClientID: fmt.Sprint(c.user, "-old-", i), Username: c.user, Password: []byte("the old password")}
				if _, err := client.Dial(b.t.Context(), o); !errors.Is(err, packets.ErrBadUsernameOrPassword) && !errors.Is(err, packets.ErrQuotaExceeded) {
					b.t.Errorf("the old password gets %v", err)
				}
			})
		}
	}
	devices.Wait()
}

// deleteWithEmptySelectors tries what a script with an unset variable would. It must delete nothing that the ways need.
func deleteWithEmptySelectors(b *broker) {
	for _, path := range []string{"/delayed?filter=", "/retained?filter=", "/history?filter="} {
		answer := b.request("", http.MethodDelete, path, nil)
		if _ = answer.Body.Close(); answer.StatusCode != http.StatusUnprocessableEntity { // only the status counts
			b.t.Errorf("DELETE %s: %s", path, answer.Status)
		}
	}
	deleteSessions := func(tenant string) ([]byte, error) {
		cmd := exec.CommandContext(b.t.Context(), b.process.Program, "sessions", "delete", "--offline", "--tenant", tenant, "--yes")
		cmd.Env = append(os.Environ(), "LINNET_DATA_DIR="+b.process.Dir)
		return cmd.CombinedOutput()
	}
	if output, err := deleteSessions(away); err != nil {
		b.t.Errorf("the command fails for a tenant without sessions: %s", output)
	}
	if output, err := deleteSessions(""); err == nil {
		b.t.Errorf("the command accepts an empty tenant: %s", output)
	}
}

const factoryCertificate = "certificate from a factory"

// issueAsFactory issues the certificates with a key that has only the scope for that.
func issueAsFactory(b *broker) {
	key := b.key("certificates")
	if ok, _ := b.call(key, http.MethodPost, "/certificates", apitypes.CertificateRequest{Username: root}); ok {
		b.t.Error("a factory gets a certificate for a user who logs in with a password")
	}
	requireCertificates(b)
	b.issueWith(key)
	if ok, _ := b.call(key, http.MethodDelete, "/certificates?username="+b.cells[0].user, nil); ok {
		b.t.Error("a factory can revoke a certificate")
	}
}
