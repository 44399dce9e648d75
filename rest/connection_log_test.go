package rest

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// refusing lets in everybody but "stranger".
func refusing(cl *mqtt.Client) packets.Code {
	if cl.ID() == "stranger" {
		return packets.ErrNotAuthorized
	}
	return packets.CodeSuccess
}

func TestEndedConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewBareServer(t, &mqtt.Options{SysTopicResendInterval: -1}, &mqtt.HookFuncs{OnConnect: refusing})
		h := newGmqtt(t, s)
		mqtttest.Dial(t, s, mqtttest.Connect("calm")).Disconnect(packets.CodeSuccess)
		<-time.After(time.Second)
		thrown := mqtttest.Dial(t, s, mqtttest.Connect("thrown out"))
		if err := s.Disconnect("thrown out", packets.ErrAdministrativeAction, "for a test"); err != nil {
			t.Fatal(err)
		}
		thrown.ExpectDisconnect(packets.ErrAdministrativeAction)
		<-time.After(time.Second)
		mqtttest.DialRefused(t, s, mqtttest.Connect("stranger"))
		synctest.Wait()
		for query, want := range map[string]string{
			"?refused=true":       "stranger true not authorized; ",
			"?client_id=calm":     "calm false ; ",
			"?refused=false":      "thrown out false administrative action: for a test; calm false ; ",
			"?limit=1":            "stranger true not authorized; ",
			"?client_id=nobody":   "",
			"?client_id=stranger": "stranger true not authorized; ",
		} {
			text := ""
			for _, e := range askJSON[connectionList](t, h, "/api/v1/connections/ended"+query).Connections {
				text += fmt.Sprintf("%s %t %s; ", e.ClientID, e.Refused, e.Reason)
				if e.Refused != (e.ConnectedAt == nil) {
					t.Errorf("%s: connected at %v", e.ClientID, e.ConnectedAt)
				}
			}
			if text != want {
				t.Errorf("%s: %s, want %s", query, text, want)
			}
		}
	})
}

// What strangers call themselves and their way to log in is kept in part, and found by the whole.
func TestEndedConnectionFieldsAreTruncated(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewBareServer(t, &mqtt.Options{SysTopicResendInterval: -1})
	h := newGmqtt(t, s)
	long := strings.Repeat("n", 20_000)
	pk := mqtttest.Connect(long)
	pk.Username, pk.UsernameFlag, pk.Properties.AuthenticationMethod = long, true, long
	mqtttest.DialRefused(t, s, pk)
	list := askJSON[connectionList](t, h, "/api/v1/connections/ended?client_id="+long).Connections
	if len(list) != 1 {
		t.Fatalf("%d connections of that name", len(list))
	}
	if e := list[0]; !strings.HasPrefix(e.Reason, "bad authentication method") || len(e.Reason)+len(e.ClientID)+len(e.Username) > 4000 {
		t.Errorf("kept are %d bytes of the name, %d of the username, and %.40s... of %d", len(e.ClientID), len(e.Username), e.Reason, len(e.Reason))
	}
}
