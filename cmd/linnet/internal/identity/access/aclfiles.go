package access

import (
	"context"
	"errors"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
)

// aclFiles are the ACL files of listeners, and the general one for the others.
type aclFiles struct {
	byListener[*auth.ACLFile]
}

// openACLFiles reads the ACL files of a configuration; nil if it has none. It reuses those of previous, which may be nil.
func openACLFiles(cfg *config.Config, previous *aclFiles) (*aclFiles, error) {
	f := new(aclFiles)
	err := f.init(cfg, "acl_file", cfg.Access.ACLFile, func(l *config.Listener) string { return l.ACLFile },
		func(path string) (*auth.ACLFile, error) {
			if previous != nil && previous.byPath[path] != nil {
				return previous.byPath[path], nil
			}
			return auth.OpenACLFile(path)
		})
	if len(f.all) == 0 {
		return nil, nil
	}
	return f, err
}

// Name returns the name of the source.
func (f *aclFiles) Name() string { return "ACL files" }

// Authorize asks the file of the client's listener.
func (f *aclFiles) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	if one := f.of(r.Listener); one != nil {
		return one.Authorize(ctx, r)
	}
	return auth.Verdict{NoRules: f.without}, nil
}

// Explain shows the lines of that file.
func (f *aclFiles) Explain(r *auth.Request) []auth.Step {
	if one := f.of(r.Listener); one != nil {
		return one.Explain(r)
	}
	return []auth.Step{{Rule: f.Name(), Why: "none is configured for this listener"}}
}

var _ auth.Warner = (*aclFiles)(nil)

// Warnings are those of all files.
func (f *aclFiles) Warnings() (all []string) {
	for _, one := range f.all {
		all = append(all, one.Warnings()...)
	}
	return all
}

// Prepare reads all files again.
func (f *aclFiles) Prepare() (apply func(), err error) {
	var applies []func()
	var errs []error
	for _, one := range f.all {
		apply, err := one.Prepare()
		errs = append(errs, err)
		if apply != nil {
			applies = append(applies, apply)
		}
	}
	if err := errors.Join(errs...); err != nil || len(applies) == 0 {
		return nil, err
	}
	return func() {
		for _, apply := range applies {
			apply()
		}
	}, nil
}

// Changed reports whether a file has changed and is not being written.
func (f *aclFiles) Changed() (yes bool) {
	for _, one := range f.all {
		yes = one.Changed() || yes // check every file
	}
	return yes
}

var (
	_ auth.Authorizer = (*aclFiles)(nil)
	_ auth.Explainer  = (*aclFiles)(nil)
	_ auth.Reloader   = (*aclFiles)(nil)
)
