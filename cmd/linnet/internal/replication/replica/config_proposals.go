package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest"
)

const (
	sourceInterval   = 500 * time.Millisecond
	proposalRetry    = 10 * time.Second // after a refusal, which a change to another file may fix
	proposalTimeout  = 20 * time.Second
	maxProposalBytes = 16 * maxEntryBytes // several settings may name one file
)

// Proposal asks the leader to commit a node's files. It is sent as JSON, and answered with a proposalResult.
type Proposal struct {
	Cause string                        `json:"cause"` // for the log
	Parts map[string]revisions.Proposed `json:"parts"`

	// Listeners are the node's own. They are committed along with its settings.
	Listeners map[string]*config.ListenerAccess `json:"listeners,omitempty"`

	// Defaults are the edits of the settings that their part does not show.
	Defaults defaultEdits `json:"defaults,omitzero"`
	// Reset means that Parts are all the deployed files, and replace the whole configuration.
	Reset bool `json:"reset,omitempty"`

	// Outdated has the names of the files that differ from the committed ones, but have no edits.
	Outdated []string `json:"-"`

	added []string // the parts that have no committed content yet, or that a reset leaves as they are
}

type proposalResult struct {
	Version     uint64   `json:"version"`
	Error       string   `json:"error,omitempty"`
	Unavailable bool     `json:"unavailable,omitempty"` // the error is about the cluster, not the proposal
	Waiting     []string `json:"waiting,omitempty"`     // the settings that the leader applies at its next restart
}

// unavailableError is a rest.ErrNotReplicated that another node has returned.
type unavailableError string

func (e unavailableError) Error() string { return string(e) }
func (unavailableError) Unwrap() error   { return rest.ErrNotReplicated }

func notReplicated(err error) error {
	return fmt.Errorf("%w: %w; when the cluster is healthy, check whether it has the change, and repeat it if not", rest.ErrNotReplicated, err)
}

func (p *Proposal) add(f config.SharedFile, content revisions.Proposed) {
	if p.Parts == nil {
		p.Parts = map[string]revisions.Proposed{}
	}
	for _, key := range f.Keys {
		p.Parts[key] = content
	}
}

// Files returns the settings whose files the proposal changes.
func (p *Proposal) Files() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Parts)), func(name string) bool { return name == revisions.Settings || slices.Contains(p.added, name) })
}

// addMissingLocked adds the files of settings that have no committed content yet, as far as there is room.
func (c *Configuration) addMissingLocked(p *Proposal, cfg *config.Config) {
	room := maxEntryBytes - c.entry.size()
	for _, f := range cfg.SharedFiles() {
		shared, committed := c.entry.partOf(f)
		f.Keys = slices.DeleteFunc(f.Keys, func(key string) bool { return c.entry.Parts[key].Digest != "" || p.Parts[key].Digest != "" })
		p.added = append(p.added, f.Keys...)
		if s := c.sources[f.Path]; committed {
			p.add(f, revisions.Proposed{Content: shared.Content, Digest: shared.Digest})
		} else if s.err == nil && len(s.Content) <= room {
			p.add(f, s.Override(0))
			room -= len(s.Content)
		}
	}
}

// addMergedLocked adds the files that the proposed settings share, but whose parts still differ, and those that they
// use again. It adds them as a whole, because a former content would otherwise apply.
func (c *Configuration) addMergedLocked(p *Proposal, cfg *config.Config) {
	if _, changed := p.Parts[revisions.Settings]; !changed {
		return
	}
	inUse := map[string]bool{}
	if settings, err := config.Parse(revisions.Settings, c.entry.Parts[revisions.Settings].Content); err == nil { // otherwise validation fails
		for _, f := range settings.FilesInUse() {
			for _, key := range f.Keys {
				inUse[key] = true
			}
		}
	}
	for _, f := range cfg.SharedFiles() {
		first, _ := c.entry.partOf(f)
		differs := func(key string) bool { return cmp.Or(c.entry.Parts[key].Digest, first.Digest) != first.Digest }
		usedAgain := first.Digest != "" && !slices.ContainsFunc(f.Keys, func(key string) bool { return inUse[key] })
		switch s := c.sources[f.Path]; {
		case !usedAgain && !slices.ContainsFunc(f.Keys, differs):
		case s == nil || s.err != nil: // another node may have the file
			p.Parts = nil
			return
		default:
			p.add(f, s.Override(c.entry.Version))
		}
	}
}

