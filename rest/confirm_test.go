package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ask sends a request with a Linnet-Confirm header. It returns the question, or else nil and the successful response.
func (a *testAPI) ask(t *testing.T, confirmation, request, body string) (question *Unconfirmed, text []byte) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	resp := a.do(method, "/api/v1"+path, body, header(apitypes.ConfirmHeader, confirmation), header("Content-Type", "application/json"))
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusPreconditionRequired {
		err = json.Unmarshal(text, &question)
	} else if resp.StatusCode >= http.StatusMultipleChoices {
		err = errors.New(http.StatusText(resp.StatusCode))
	}
	if err != nil {
		t.Fatalf("%s: %v: %s", request, err, text)
	}
	return question, text
}

func TestConfirmation(t *testing.T) {
	t.Parallel()
	a := populated(t)
	question, _ := a.ask(t, apitypes.ConfirmEffects, "DELETE /clients/c", "")
	want := []apitypes.Effect{apitypes.SessionDeleted.Of("c"), apitypes.ClientsDisconnected.Counting(1, "")}
	if !slices.Equal(question.Effects, want) {
		t.Errorf("got %v, want %v", question.Effects, want)
	}
	a.expect("DELETE /clients/c", "", 422, apitypes.ConfirmHeader, header(apitypes.ConfirmHeader, "yes"))
	a.expect("DELETE /clients/gone", "", 428, `"subject":"gone"`, header(apitypes.ConfirmHeader, question.Confirmation))
	if text := a.expect("GET /changes", "", 200, ""); strings.Contains(text, `"status":428`) {
		t.Errorf("a question is in the audit log: %s", text)
	}
	a.expect("DELETE /clients/c", "", 204, "", header(apitypes.ConfirmHeader, question.Confirmation))
	a.expect("GET /changes", "", 200, "Disconnects 1 client.")
	a.expect("DELETE /clients/gone", "", 204, "", header(apitypes.ConfirmHeader, apitypes.ConfirmLockouts))
}

func TestQuestionsAboutListedClients(t *testing.T) {
	t.Parallel()
	a := populated(t)
	mqtttest.Dial(t, a.server, &packets.Connect{ClientID: "clean", CleanStart: true, KeepAlive: 60}).Subscribe("cmd", 1)
	a.expect("POST /publish", `{"topic":"cmd","qos":1}`, 200, "") // it is never acknowledged
	const listed = `{"client_ids":["clean","c","clean","unknown"]}`
	lost, closed := apitypes.QueueDeleted.Counting(1, ""), apitypes.ClientsDisconnected.Counting(2, "")
	for _, tt := range []struct {
		request, body string
		want          []apitypes.Effect
	}{
		{"POST /clients/clean/disconnect", "{}", []apitypes.Effect{lost}},
		{"POST /sessions/disconnect", listed, []apitypes.Effect{lost, closed}},
		{"POST /bans/bulk", listed, []apitypes.Effect{lost, apitypes.ClientsBanned.Counting(3, ""), closed}},
	} {
		if question, text := a.ask(t, apitypes.ConfirmEffects, tt.request, tt.body); question == nil || !slices.Equal(question.Effects, tt.want) {
			t.Errorf("%s: got %s, want %v", tt.request, text, tt.want)
		}
	}
	a.expect("POST /bans/bulk", `{"client_ids":["c",""]}`, 422, "empty ID")
	a.expect("POST /bans/bulk", `{"client_ids":["c"],"until":"2 min ago"}`, 422, "already expired")
}

// Whatever is published between a question and its confirmation, exactly the messages that were counted last are deleted.
func TestDeletesWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, topic, list, request, body string
		rounds                           int // a question about a purge takes up to a second
	}{
		{"retained", "d/%d", "/retained?filter=d/%23", "DELETE /retained?filter=d/%23&limit=2", "", 10},
		{"delayed", "$delayed/900/d/%d", "/delayed", "DELETE /delayed?filter=d/%23&limit=2", "", 10},
		{"queued", "d/%d", "/clients/away/queue", "POST /clients/away/purge", "{}", 2},
		{"queued anywhere", "d/%d", "/clients/away/queue", "POST /queues/purge", `{"filter":"d/#"}`, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, tenantByUsername{}))
			away := a.lasting("away")
			away.Subscribe("d/#", 1)
			a.goOffline(t, away, "away")
			random, oldest, next := rand.New(rand.NewPCG(1, 2)), 0, 0
			publish := func(n int) {
				for ; n > 0; n, next = n-1, next+1 {
					if err := a.server.Publish(fmt.Sprintf(tt.topic, next), []byte("x"), tt.name == "retained", 1); err != nil {
						t.Fatal(err)
					}
				}
			}
			for range tt.rounds {
				publish(1 + random.IntN(5))
				question, _ := a.ask(t, apitypes.ConfirmEffects, tt.request, tt.body)
				var confirmed int64
				for question != nil {
					confirmed = question.Effects[0].Count
					publish(random.IntN(2) * random.IntN(3))
					question, _ = a.ask(t, question.Confirmation, tt.request, tt.body)
				}
				oldest += int(confirmed)
				left := a.expect("GET "+tt.list, "", 200, "")
				for i := range next {
					if strings.Contains(left, fmt.Sprintf(`"d/%d"`, i)) != (i >= oldest) {
						t.Fatalf("want the messages from %d to %d, got %s", oldest, next-1, left)
					}
				}
			}
		})
	}
}

func TestPurgeOfAGrowingQueueAsksOnce(t *testing.T) {
	t.Parallel()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	a := newTestAPIWith(t, mqtttest.NewServerWith(t, &mqtt.Options{Store: store, SysTopicResendInterval: -1}))
	away := a.lasting("away")
	away.Subscribe("cmd", 1)
	a.goOffline(t, away, "away")
	a.expect("POST /publish", `{"topic":"cmd","payload":"old","qos":1}`, 200, "")
	question, _ := a.ask(t, apitypes.ConfirmEffects, "POST /clients/away/purge", "{}")
	a.expect("POST /publish", `{"topic":"cmd","payload":"new","qos":1}`, 200, "")
	a.expect("POST /clients/away/purge", "{}", 200, `"removed":1`, header(apitypes.ConfirmHeader, question.Confirmation))
	a.expect("GET /clients/away/queue", "", 200, `"payload":"new"`)
}

func TestPurgeByID(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	away := a.lasting("away")
	away.Subscribe("cmd", 1)
	a.goOffline(t, away, "away")
	for range 2 {
		a.expect("POST /publish", `{"topic":"cmd","payload":"open","qos":1}`, 200, "")
	}
	before := want[queuePage](a, 200, "GET", "/api/v1/clients/away/queue", "").Messages
	for _, removed := range []string{`"removed":1`, `"removed":0`} {
		a.expect("POST /clients/away/purge", `{"ids":["`+before[1].ID+`"]}`, 200, removed)
	}
	if after := want[queuePage](a, 200, "GET", "/api/v1/clients/away/queue", "").Messages; len(after) != 1 || after[0].ID != before[0].ID {
		t.Errorf("the queue has changed from %+v to %+v", before, after)
	}
}

// goOffline closes the connection of a durable session, and waits until the server has noticed.
func (a *testAPI) goOffline(t *testing.T, c *mqtttest.Client, id string) {
	t.Helper()
	c.Close()
	for deadline := time.Now().Add(mqtttest.Patience); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		if s, _ := a.server.Session(id); !s.Connected {
			return
		}
	}
	t.Fatal("the client is still connected")
}
