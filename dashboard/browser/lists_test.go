package browser

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

func TestLongListsHavePagesAndSearch(t *testing.T) {
	t.Parallel()
	var passwords strings.Builder
	var subscriptions []packets.Subscription
	for i := range 60 {
		fmt.Fprintf(&passwords, "item-%02d:%s\n", i, mosquittoHash)
		subscriptions = append(subscriptions, packets.Subscription{Filter: fmt.Sprintf("item-%02d", i)})
	}
	b := startBroker(t, "--password-file", configured(t, passwords.String()))
	c, err := client.Dial(t.Context(), client.Options{URL: b.urls[0], ClientID: "hub", Username: "item-00", Password: []byte("her password")})
	noError(t, err)
	defer c.Close()
	_, err = c.Subscribe(t.Context(), packets.Properties{}, subscriptions...)
	noError(t, err)
	for _, s := range subscriptions {
		b.api("POST", "bans", `{"client_id":"`+s.Filter+`"}`, nil)
		b.api("POST", "publish", `{"topic":"`+s.Filter+`","payload":"x","retain":true}`, nil)
	}
	p := logIn(t, b)
	for _, list := range []struct{ page, search, caption string }{
		{"#/client/hub", "Search subscriptions", "60 subscriptions"},
		{"#/bans", "Search bans", "60 bans"},
		{"#/users", "Search users", "60 users"},
		{"#/retained", "Search retained messages", "Next"},
	} {
		expect := func(rows int) {
			t.Helper()
			p.until(fmt.Sprint(rows, " rows on ", list.page), fmt.Sprintf(`all('tbody tr').filter((e) => e.innerText.includes('item-')).length === %d`, rows))
		}
		p.open(list.page)
		p.see(".pager", list.caption)
		expect(50)
		p.click("Next")
		expect(10)
		p.fill(list.search, "item-07") // on the first page
		expect(1)
	}
}

func TestSilentClients(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.greenhouse()
	p := logIn(t, b)
	p.open("#/clients")
	p.see("tbody", "sensor-1-light")
	p.fill("Silent since", "5 s")
	p.gone("tbody", "sensor-1-light")
	p.see("tbody", "pump-1-1")
}

func TestRolesForImportedAndSelectedUsers(t *testing.T) {
	t.Parallel()
	b, p := openUsers(t)
	b.api("POST", "user-database/roles", `{"name":"sensors"}`, nil)
	p.click("Import and export")
	p.fill("Role for all users in the file", "sensor")
	edited := p.importFile("edited.csv", "username\nann\n")
	p.see("main", "Import failed")
	if err := errors.Join(os.WriteFile(edited, []byte("username\nanna\n"), 0o600), os.Chtimes(edited, time.Time{}, time.Now().Add(time.Hour))); err != nil {
		t.Fatal(err)
	}
	p.click("Import")
	p.see("main", "edited.csv has changed")
	p.importFile("users.csv", "username\nann\nbob\n")
	p.see("main", "Import failed")
	p.fill("Role for all users in the file", "sensors")
	p.click("Import") // the error has kept the file
	p.see("main", "Created 2 users")
	b.expectStored("users/bob", "roles", "[map[name:sensors]]")
	b.api("POST", "user-database/users", `{"username":"cem"}`, nil)
	p.click("Users")
	p.fill("Select ann", "")
	p.fill("Select cem", "")
	p.see(".chosen", "2 selected")
	p.selectFirst("Add role")
	p.see(".notices", "Role sensors added to 1 user")
	b.expectStored("users/cem", "roles", "[map[name:sensors]]")
}
