package probe

import (
	"errors"
	"testing"
)

// TestOneMissedResponseIsTolerated: one answer may be missing, such as that of an API server that restarts, and not the next one as well.
func TestOneMissedResponseIsTolerated(t *testing.T) {
	no := errors.New("no")
	for name, tc := range map[string]struct {
		answers []error
		silent  bool
	}{
		"Always":     {answers: []error{nil, nil}},
		"NowAndThen": {answers: []error{no, nil, no, nil}},
		"Twice":      {answers: []error{nil, no, no, nil}, silent: true},
	} {
		t.Run(name, func(t *testing.T) {
			a := &Answers{}
			for _, err := range tc.answers {
				a.Note(err)
			}
			if (a.Err() != nil) != tc.silent || a.Asked != len(tc.answers) {
				t.Errorf("%d asked: %v, want an error: %t", a.Asked, a.Err(), tc.silent)
			}
		})
	}
}