// Reread returns the valid proposal that a reload of this node makes: the edits of its files. With override, the files
// that a plain reload refuses replace the committed ones, or if there are none, those that it reports as outdated.
func (c *Configuration) Reread(loaded *config.Config, override bool) (Proposal, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := Proposal{Cause: "reload of " + loaded.Cluster.Address, Listeners: loaded.OwnListeners()}
	if err := cmp.Or(c.refreshLocked(), c.pairs.Check(loaded)); err != nil || c.entry.Version == 0 {
		return p, err
	}
	if err := c.entry.checkListenerIDs(loaded); err != nil {
		return p, err
	}
	files, err := c.rereadAllLocked(loaded)
	if err != nil {
		return p, err
	}
	for _, f := range slices.Concat(files[revisions.New], files[revisions.Invalid]) {
		p.add(f, c.sources[f.Path].Edits())
	}
	outdated, overridden := slices.Concat(files[revisions.Behind], files[revisions.Included]), []config.SharedFile(nil)
	if override {
		if overridden = files[revisions.Invalid]; overridden == nil {
			overridden, outdated = outdated, nil
		}
	}
	for _, f := range overridden {
		p.add(f, c.sources[f.Path].Override(c.entry.Version))
	}
	for _, f := range outdated {
		name := cmp.Or(f.Path, loaded.SourceFile(), "this node's configuration")
		p.Outdated = append(p.Outdated, name)
		c.log().Warn("a file has no new edits, and the cluster's version stays in effect", "file", name)
	}
	p.Defaults = c.sources[""].defaultEdits(c.entry)
	c.addMissingLocked(&p, loaded)
	c.addMergedLocked(&p, loaded)
	e, _, err := c.entry.with(p)
	if err == nil && !c.leadsLocked() { // otherwise Commit validates it
		_, err = c.validateLocked(loaded, e)
	}
	if err == nil { // Commit does not see the settings that stay in this node's file
		err = c.checkEntryLocked(c.current, c.entry, loaded, e)
	}
	return p, err
}

// rereadAllLocked reads the files of a configuration, and returns those that have a committed version.
func (c *Configuration) rereadAllLocked(loaded *config.Config) (map[revisions.Verdict][]config.SharedFile, error) {
	files, histories, found := filesOf(loaded), map[string]revisions.OwnFile{}, map[revisions.Verdict][]config.SharedFile{}
	for _, f := range files {
		histories[f.Path] = historyOf(f, c.sources)
	}
	for _, f := range files {
		s := cmp.Or(c.sources[f.Path], new(source))
		c.sources[f.Path], s.OwnFile = s, histories[f.Path]
		c.rereadLocked(f, loaded)
		switch old, committed := c.entry.partOf(f); {
		case s.err != nil && !slices.ContainsFunc(f.Keys, func(key string) bool { return !c.current.HasStored(key) }): // converted, and then deleted
		case s.err != nil:
			return nil, fmt.Errorf("%s: %w", f.Keys[0], s.err)
		case committed:
			c.updateOwnFileLocked(f)
			if _, v, _ := old.Decide(f.Keys[0], s.Edits(), 0); v == revisions.New || !s.matches {
				found[v] = append(found[v], f)
			}
		}
	}
	return found, nil
}

// addEdits adds a file if it has edits that the cluster lacks, even if they make the proposal fail.
func (p *Proposal) addEdits(f config.SharedFile, old revisions.Part, edits revisions.Proposed) (added bool) {
	_, v, _ := old.Decide(f.Keys[0], edits, 0)
	if added = v >= revisions.New; added {
		p.add(f, edits)
	}
	return added
}

// deployedLocked returns the edits of the files that were deployed to this node and a majority.
func (c *Configuration) deployedLocked() Proposal {
	p := Proposal{Cause: "deployment to a majority of the nodes", Listeners: c.current.OwnListeners()}
	for _, f := range filesOf(c.current) {
		s := c.sources[f.Path]
		old, committed := c.entry.partOf(f)
		matches := func(other cluster.StartedWith) bool {
			return other.Digest == s.Digest && old.IsNew(other.Digest, other.Since)
		}
		if !s.isDeployed(old) || !committed && c.entry.size()+len(s.Content) > maxEntryBytes {
			continue
		}
		if !old.Managed && c.node.MajorityStartedWith(f.Keys[0], matches) {
			p.addEdits(f, old, s.Deployment(old))
		}
	}
	c.addMergedLocked(&p, c.current)
	c.addDeployedDefaultsLocked(&p)
	return p
}

// poll checks this node's files, and returns the proposals that need no reload.
func (c *Configuration) poll() (all []Proposal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refreshLocked() != nil { // CheckEligible reports it
		return nil
	}
	if c.unsaved && c.leadsLocked() {
		_ = c.commitLocked(c.entry, "retry") // Begin has logged the error
	}
	c.scanLocked()
	if c.reportLocked(); c.entry.Version == 0 || time.Now().Before(c.retryAt) {
		return nil
	}
	for _, f := range c.current.SharedFiles() {
		s := c.sources[f.Path]
		if old, committed := c.entry.partOf(f); committed && c.leadsLocked() && s.arrived == whileLeading && s.err == nil {
			p := Proposal{Cause: "edit of " + f.Path}
			if p.addEdits(f, old, s.Edits()) {
				all = append(all, p)
			}
		}
	}
	return append(all, c.deployedLocked())
}

