package certs

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Broker is the running broker, which may have a CA of its own, and may trust the one in a directory.
type Broker interface {
	// Exists reports whether there may be a broker to ask.
	Exists() bool
	// HasCA fails if a broker responds, but does not say.
	HasCA(ctx context.Context) (bool, error)
	// Revoke and List print their results.
	Revoke(ctx context.Context, name, serial string, yes bool) (found bool, err error)
	List(ctx context.Context, expiring, asJSON bool) error
	// Accepting returns the listeners that complete a handshake with a client certificate.
	Accepting(ctx context.Context, cert *x509.Certificate) ([]apitypes.AcceptingListener, error)
}

// A cluster commits a changed revocation list before it applies.
const (
	crlTimeout      = 8 * time.Second
	crlPollInterval = 250 * time.Millisecond
)

// checkRevoked fails if the broker still accepts one of the certificates that the list in a file revokes.
func checkRevoked(ctx context.Context, std cli.Streams, b Broker, revoked []*x509.Certificate, file string) error {
	if !b.Exists() {
		cli.Eprintf(std.Err, "linnet: found no running broker, so it is not verified that one applies the list; to check that, repeat this with --data or --api\n")
		return nil
	}
	deadline := time.Now().Add(crlTimeout)
	for len(revoked) > 0 {
		listeners, err := b.Accepting(ctx, revoked[0])
		if err != nil {
			cli.Eprintf(std.Err, "linnet: warning: cannot verify that the broker applies the revocation: %v\n", err)
			return nil
		}
		mayApplySoon := !slices.ContainsFunc(listeners, func(l apitypes.AcceptingListener) bool { return l.CRLFile == "" })
		if len(listeners) == 0 {
			revoked = revoked[1:]
		} else if !mayApplySoon || time.Now().After(deadline) || !retry.Wait(ctx.Done(), crlPollInterval) {
			return stillAccepted(std, listeners, file)
		}
	}
	return nil
}

// stillAccepted only warns if all listeners read other files, because the next step of a script is then to copy the list there.
func stillAccepted(std cli.Streams, listeners []apitypes.AcceptingListener, file string) error {
	errs := []error{errors.New("certs: the revocation is recorded, but the broker still accepts the certificate")}
	for _, l := range listeners {
		if l.CRLFile == "" {
			errs = append(errs, fmt.Errorf("  listener %s has no revocation list; set its tls.crl_file to %s, and run linnet reload", l.ID, file))
		} else {
			errs = append(errs, fmt.Errorf("  listener %s uses %s; copy %s there (in a cluster, on all nodes), or pass that file with --crl", l.ID, l.CRLFile, file))
		}
	}
	if slices.ContainsFunc(listeners, func(l apitypes.AcceptingListener) bool { return l.CRLFile == "" || isSameFile(l.CRLFile, file) }) {
		return errors.Join(errs...)
	}
	cli.Eprintf(std.Err, "linnet: warning: %v\n", errors.Join(errs...))
	return nil
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
