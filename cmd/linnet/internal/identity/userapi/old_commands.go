package userapi

import (
	"reflect"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
)

// The commands of release 0.4 edit a user with GET and a conditional PUT, and fail on a field that they do not know.
// So they are not shown what the broker adds by itself. Those of 0.5 send the same requests and rely on those fields,
// so this applies only to a broker that was upgraded directly from 0.4. Later commands have their own User-Agent.

func (r *routes) mayBeOldCommand(in *NameInput) bool {
	return r.from04 && strings.HasPrefix(in.userAgent, "Go-http-client/")
}

// hideNewFields changes a response for an old command.
func hideNewFields(o any) {
	if u, ok := o.(*userdb.User); ok {
		if u.SetByTenant = nil; !u.LoginMethod.Limited() {
			u.LoginMethod = ""
		}
	}
}

// restoreNewFields completes an old command's edit, which would otherwise lock all of the tenant's restrictions.
func restoreNewFields(next, previous any) {
	u, _ := next.(*userdb.User)       // nil for a role or group
	old, _ := previous.(*userdb.User) // likewise
	if u == nil || old == nil || u.SetByTenant != nil {
		return
	}
	shown := *old
	shown.PasswordHash, shown.Version, shown.CertificatesFrom = "", 0, u.CertificatesFrom
	hideNewFields(&shown)
	disablesAgain := u.Disabled && reflect.DeepEqual(u, &shown) // "users disable" has found nothing to change
	if u.SetByTenant = slices.Clone(old.SetByTenant); disablesAgain {
		u.Disable()
	}
}
