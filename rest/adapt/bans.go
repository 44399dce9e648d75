package adapt

import (
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Bans lets the API list and change the bans of a limits.Hook, as returned by its Bans method.
func Bans(list *limits.Bans) rest.Bans { return bans{list} }

type bans struct{ list *limits.Bans }

func (b bans) List() []apitypes.Ban {
	var all []apitypes.Ban
	for _, one := range b.list.List() {
		all = append(all, apitypes.Ban(one))
	}
	return all
}

func (b bans) Add(added ...apitypes.Ban) error {
	all := make([]limits.Ban, len(added))
	for i := range added {
		all[i] = limits.Ban(added[i])
	}
	return b.list.Add(all...)
}

func (b bans) Remove(ban apitypes.Ban) (found bool, err error) { return b.list.Remove(limits.Ban(ban)) }
