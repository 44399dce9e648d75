package accessext

// GroupOwner is a hook that owns the hooks directly after it, and replaces them while the server runs.
type GroupOwner interface {
	// AttachGroup receives a function that atomically replaces the group, once the owner has been added. That function
	// calls neither Init, Attach nor Stop. The owner must be comparable.
	AttachGroup(replace func(hooks []any) error)
}

// Holder is embedded in a public type, to give the binary a T without adding to the public API.
type Holder[T any] struct{ held T }

// Hold returns a Holder of a value.
func Hold[T any](value T) Holder[T] { return Holder[T]{value} }

func (h *Holder[T]) heldValue() T { return h.held }

// Holding is a type that embeds a Holder.
type Holding[T any] interface{ heldValue() T }

// Of returns the value of an embedded Holder.
func Of[T any](h Holding[T]) T { return h.heldValue() }

// AuthReloader replaces an auth.Hook.
type AuthReloader[Options, Hook, Server any] interface {
	// Successor returns a hook that shares what this one has recorded about clients. The caller attaches, observes
	// and stops its sources, since they may belong to both hooks.
	Successor(o Options) (Hook, error)
	// Activate makes a successor the hook that watches the files and rechecks the server's clients.
	Activate(s Server)
	// Retire leaves the remaining delivery checks, which belong to offline sessions, to the active hook.
	Retire()
	// DropDecisions is Changed for a caller that rechecks the clients itself.
	DropDecisions()
}

// GuardReloader replaces a guard.Guard.
type GuardReloader[Options, Guard any] interface {
	// Successor returns a guard with o's Source, Account and Verified. It shares everything else, including the
	// cached passwords, so an account and a generation must mean the same to both sources.
	Successor(o Options) Guard
}

// LimitsReloader reconfigures a limits.Hook that was attached without limits.
type LimitsReloader[Options any] interface {
	// Prepare returns the additional hooks that enforce o, which the caller adds before the access control hooks.
	// apply puts the other limits into effect. The bans and the logger cannot change.
	Prepare(o Options) (hooks []any, apply func(), err error)
}

// PresenceReloader reconfigures a notices.Hook.
type PresenceReloader[Options any] interface {
	// SetOptions replaces the options, which must be valid.
	SetOptions(o Options)
	// Track is called after the hook was added to a running server, or removed from it.
	Track(added bool)
}

// KeySetter changes the key of a verified.Passwords.
type KeySetter interface {
	// SetKey replaces the key, which must be valid. With an empty key nothing is cached.
	SetKey(key []byte)
}
