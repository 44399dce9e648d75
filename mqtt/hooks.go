package mqtt

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/packets"
)

// ErrRejectPacket, returned by OnPacketRead or OnPublish, drops the packet.
var ErrRejectPacket = errors.New("packet rejected")

// ErrIgnorePacket, returned by OnPublish, acknowledges the packet as usual and
// delivers it to nobody.
var ErrIgnorePacket = errors.New("packet ignored")

// AddHook adds a hook, as [Options.Hooks] does, even while the server is running. A hook is a
// [HookFuncs], or any value with methods of this package's On... and Stored... interfaces. An
// On... or Stored... method that matches no event, or has the wrong signature, is an error: a
// typo must not disable an access check. A word such as Online is not taken for an event.
//
// These methods are called if the hook has them: AddHook calls Init(config any) error
// and then Attach(*Server), which may return an error; Shutdown calls Stop() error, in
// reverse order of adding. config is nil for hooks created by a constructor. A hook
// whose Init fails is not added and not stopped.
//
// A hook with OnACLCheck or OnDeliveryCheck also applies to existing subscriptions, since AddHook calls
// [Server.RecheckAccess] for it.
//
// Serve logs a warning about each hook that was refused, and about such a method with another signature.
func (s *Server) AddHook(hook, config any) error {
	if s.isClosed() {
		return ErrServerClosed
	}
	err := s.addHook(hook, config)
	s.reviewAdded(hook, err)
	return err
}

// ValidateHooks returns the error that AddHook would return for the methods of the hooks. It does not call them.
func ValidateHooks(hooks ...any) error {
	_, err := newHookSet(hooks)
	return err
}

func (s *Server) addHook(hook, config any) error {
	name := hookName(hook)
	var alone hookSet
	if err := addEvents(&alone, hook, name); err != nil {
		return err
	}
	if h, ok := hook.(Initializer); ok {
		if err := h.Init(config); err != nil {
			return fmt.Errorf("init hook %s: %w", name, err)
		}
	} else if config != nil {
		return fmt.Errorf("add hook %s: the hook has no Init method, so it accepts no configuration", name)
	}
	if err := s.attachHook(hook); err != nil {
		s.stopHook(hook)
		return fmt.Errorf("add hook %s: %w", name, err)
	}
	if err := s.registerHook(hook); err != nil {
		s.stopHook(hook)
		return err
	}
	if alone.deliveryCheckers != nil || hasACLCheck(hook) {
		s.RecheckAccess()
	}
	return nil
}

// attachHook calls the hook's Attach method, if it has one.
func (s *Server) attachHook(hook any) error {
	s.attachBirthRecorder(hook)
	s.attachCommandRunner(hook)
	s.attachTopicReserver(hook)
	s.attachGroup(hook)
	switch h := hook.(type) {
	case Attacher:
		h.Attach(s)
	case FallibleAttacher:
		return h.Attach(s)
	}
	return nil
}

// registerHook installs a new hook set that includes hook.
func (s *Server) registerHook(hook any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == stateClosed {
		return ErrServerClosed
	}
	next := *s.hooks.Load()
	if err := next.add(hook); err != nil {
		return err
	}
	s.installHooks(&next)
	return nil
}

// installHooks atomically replaces the hook set. s.mu is held.
func (s *Server) installHooks(next *hookSet) {
	next.generation = s.hooks.Load().generation + 1
	next.selective = next.onlyFor != nil || s.collectors.any()
	next.subsets = new(sync.Map)
	s.hooks.Store(next)
}

func (s *Server) stopHook(hook any) {
	if h, ok := hook.(Stopper); ok {
		if err := h.Stop(); err != nil {
			s.log.Warn("cannot stop hook", "hook", hookName(hook), "err", err)
		}
	}
}

func hookName(hook any) string {
	if h, ok := hook.(Identifier); ok {
		return h.ID()
	}
	return fmt.Sprintf("%T", hook)
}

// newHookSet builds a set from hooks, in order.
func newHookSet(hooks []any) (*hookSet, error) {
	set := new(hookSet)
	for _, hook := range hooks {
		if err := set.add(hook); err != nil {
			return nil, err
		}
	}
	return set, nil
}

