package config

import "testing"

// BenchmarkReload measures what a reload does with a small file.
func BenchmarkReload(b *testing.B) {
	const file = `
bridges: [{name: out, filters: [a/#], http: {url: "http://127.0.0.1:9"}}]
rules: [{name: copy, filters: [a/#], to: [{publish: b}]}]
`
	old := Default()
	b.ReportAllocs()
	for b.Loop() {
		c, err := Parse("linnet.yaml", []byte(file))
		if err == nil {
			err = c.Validate()
		}
		if err != nil {
			b.Fatal(err)
		}
		Changes(old, c)
		for _, l := range Lists {
			l.Names(c)
		}
	}
}
