// Package manual renders the pages of docs/ as a website: HTML with navigation and client-side search. The
// dashboard serves it, and gen writes it to a directory. It knows nothing about the broker or HTTP.
//
// docs/README.md lists the pages, and so defines their order, groups and short names.
package manual
