package upgradecheck

import (
	"context"
	"errors"
	"net/url"

	"github.com/linnetmq/linnet/internal/memberqueue"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// items has a row for each entry under "Action required" in the changelog's newest section, unless "config check" always warns
// about it. One row may stand for all that concern only a rollback, a deployment tool or another program.
var items = []item{
	{
		release: "0.10", name: "queues of former members", find: memberQueues,
		text: "the first start converts them, and is refused if the store is full; free some space, or export and delete them first",
	},
	{
		release: "0.10", name: "builds, directories and other programs", find: outsideTheInstallation,
		text: `read "Action required" in the changelog if the image or service may have old data in a second directory, ` +
			"or if you embed Linnet or build its Debian package with scripts/deb.sh",
	},
}

// memberQueues finds nothing if the broker is not running. A start that cannot convert them says so itself.
func memberQueues(ctx context.Context, in *Installation) (ids []string, _ error) {
	var list struct{ Clients []apitypes.Client }
	_ = in.Get(ctx, "/clients", url.Values{"search": {memberqueue.Prefix}}, &list)
	for i := range list.Clients {
		if id := list.Clients[i].ClientID; memberqueue.Is(id) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

func outsideTheInstallation(context.Context, *Installation) ([]string, error) {
	return nil, errors.New("the configuration and the data do not show them")
}
