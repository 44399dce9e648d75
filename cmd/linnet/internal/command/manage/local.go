package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
)

// GetLocal sends a GET request to the broker that is running with a data directory, and decodes the response.
func GetLocal(ctx context.Context, dataDir, path string, query url.Values, out any) error {
	switch {
	case !datadir.IsLocked(dataDir):
		return fmt.Errorf("no broker is running with the data directory %s", dataDir)
	case !datadir.Exists(dataDir, datadir.URLFile):
		return errors.New("the broker's management API is off")
	}
	api, err := (&apiFlags{data: dataDir, localOnly: true}).client()
	if err != nil {
		return err
	}
	return api.call(ctx, http.MethodGet, path, query, nil, out)
}
