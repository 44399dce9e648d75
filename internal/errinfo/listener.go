package errinfo

// ListenerError is an error that names its listener, so that callers need not.
type ListenerError struct {
	ID  string
	Err error
}

// Error returns the listener's ID and the cause.
func (e *ListenerError) Error() string { return "listener " + e.ID + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *ListenerError) Unwrap() error { return e.Err }
