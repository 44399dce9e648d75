package passwd

// Hashes returns the encoded hashes of a file by username, as SetAll takes them.
func Hashes(path string) (map[string]string, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	records, err := parse(path, text)
	if err != nil {
		return nil, err
	}
	all := make(map[string]string, len(records))
	for i := range records {
		all[records[i].Username] = records[i].encoded
	}
	return all, nil
}
