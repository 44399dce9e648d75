package filewatch

// Filter decides which content is in effect once a file has been read. validate reports whether a content can be parsed.
// The nil Filter accepts every content. Set it before the file is shared between goroutines.
type Filter func(content []byte, validate func([]byte) error) ([]byte, error)

// Apply calls the filter, if there is one.
func (f Filter) Apply(content []byte, validate func([]byte) error) ([]byte, error) {
	if f == nil {
		return content, nil
	}
	return f(content, validate)
}