// add appends a hook to the set.
func (set *hookSet) add(hook any) error {
	set.hooks = append(set.hooks, hook)
	if marker, ok := hook.(CustomHooks); ok {
		set.custom.adding = bool(marker)
		return nil
	}
	if meters, ok := hook.(*slowness.Group); ok {
		set.custom.meters = meters
		return nil
	}
	if p, ok := hook.(Pacer); ok {
		set.pacers = append(set.pacers, p)
	}
	if needsEachDelivery(hook) {
		set.checkEachDelivery()
		set.asksAllOnDelivery = set.asksAllOnDelivery || !set.custom.adding
	}
	if set.custom.adding {
		return set.addCustom(hook)
	}
	if checker, ok := hook.(FilterChecker); ok {
		set.filterChecker, set.filterCheckerAt = checker, len(set.aclCheckers)
	}
	if replacer, ok := hook.(ClientIDReplacer); ok {
		set.clientIDReplacer = replacer
	}
	if resolver, ok := hook.(TenantResolver); ok {
		set.tenantResolver = resolver
	}
	if m, ok := hook.(Mounter); ok {
		set.mounter = m
	}
	if err := addEvents(set, hook, hookName(hook)); err != nil {
		return err
	}
	set.addDeliveryACL(hook)
	return nil
}

// addEvents adds the hook's methods to the set. It fails if a method matches no event.
func addEvents(set *hookSet, hook any, name string) error {
	if hook == nil {
		return errors.New("add hook: the hook is nil")
	}
	if f, ok := hook.(HookFuncs); ok {
		hook = &f
	}
	if f, ok := hook.(*HookFuncs); ok {
		if f == nil {
			return errors.New("add hook: the hook is a nil *HookFuncs")
		}
		f.addTo(set)
		return nil
	}
	found := false
	switch hook.(type) {
	case TenantResolver, Mounter, Pacer, CustomHooks, *slowness.Group:
		found = true
	}
	for m := range reflect.TypeOf(hook).Methods() {
		if !isEvent(m.Name) {
			continue
		}
		if err := addMethod(set, hook, name, m.Name); err != nil {
			return err
		}
		found = true
	}
	if _, lists := hook.(BoolACLChecker); lists {
		set.hasAllowList = true
	}
	if found {
		return nil
	}
	if method := pointerMethod(hook); method != "" {
		return fmt.Errorf("add hook %s: pass a pointer, because %s is a method of *%T", name, method, hook)
	}
	return fmt.Errorf("add hook %s: the hook implements none of the On... and Stored... methods of package mqtt", name)
}

// isEvent reports whether a method name looks like that of an event. Online does not, but Onpublish does.
func isEvent(method string) bool {
	for _, prefix := range []string{"On", "Stored"} {
		if rest, ok := strings.CutPrefix(method, prefix); ok && rest != "" && !unicode.IsLower(rune(rest[0])) {
			return true
		}
	}
	return slices.ContainsFunc(events, func(e event) bool { return strings.EqualFold(e.name, method) })
}

// pointerMethod returns the name of an event method that only a pointer to the hook has, or "" if there is
// none.
func pointerMethod(hook any) string {
	t := reflect.TypeOf(hook)
	for m := range reflect.PointerTo(t).Methods() {
		if _, has := t.MethodByName(m.Name); !has && isEvent(m.Name) {
			return m.Name
		}
	}
	return ""
}

func addMethod(set *hookSet, hook any, name, method string) error {
	var want []string
	for _, e := range events {
		if e.name != method {
			continue
		}
		if e.add(set, hook) {
			return nil
		}
		want = append(want, e.want)
	}
	if want != nil {
		return fmt.Errorf("add hook %s: %s has the wrong signature; expected %s", name, method, strings.Join(want, " or "))
	}
	for _, e := range events {
		if strings.EqualFold(e.name, method) {
			return fmt.Errorf("add hook %s: unknown event %s; the correct spelling is %s %s", name, method, e.name, e.want)
		}
	}
	return fmt.Errorf("add hook %s: unknown event %s; valid events: %s", name, method, eventNames())
}

func eventNames() string {
	var names []string
	for i, e := range events {
		if i == 0 || names[len(names)-1] != e.name {
			names = append(names, e.name)
		}
	}
	return strings.Join(names, " ")
}

// signature returns the signature of the single method of interface I, without its name.
func signature[I any]() string { return reflect.TypeFor[I]().Method(0).Type.String() }

