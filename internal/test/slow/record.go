package slow

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

const (
	recordFile   = "hack/slow-checks.txt"
	recordHeader = "# The commit at which each slow check last passed, and its duration. make slow writes this file.\n"
)

// A success is one line of the record.
type success struct{ commit, duration string }

// readRecord returns the last success of each part.
func readRecord() (map[string]success, error) {
	text, err := os.ReadFile(recordFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the record: %w", err)
	}
	record := map[string]success{}
	for line := range strings.Lines(string(text)) {
		switch fields := strings.Fields(line); {
		case len(fields) == 0 || strings.HasPrefix(line, "#"):
		case len(fields) == 3:
			record[fields[0]] = success{commit: fields[1], duration: fields[2]}
		default:
			return nil, fmt.Errorf("cannot read %s: the line %q must have a part, a commit and a duration", recordFile, strings.TrimSpace(line))
		}
	}
	return record, nil
}

// updateRecord replaces the line of a part. If result is nil, it deletes the line.
func updateRecord(all []Part, name string, result *success) error {
	record, err := readRecord()
	if err != nil {
		return err
	}
	if delete(record, name); result != nil {
		record[name] = *result
	}
	text := []byte(recordHeader)
	for _, p := range all {
		if last, ok := record[p.Name]; ok {
			text = fmt.Appendf(text, "%-26s %s %s\n", p.Name, last.commit, last.duration)
		}
	}
	return os.WriteFile(recordFile, text, 0o644)
}
