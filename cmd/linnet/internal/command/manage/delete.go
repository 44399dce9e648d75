package manage

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// confirm returns an error unless the answer to a question is yes.
func confirm(std cli.Streams, question string) error {
	if std.Confirm(question) {
		return nil
	}
	return errors.New("nothing was deleted; use --yes to delete without confirmation")
}

// deleteAll deletes page by page what a query selects, and returns how much it was.
func (c *apiClient) deleteAll(ctx context.Context, path string, query url.Values) (deleted int, err error) {
	query.Set("limit", strconv.Itoa(pageSize))
	for {
		var page apitypes.DeletedPage
		if err := c.call(ctx, http.MethodDelete, path, query, nil, &page); err != nil {
			return deleted, err
		}
		if deleted += page.Deleted; page.Next == "" {
			return deleted, nil
		}
		query.Set("cursor", page.Next)
	}
}

// deleteAndReport is deleteAll, and prints the number of deleted things.
func (c *apiClient) deleteAndReport(ctx context.Context, std cli.Streams, path string, query url.Values, noun string) error {
	deleted, err := c.deleteAll(ctx, path, query)
	if err != nil && deleted == 0 {
		return err
	}
	return errors.Join(err, std.Print(plural(deleted, noun)+" deleted\n"))
}
