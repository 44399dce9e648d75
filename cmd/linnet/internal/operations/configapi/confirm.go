package configapi

import (
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
)

// Confirmation is the part of a request that allows it to disconnect clients.
type Confirmation struct {
	Disconnect bool `query:"disconnect" doc:"Make the change even if it disconnects clients. Otherwise the status is then 428, and nothing changes."`
}

// DisconnectError means that a change was not made, because it would disconnect this many clients.
type DisconnectError int

// Error is what the commands and the dashboard show before they ask.
func (n DisconnectError) Error() string {
	clients := fmt.Sprintf("%d clients", int(n))
	if n == 1 {
		clients = "1 client"
	}
	return "this change would disconnect " + clients
}

// EditFunc saves and applies the changes that derive returns. No other change happens in between.
type EditFunc func(derive func(*config.Config) ([]config.StoredChange, error)) (rest.Reloaded, error)

func (a *api) editor(c Confirmation) EditFunc {
	if c.Disconnect {
		return a.Edit
	}
	return a.EditKeepingClients
}
