package userdb

import (
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestAChangedUserRechecksOnlyItsClients(t *testing.T) {
	t.Parallel()
	db := newDB(t, &Role{Name: "device"}, &User{Name: "ann", Roles: links("device")}, &User{Name: "bob"})
	s := mqtttest.NewServer(t)
	var clients []*mqtt.Client
	for _, name := range []string{"ann", "bob", "new", "unbound"} {
		mqtttest.Dial(t, s, mqtttest.Login(name, name, "secret")).Ping()
		cl, _ := s.Client(name)
		if clients = append(clients, cl); name != "unbound" {
			_, err := db.bind(cl, name)
			must(t, err)
		}
	}
	got := ""
	db.Notify(func() { got = "all" })
	db.NotifyUsers(func(affected func(*mqtt.Client) bool) {
		for _, cl := range clients {
			if affected(cl) {
				got += cl.ID() + " "
			}
		}
	})
	for _, tt := range []struct {
		changed []Object
		want    string
	}{
		{[]Object{&User{Name: "bob", Disabled: true}}, "bob unbound "},
		{[]Object{&User{Name: "new"}}, "new unbound "},
		{[]Object{&User{Name: "bob"}, &Role{Name: "device", Rules: []Rule{allow(Publish, "t")}}}, "all"},
		{[]Object{&User{Name: "ann"}, &User{Name: "bob", Disabled: true}}, "ann bob unbound "},
	} {
		got = ""
		put(t, db, tt.changed...)
		if must(t, db.Applied(t.Context())); got != tt.want {
			t.Errorf("rechecked %q, want %q", got, tt.want)
		}
	}
}
