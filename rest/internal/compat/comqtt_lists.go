package compat

import (
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/scan"
)

// comqttLists registers the comqtt routes that list filters, topics and retained messages. The first two are
// not paginated in comqtt, so their size is limited here.
func (h *handlers) comqttLists(at string) {
	h.Handle("GET "+at+"/subscriptions", scopeInspect, comqttScan(h, "subscriptions", h.comqttSubscriptions))
	h.Handle("GET "+at+"/topics", scopeInspect, comqttScan(h, "topics", h.comqttTopics))
	h.Handle("GET "+at+"/retained", scopeRead, h.comqttRetained)
}

const (
	// comqttMaximumItems limits the number of filters or levels in a response.
	comqttMaximumItems = 100_000
	// comqttMaximumBytes limits their total length.
	comqttMaximumBytes = 16 << 20
)

var errComqttTooMany = errors.New("too many results for one response; use the paginated endpoints under /api/v1")

// comqttScan returns a handler that runs list under the scan limiter, since it visits every subscription.
func comqttScan[T any](h *handlers, key string, list func() (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		all, err := scan.Run(r.Context(), h.Scans, "comqtt "+key, h.Server.SessionCount() >= scan.ManySessions, list)
		if err != nil {
			comqttError(w, listingStatus(err), err.Error())
			return
		}
		h.writeJSON(w, all)
	}
}

type comqttFilter struct {
	Filter string `json:"filter"`
	Count  int    `json:"count"`
}

// comqttSubscriptions counts the subscriptions of each filter.
func (h *handlers) comqttSubscriptions() ([]comqttFilter, error) {
	counts, bytes := map[string]int{}, 0
	for q := (mqtt.SubscriptionQuery{Limit: 1000}); ; {
		page, err := h.Server.Subscriptions(q)
		if err != nil {
			return nil, err
		}
		for i := range page.Subscriptions {
			filter := page.Subscriptions[i].Filter
			if counts[filter]++; counts[filter] == 1 {
				bytes += len(filter)
			}
		}
		if len(counts) > comqttMaximumItems || bytes > comqttMaximumBytes {
			return nil, errComqttTooMany
		}
		if q.After = page.Next; q.After == "" {
			break
		}
	}
	list := make([]comqttFilter, 0, len(counts))
	for _, filter := range slices.Sorted(maps.Keys(counts)) {
		list = append(list, comqttFilter{filter, counts[filter]})
	}
	return list, nil
}

// comqttLevel is a node in the tree of topics and filters. Its subscriber count includes all its descendants.
type comqttLevel struct {
	Name            string         `json:"name"`
	FullPath        string         `json:"full_path"`
	SubscriberCount int            `json:"subscriber_count"`
	HasRetained     bool           `json:"has_retained"`
	Children        []*comqttLevel `json:"children"`
}

func (h *handlers) comqttTopics() (*comqttLevel, error) {
	t := comqttTree{server: h.Server}
	root := &comqttLevel{}
	return root, t.fill(root, "")
}

// comqttTree builds the whole tree and enforces the size limits.
type comqttTree struct {
	server        *mqtt.Server
	levels, bytes int
}

// fill adds the levels under prefix to n.
func (t *comqttTree) fill(n *comqttLevel, prefix string) error {
	n.Children = []*comqttLevel{}
	for q := (mqtt.TopicQuery{Prefix: prefix, Limit: 1000}); ; {
		page, err := t.server.TopicLevels(q)
		if err != nil {
			return err
		}
		for i := range page.Levels {
			if err := t.add(n, &page.Levels[i]); err != nil {
				return err
			}
		}
		if q.After = page.Next; q.After == "" {
			return nil
		}
	}
}

func (t *comqttTree) add(n *comqttLevel, l *mqtt.TopicLevel) error {
	t.levels++
	if t.bytes += len(l.Path); t.levels > comqttMaximumItems || t.bytes > comqttMaximumBytes {
		return errComqttTooMany
	}
	child := &comqttLevel{Name: l.Name, FullPath: l.Path, SubscriberCount: l.Subscriptions, HasRetained: l.Retained, Children: []*comqttLevel{}}
	if l.More {
		if err := t.fill(child, l.Path+"/"); err != nil {
			return err
		}
	}
	n.SubscriberCount += child.SubscriberCount
	n.Children = append(n.Children, child)
	return nil
}

// comqttRetainedItem is a retained message. It lacks comqtt's creation time, which this server does not
// record.
type comqttRetainedItem struct {
	Topic    string `json:"topic"`
	Payload  string `json:"payload"`
	QoS      byte   `json:"qos"`
	ClientID string `json:"client_id"`
}

// comqttRetainedKey identifies a listing of retained messages, so that identical requests can share a result.
type comqttRetainedKey struct{ page, size int }

func (h *handlers) comqttRetained(w http.ResponseWriter, r *http.Request) {
	p := comqttPages(r)
	got, err := scan.Run(r.Context(), h.Scans, comqttRetainedKey{p.page, p.size}, h.Server.Stats().Retained >= scan.ManySessions,
		func() (comqttPage[comqttRetainedItem], error) {
			page := comqttPage[comqttRetainedItem]{Items: []comqttRetainedItem{}, Page: p.page, PageSize: p.size}
			err := h.Server.EachRetained("#", func(m mqtt.RetainedMessage) bool {
				if page.Total++; page.Total > p.offset() && len(page.Items) < p.size {
					page.Items = append(page.Items, comqttRetainedItem{m.Topic, string(m.Payload), m.QoS, m.Origin})
				}
				return true
			})
			return page, err
		})
	if err != nil {
		comqttError(w, listingStatus(err), err.Error())
		return
	}
	h.writeJSON(w, got)
}
