package browser

import (
	"net/http"
	"strings"
	"testing"
)

func TestDeletingAnAccountListsItsKeys(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for _, name := range []string{"ann", "bob"} {
		b.api("POST", "config/accounts", `{"name":"`+name+`","password":"correct horse","scopes":["admin"]}`, nil)
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.page+"api/v1/keys", strings.NewReader(`{"name":"scripts","scopes":["read"]}`))
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth("ann", "correct horse")
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close() // the page shows the key
	p := logIn(t, b)
	p.open("#/accounts")
	p.click("Delete ann")
	p.see("dialog", "these API keys: scripts")
	p.fill("Its API keys", "bob")
	p.click("Continue")
	p.confirm("account_deleted", "ann")
	p.see(".notices", "Deleted.")
	p.click("Delete bob")
	p.see("dialog", "these API keys: scripts")
	p.click("Continue")
	p.confirm("keys_revoked", "scripts")
	p.see("main", "No API keys")
}
