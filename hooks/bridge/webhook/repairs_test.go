//go:build acceptance

//acceptance:part repairs

package webhook_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
)

func TestRepairs(t *testing.T) {
	answering := func(fault int, path string) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			var mu sync.Mutex
			var bodies []string
			status := http.StatusOK
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				mu.Lock()
				defer mu.Unlock()
				if status == http.StatusOK {
					bodies = append(bodies, string(body))
				}
				w.WriteHeader(status)
			}))
			t.Cleanup(server.Close)
			answer := func(next int) func() {
				return func() {
					mu.Lock()
					defer mu.Unlock()
					status = next
				}
			}
			target, err := webhook.New(webhook.Options{URL: server.URL + path, Body: "${payload}", BatchSize: 1})
			if err != nil {
				t.Fatal(err)
			}
			return repairtest.Cell{Target: target, Cause: strconv.Itoa(fault), Break: answer(fault), Repair: answer(http.StatusOK), Received: func() []string {
				mu.Lock()
				defer mu.Unlock()
				return bodies
			}}
		}
	}
	repairtest.Row{
		repairtest.Deleted:   answering(http.StatusNotFound, ""),
		repairtest.Forbidden: answering(http.StatusForbidden, ""),
		repairtest.Password:  answering(http.StatusUnauthorized, ""),
		repairtest.Full:      answering(http.StatusInsufficientStorage, ""),
		repairtest.PartDown:  answering(http.StatusBadGateway, ""),
		repairtest.Refusing:  answering(http.StatusBadRequest, ""),
		repairtest.NoPlace:   answering(http.StatusNotFound, "/${topic}"),
	}.Run(t)
}
