package revisions

import "strconv"

// history is a single broker's record of a password or ACL file. The broker is a cluster of one node that commits at once.
type history struct {
	Name    string  `json:"name"`    // of the part
	Version uint64  `json:"version"` // of the last change
	Stamp   uint64  `json:"stamp"`   // the highest that the file has had
	Part    Part    `json:"part"`
	File    OwnFile `json:"file"`
}

func stampNumber(content []byte) uint64 {
	n, _ := strconv.ParseUint(StampOf(content), 10, 63) // anything else counts as the oldest
	return n
}

// read returns the history after the broker has read the file. The error is why its content cannot take effect.
func (h history) read(content []byte, override bool) (history, error) {
	next := h
	next.File = h.File.withContent(Of(content))
	next.File.Since = h.Version
	edits, isStamped := next.File.Edits(h.Part), StampOf(content) != ""
	// A later stamp is from another broker that shares the file, or the history is from a backup.
	isLater := stampNumber(content) > h.Stamp || isStamped && !h.Part.Managed
	switch {
	case override, isLater, h.Part.Digest == "":
		edits = next.File.Override(h.Version)
	case isStamped && edits.Base.Digest == "" && h.Part.Matches(edits.Revision):
		edits.Base = &edits.Revision
	case isStamped && edits.Base.Digest == "": // an earlier content of the file has no edits
		edits.Since = h.Part.Oldest
	}
	next.Stamp = max(h.Stamp, stampNumber(content))
	next.Version = max(h.Version, next.Stamp)
	part, v, err := h.Part.Decide(h.Name, edits, next.Version+1)
	if err != nil {
		return h, err
	}
	if v == New {
		next.Version++
	}
	if !part.Managed { // only the API's changes need the earlier revisions
		part.Replaced = nil
	}
	next.Part, next.File = part, next.File.settled(h.Name, part)
	return next, nil
}

// overwritten returns the history after the broker has written the users in effect to the file, with their stamp.
func (h history) overwritten() history {
	h.Part.Managed = true
	h.File = h.File.Overwritten(h.Name, h.Part, h.Version)
	h.Stamp = max(h.Stamp, stampNumber(h.File.Content))
	return h
}

// editedByAPI records that the content that was just read is the API's edit of an earlier state.
func (h history) editedByAPI(earlier history) history {
	h.Part, h.File = h.Part.asEditOfAPI(earlier.Part), h.File.writtenOver(earlier.File)
	return h
}

// deployed returns the deployed version of a file that has the given content on disk.
func (h history) deployed(content []byte) []byte {
	return h.File.withContent(Of(content)).Deployed().Content
}

// reset returns the history of a new broker with the deployed file, except that no stamp is used twice. After an error it returns h.
func (h history) reset(content []byte) (history, error) {
	inUse := h.Part.Digest != ""
	if err := h.Part.CheckReset(h.Name, h.File.withContent(Of(content)), inUse); err != nil {
		return h, err
	}
	next, _ := history{Name: h.Name, Version: h.Version, Stamp: h.Stamp}.read(h.deployed(content), true) // an override does not fail
	if next.File.Unstamped == nil && isPasswordFile(h.Name) {                                            // the next deployment needs a base
		next.File.Unstamped = new(Of(parseUsers(next.File.Content).text()))
	}
	return next, nil
}

// eachContent visits the contents, which are stored apart because they are often the same.
func (h *history) eachContent(visit func(digest string, content *[]byte)) {
	visit(h.Part.Digest, &h.Part.Content)
	visit(h.File.Digest, &h.File.Content)
	for _, r := range []**Revision{&h.File.Base, &h.File.Unstamped, &h.File.Supplied} {
		if *r != nil {
			*r = new(**r) // other histories share it
			visit((*r).Digest, &(*r).Content)
		}
	}
}