// watch makes those proposals until ctx ends.
func (c *Configuration) watch(ctx context.Context) {
	for retry.Wait(ctx.Done(), sourceInterval) {
		c.proposeChanges(ctx)
	}
}

func (c *Configuration) proposeChanges(ctx context.Context) {
	for _, p := range c.poll() {
		if _, err := c.Propose(ctx, p); err != nil && !errors.Is(err, rest.ErrNotReplicated) {
			c.recordRefusal(p, err)
		}
	}
}

// StopLeading commits the edits that were made just before the leader stops, and then refuses proposals.
func (c *Configuration) StopLeading() {
	c.poll() // a file is read once two checks have found it unchanged
	c.proposeChanges(context.Background())
	c.OnProposal(nil)
}

func (c *Configuration) recordRefusal(p Proposal, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retryAt = time.Now().Add(proposalRetry); err.Error() != c.refusal {
		c.refusal = err.Error()
		c.log().Error("cannot commit a changed file, keeping the previous version", "reason", p.Cause, "err", err)
	}
}

// Propose returns once the leader has committed and applied a proposal, apart from the settings that wait for its restart.
func (c *Configuration) Propose(ctx context.Context, p Proposal) (waiting []string, err error) {
	if len(p.Parts) == 0 && p.Defaults.IsZero() {
		return nil, nil
	}
	if waiting, err := c.applyAsLeader(p); !errors.Is(err, errNotServing) {
		return waiting, err
	}
	ctx, cancel := context.WithTimeout(ctx, proposalTimeout)
	defer cancel()
	result, err := c.send(ctx, p)
	switch {
	case err != nil:
		return nil, notReplicated(err)
	case result.Unavailable:
		return nil, unavailableError(result.Error)
	case result.Error != "":
		return nil, errors.New("the leader has refused the configuration: " + result.Error)
	}
	for !c.has(result.Version) {
		if !retry.Wait(ctx.Done(), 10*time.Millisecond) {
			break // this node applies it once it has caught up
		}
	}
	return result.Waiting, nil
}

// RefreshLeader makes the leader read the files that are not committed, after a follower's reload has had nothing to propose. Such a
// reload must work without a leader, so a failure is only logged.
func (c *Configuration) RefreshLeader(ctx context.Context) (waiting []string) {
	if leader, _ := c.node.Leader(); leader == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proposalTimeout)
	defer cancel()
	result, err := c.send(ctx, Proposal{})
	if err != nil || result.Error != "" {
		c.log().Warn("the leader has not read its files again; run linnet reload there", "err", cmp.Or(err, errors.New(result.Error)))
	}
	return result.Waiting
}

func (c *Configuration) has(version uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refreshLocked() == nil && c.entry.Version >= version
}

func (c *Configuration) send(ctx context.Context, p Proposal) (result proposalResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	leader, _ := c.node.Leader()
	wg.Go(func() { // a frozen leader must not keep this node from taking over
		defer cancel()
		(&relay{leader: c.node.Leader, ctx: ctx}).awaitLeaderChange(leader, nil)
	})
	conn, err := c.node.DialProposal(ctx)
	if err != nil {
		return result, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err = json.NewEncoder(conn).Encode(p); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxCallbackBytes)).Decode(&result)
	}
	return result, err
}

// serveProposals answers other nodes until the node is closed.
func (c *Configuration) serveProposals() {
	var wg sync.WaitGroup
	defer wg.Wait()
	serveEach(c.node.Proposals(), &wg, c.answer)
}

func (c *Configuration) answer(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(proposalTimeout)) // on error the read fails
	var p Proposal
	err := json.NewDecoder(io.LimitReader(conn, maxProposalBytes)).Decode(&p)
	var waiting []string
	if err == nil {
		waiting, err = c.applyAsLeader(p)
	}
	result := proposalResult{Version: c.version.Load(), Waiting: waiting, Unavailable: errors.Is(err, rest.ErrNotReplicated)}
	if err != nil {
		result.Error = err.Error()
	}
	_ = json.NewEncoder(conn).Encode(result) //nolint:errchkjson // the node may have gone
}

var errNotServing = errors.New("the leader is starting or stopping")

func (c *Configuration) applyAsLeader(p Proposal) (waiting []string, err error) {
	c.applying.Lock()
	defer c.applying.Unlock()
	if c.apply == nil {
		return nil, notReplicated(errNotServing)
	}
	return c.apply(p)
}

// OnProposal sets the function with which the leader commits and applies proposals, or removes it if that is nil. It
// waits for a call in progress.
func (c *Configuration) OnProposal(apply func(Proposal) (waiting []string, err error)) {
	c.applying.Lock()
	defer c.applying.Unlock()
	c.apply = apply
}
