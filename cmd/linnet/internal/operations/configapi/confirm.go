package configapi

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Confirmation is the part of a request that allows it to disconnect clients.
type Confirmation struct {
	apitypes.Interactive
	Disconnect bool `query:"disconnect" doc:"Make the change even if it disconnects clients, or is a reset that turns authentication off. Otherwise the status is then 428, and nothing changes."`
}

func (c Confirmation) asks() Asks {
	return Asks{Disconnects: !c.Disconnect, Lockouts: !c.Disconnect && c.ConfirmsLockouts()}
}

// Asks lists the effects of a change that need a confirmation.
type Asks struct {
	Disconnects      bool
	Lockouts         bool // clients may fail at their next connection
	NoAuthentication bool // clients could connect without a password; only a reset asks
	// Deletions are the IDs of the entries that a reset is about to delete.
	Deletions []string
}

// UnconfirmedError means that a change was not made, because of these effects.
type UnconfirmedError struct {
	Disconnects      int
	Lockouts         []string
	Deletions        []string
	NoAuthentication string // see config.Config.AuthenticationLostIn
}

// Error is what the commands and the dashboard show before they ask.
func (e UnconfirmedError) Error() string {
	var effects []string
	if e.NoAuthentication != "" {
		effects = append(effects, "would turn authentication off ("+e.NoAuthentication+")")
	}
	if e.Deletions != nil {
		effects = append(effects, "would delete "+strings.Join(e.Deletions, ", "))
	}
	if e.Disconnects == 1 {
		effects = append(effects, "would disconnect 1 client")
	} else if e.Disconnects > 1 {
		effects = append(effects, fmt.Sprintf("would disconnect %d clients", e.Disconnects))
	}
	if e.Lockouts != nil {
		effects = append(effects, "may lock clients out: "+strings.Join(e.Lockouts, "; "))
	}
	return "this change " + strings.Join(effects, ", and ")
}
