package survey

import (
	"context"
	"errors"
	"sync"
)

// Each running rollout check holds one decoded page in memory.
const (
	maxChecks             = 8
	maxChecksPerNamespace = 2
)

// runningChecks counts the rollout checks of this process.
var runningChecks checkSlots

// checkSlots limits concurrent rollout checks, so that one namespace can neither exhaust the memory nor delay the others.
type checkSlots struct {
	mu          sync.Mutex
	total       int
	byNamespace map[string]int
	// finished is closed when a check ends.
	finished chan struct{}
}

// start waits until the namespace may start a check. The caller must then call finish.
func (s *checkSlots) start(ctx context.Context, namespace string) error {
	for {
		finished := s.tryStart(namespace)
		if finished == nil {
			return nil
		}
		select {
		case <-finished:
		case <-ctx.Done():
			return errors.New("other rollout checks use the capacity of the namespace or of the provider")
		}
	}
}

// tryStart returns nil if it has counted the check, and otherwise the channel to wait for.
func (s *checkSlots) tryStart(namespace string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNamespace == nil {
		s.byNamespace, s.finished = map[string]int{}, make(chan struct{})
	}
	if s.total >= maxChecks || s.byNamespace[namespace] >= maxChecksPerNamespace {
		return s.finished
	}
	s.total++
	s.byNamespace[namespace]++
	return nil
}

func (s *checkSlots) finish(namespace string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byNamespace[namespace]--; s.byNamespace[namespace] == 0 {
		delete(s.byNamespace, namespace)
	}
	close(s.finished)
	s.finished = make(chan struct{})
}
