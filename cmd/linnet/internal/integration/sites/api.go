package sites

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Manage adds the routes under /sites.
func (l *List) Manage(o *rest.Options) {
	o.AddRoutes("sites", func(host rest.Host) {
		r := &routes{host, l}
		huma.Register(host.API, host.DescribeFor(apitypes.ScopeInspect, "listSites", http.MethodGet, "/sites", "List the brokers whose bridges connect to this one"), r.page)
		retire := host.Describe("retireSite", http.MethodDelete, "/sites/{client_id}", "Remove an offline site from the list, and end its alarm")
		retire.Description = "Its session and user stay. It is listed again if it returns."
		retire.Errors = append(retire.Errors, http.StatusNotFound, http.StatusConflict, http.StatusServiceUnavailable)
		huma.Register(host.API, retire, r.retire)
		host.OnClientRetired(func(ctx context.Context, clientID string) error {
			_, err := l.remove(ctx, func(s *site) bool { return s.ClientID == clientID })
			return err
		})
	})
}

type routes struct {
	host rest.Host
	list *List
}

// nameFor returns the client ID of a site as a login sees it. ok is false if the login is confined to another tenant.
func (s *site) nameFor(tenant string) (name string, ok bool) {
	if tenant == "" {
		return s.ClientID, true
	}
	owner, name := mqtt.SplitClientID(s.ClientID)
	return name, owner == tenant
}

type listInput struct {
	Offline bool   `query:"offline" doc:"Only sites that are not connected."`
	Cursor  string `query:"cursor" doc:"The value of next from the previous page."`
	Limit   int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

func (r *routes) page(ctx context.Context, in *listInput) (*struct{ Body apitypes.SiteList }, error) {
	tenant, page := r.host.Tenant(ctx), apitypes.SiteList{Sites: []apitypes.Site{}}
	all := r.list.selected(func(*site) bool { return true })
	for i := range all {
		s := all[i].Site
		name, ok := all[i].nameFor(tenant)
		if !ok {
			continue
		}
		if page.Total++; !s.Connected {
			page.Offline++
		}
		if s.ClientID = name; name > in.Cursor && (!in.Offline || !s.Connected) {
			page.Sites = append(page.Sites, s)
		}
	}
	slices.SortFunc(page.Sites, func(a, b apitypes.Site) int { return strings.Compare(a.ClientID, b.ClientID) })
	if len(page.Sites) > in.Limit {
		page.Sites, page.Next = page.Sites[:in.Limit], page.Sites[in.Limit-1].ClientID
	}
	return &struct{ Body apitypes.SiteList }{page}, nil
}

type retireInput struct {
	ClientID string `path:"client_id" doc:"Encode slashes as %2F."`
}

func (r *routes) retire(ctx context.Context, in *retireInput) (*struct{}, error) {
	r.host.Audit(ctx, slog.String("client_id", in.ClientID))
	tenant := r.host.Tenant(ctx)
	isNamed := func(s *site) bool {
		name, ok := s.nameFor(tenant)
		return ok && name == in.ClientID
	}
	switch removed, err := r.list.remove(ctx, func(s *site) bool { return isNamed(s) && !s.Connected }); {
	case err != nil:
		return nil, r.host.Problem(err)
	case removed > 0:
		return nil, nil
	case len(r.list.selected(isNamed)) > 0:
		return nil, huma.Error409Conflict("the site is connected, and would be listed again; remove its bridge or disable its user first")
	}
	return nil, huma.Error404NotFound("no site has this client ID; see linnet sites")
}
