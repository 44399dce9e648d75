package payload

import (
	"container/list"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// tenantMark begins the names of tenants' devices. No topic has it, so a tenant cannot be mistaken for a group.
const tenantMark = "+"

// EnableTenants also recognizes Sparkplug topics below any first level, and keeps the devices of each level apart.
func (s *Births) EnableTenants() { s.tenants.Store(true) }

// DeleteTenant deletes the births of a tenant's devices.
func (s *Births) DeleteTenant(name string) {
	prefix := tenantMark + name + "/"
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, t := range s.timelines {
		if !strings.HasPrefix(key.device, prefix) {
			continue
		}
		for len(t.births) > 0 {
			s.remove(t, len(t.births)-1)
		}
		s.removeTimeline(t)
	}
	s.flush(true)
}

// SizeOfTenant returns the estimated memory of a tenant's births.
func (s *Births) SizeOfTenant(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if tenant := s.tenantsByName[name]; tenant != nil {
		return tenant.size
	}
	return 0
}

// tenantBirths orders the births of one tenant for eviction. It exists while the tenant has a timeline.
type tenantBirths struct {
	name     string
	size     int
	lru      list.List // of *timeline, the least recently used first
	replaced list.List // of *timeline, one element for each superseded birth, oldest first
}

func (s *Births) tenantOf(device string) *tenantBirths {
	name := ""
	if rest, ok := strings.CutPrefix(device, tenantMark); ok {
		name = topics.FirstLevel(rest)
	}
	if s.tenantsByName == nil {
		s.tenantsByName = map[string]*tenantBirths{}
	}
	if s.tenantsByName[name] == nil {
		s.tenantsByName[name] = &tenantBirths{name: name}
	}
	return s.tenantsByName[name]
}

func (s *Births) largestTenant() (largest *tenantBirths) {
	for _, tenant := range s.tenantsByName {
		if largest == nil || tenant.size > largest.size {
			largest = tenant
		}
	}
	return largest
}

// removeTimeline removes a timeline that has no births left.
func (s *Births) removeTimeline(t *timeline) {
	delete(s.timelines, t.timelineKey)
	if t.tenant.lru.Remove(t.lruElement); t.tenant.lru.Len() == 0 {
		delete(s.tenantsByName, t.tenant.name)
	}
}