// authenticate calls every OnLogin, and then the authenticators in order. The first Allow or Deny wins, and
// an error denies. If no authenticator decides, the client is accepted only if there is an OnLogin.
func (set *hookSet) authenticate(c *Client, pk *packets.Connect) error {
	for _, accepts := range set.logins {
		if !accepts(c, pk.Username, pk.Password) {
			return packets.ErrBadUsernameOrPassword
		}
	}
	for _, hook := range set.authenticators {
		decision, err := hook(c, pk)
		switch {
		case err != nil:
			return err
		case decision == Allow:
			return nil
		case decision == Deny:
			return packets.ErrBadUsernameOrPassword
		}
	}
	if len(set.logins) > 0 {
		return nil
	}
	if len(set.authenticators) == 0 {
		return &packets.Error{Code: packets.ErrNotAuthorized, Detail: "no authentication hook is installed, so all clients are refused"}
	}
	return packets.ErrBadUsernameOrPassword
}

func (set *hookSet) readPacket(c *Client, pk packets.Packet) (packets.Packet, error) {
	for _, change := range set.onPacketRead {
		changed, err := change(c, pk)
		if err != nil {
			return pk, err
		}
		if changed != nil {
			pk = changed
		}
	}
	return pk, nil
}

// changeSubscribe lets hooks modify a SUBSCRIBE. A change to the number of filters is ignored, since each of
// the client's filters needs a Reason Code.
func (set *hookSet) changeSubscribe(c *Client, pk *packets.Subscribe) *packets.Subscribe {
	for _, change := range set.onSubscribe {
		given := *pk
		given.Subscriptions = slices.Clone(pk.Subscriptions)
		if changed := change(c, &given); changed != nil && len(changed.Subscriptions) == len(pk.Subscriptions) {
			changed.PacketID = pk.PacketID
			pk = changed
		}
	}
	return pk
}

// changeUnsubscribe lets hooks modify an UNSUBSCRIBE, with the same restriction as changeSubscribe.
func (set *hookSet) changeUnsubscribe(c *Client, pk *packets.Unsubscribe) *packets.Unsubscribe {
	for _, change := range set.onUnsubscribe {
		given := *pk
		given.Filters = slices.Clone(pk.Filters)
		if changed := change(c, &given); changed != nil && len(changed.Filters) == len(pk.Filters) {
			changed.PacketID = pk.PacketID
			pk = changed
		}
	}
	return pk
}

// ErrNoSuchHook is returned by RemoveHook and PublishFrom for a hook that was not added.
var ErrNoSuchHook = errors.New("mqtt: the hook has not been added")

// RemoveHook removes a hook and calls its Stop method. Calls in progress continue, and the hook may still be
// called shortly afterward. hook must be the value that was added, and must be comparable, such as a pointer.
// Removing an access control hook may let other hooks allow what it used to deny.
func (s *Server) RemoveHook(hook any) error { return s.RemoveHooks(hook) }

// RemoveHooks removes several hooks, at about the cost of removing one. If any of them was not added, none is
// removed.
func (s *Server) RemoveHooks(hooks ...any) error {
	if len(hooks) == 0 {
		return nil
	}
	if err := s.unregisterHooks(hooks); err != nil {
		return err
	}
	for _, hook := range hooks {
		s.stopHook(hook)
	}
	return nil
}

// unregisterHooks installs a new hook set without the given hooks.
func (s *Server) unregisterHooks(hooks []any) error {
	unwanted := make(map[any]int)
	for _, hook := range hooks {
		if !canCompare(hook) {
			return ErrNoSuchHook
		}
		unwanted[hook]++
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	left := slices.DeleteFunc(slices.Clone(s.hooks.Load().hooks), func(hook any) bool {
		if !canCompare(hook) || unwanted[hook] == 0 {
			return false
		}
		unwanted[hook]--
		return true
	})
	if len(left)+len(hooks) != len(s.hooks.Load().hooks) || s.state == stateClosed {
		return ErrNoSuchHook
	}
	next, err := newHookSet(left)
	if err != nil {
		return err
	}
	s.installHooks(next)
	return nil
}

// canCompare reports whether == works for a hook.
func canCompare(hook any) bool { return hook != nil && reflect.ValueOf(hook).Comparable() }
