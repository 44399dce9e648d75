package upgradecheck

import (
	"context"
	"net/url"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// inConfig returns a finder that needs only the configuration.
func inConfig(find func(*config.Config) []string) finder {
	return func(_ context.Context, in *Installation) ([]string, error) { return find(in.Config), nil }
}

// when returns a list with one name, or an empty list.
func when(applies bool, name string) []string {
	if !applies {
		return nil
	}
	return []string{name}
}

// collect concatenates the results for all elements of a list.
func collect[T any](list []T, find func(*T) []string) (affected []string) {
	for i := range list {
		affected = append(affected, find(&list[i])...)
	}
	return affected
}

// collectPages is collect for a list of the management API.
func collectPages[T any](ctx context.Context, in *Installation, path string, find func(*T) []string) (affected []string, err error) {
	for query := (url.Values{"limit": {"1000"}}); ; {
		var page struct {
			Items, Tenants []T // the route determines which one is set
			Next           string
		}
		if err := in.Get(ctx, path, query, &page); err != nil {
			return affected, err
		}
		affected = append(affected, collect(append(page.Items, page.Tenants...), find)...)
		if page.Next == "" {
			return affected, nil
		}
		query.Set("cursor", page.Next)
	}
}
