// Package apitypes has the responses of the management API that package rest writes and the commands read, and that are
// not public Go API. A type's name is also the name of its schema in the OpenAPI document; see rest's schemaName.
package apitypes
