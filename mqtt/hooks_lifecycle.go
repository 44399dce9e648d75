package mqtt

// Identifier is a hook with a name for logs and errors.
type Identifier interface{ ID() string }

// Initializer is a hook that receives the configuration passed to AddHook.
type Initializer interface{ Init(config any) error }

// Attacher is a hook or an authentication backend that receives the server when it is added.
type Attacher interface{ Attach(s *Server) }

// FallibleAttacher is a hook that receives the server when it is added, and can fail then.
type FallibleAttacher interface{ Attach(s *Server) error }

// Stopper is a hook or an authentication backend that is stopped with the server.
type Stopper interface{ Stop() error }
