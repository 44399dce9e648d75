package userapi

import "github.com/danielgtaylor/huma/v2"

// ErrNoUsers is the response of the routes under /users while they have nothing to work on.
var ErrNoUsers error = huma.Error501NotImplemented("this server has no password file; set access.password_file or access.user_database")

const notEnabled = "unknown path, because access.user_database is not enabled"
