// Package docs has the pages of the manual for the program, which shows them by
// dashboard/internal/manual. It is no part of what the module promises.
package docs

import "embed"

// Files are the pages in Markdown, and their pictures. Those for people who change
// Linnet are not among them.
//
//go:embed *.md benchmarks/README.md benchmarks/*.svg dashboard/*.png
var Files embed.FS
