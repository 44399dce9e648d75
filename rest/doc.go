// Package rest is the management API over HTTP: an http.Handler for one mqtt.Server. It serves three families
// of routes.
//
//   - /api/v1/..., described by an OpenAPI 3.1 document at /api/v1/openapi.json that is generated from the
//     types that the handlers use (huma);
//   - the routes of gmqtt (/clients, /session/{id}, /publish, ...) with its form fields, JSON keys and error messages;
//   - the routes of comqtt under /api/v1/mqtt where they mean the same.
//
// Every request needs a login, except /healthz and /readyz; every change is written to the audit log. The
// package knows no files except its key file, no listeners and no configuration format: what only the program
// can do comes in as functions in Options. It uses only the public entry points of package mqtt. Package
// rest/adapt provides those fields of Options for the hooks of this module.
//
// Handler authenticates and routes requests (handler.go). Each group of related operations is a type
// such as clientAPI, which holds its dependencies; v1.go lists them all. Supporting packages are under
// rest/internal:
//
//   - compat serves the routes of gmqtt and comqtt.
//   - recorder records and persists statistics, connections, changes and failed logins.
//   - scan limits the CPU time of listings that visit every session.
//   - traffic samples the busiest topics and clients.
//
// The interfaces in Options never gain methods. A new capability is a new field, or an optional interface
// that it looks for in the value of an existing field.
package rest
