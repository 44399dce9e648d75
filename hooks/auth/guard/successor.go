package guard

// Successor returns a guard with o's Source, Account and Verified. It shares everything else, including the
// cached passwords, so an account and a generation must mean the same to both sources.
func (g *Guard) Successor(o Options) *Guard {
	next := *g
	next.o.Source, next.o.Verified = o.Source, o.Verified
	if o.Account != nil {
		next.o.Account = o.Account
	}
	return &next
}
