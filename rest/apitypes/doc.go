// Package apitypes has the bodies and headers of the management API that more than one package uses. A type's name is
// also the name of its schema in the OpenAPI document; see schemaName in package rest.
package apitypes
