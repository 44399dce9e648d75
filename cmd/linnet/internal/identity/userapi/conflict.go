package userapi

import "github.com/danielgtaylor/huma/v2"

// Conflict returns the error for a change of a user that the API answers with 409.
func Conflict(reason string) error { return huma.Error409Conflict(reason) }
