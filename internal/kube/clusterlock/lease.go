package clusterlock

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// These annotations store the lock state for which a Lease has no fields.
const (
	annotationPrefix        = "clusterlock.ichor.maesh.dev/"
	annotationName          = annotationPrefix + "holder-name"
	annotationPart          = annotationPrefix + "part"
	annotationPurpose       = annotationPrefix + "purpose"
	annotationSession       = annotationPrefix + "session"
	annotationIrreversible  = annotationPrefix + "irreversible"
	annotationSharedHolders = annotationPrefix + "together"
	annotationWaiting       = annotationPrefix + "waiting"
)

// sharedIdentity is the holder identity of a shared lock. A provider version that supports only exclusive locks treats it as an unknown
// holder and waits.
const sharedIdentity = "together"

// errRace indicates that the Lease was modified between the read and the write.
var errRace = errors.New("it was modified concurrently")

// decode returns the lock state of a Lease. Unrecognized content can only make the lock last longer, never shorter.
func decode(lease *coordinationv1.Lease) State {
	a, identity := lease.GetAnnotations(), ptr.Deref(lease.Spec.HolderIdentity, "")
	s := State{Waiters: decodeSlots(lease, annotationWaiting)}
	if identity == "" {
		return s
	}
	if identity == sharedIdentity {
		if s.Holders = decodeSlots(lease, annotationSharedHolders); s.Holders != nil {
			return s
		}
	}
	kind, uid, ok := strings.Cut(identity, "/")
	if !ok {
		kind, uid = "unknown holder", identity
	}
	irreversible, marked := a[annotationIrreversible]
	one := Slot{Session: a[annotationSession], version: string(lease.GetUID()) + "/" + lease.GetResourceVersion(),
		Holder: Holder{Kind: kind, Name: cmp.Or(a[annotationName], identity), UID: types.UID(uid), Purpose: a[annotationPurpose]}}
	one.Holder.Part = types.UID(a[annotationPart])
	one.Irreversible = marked && irreversible != "false"
	if t := lease.Spec.AcquireTime; t != nil {
		one.Since = t.Time
	}
	s.Holders, s.Exclusive = []Slot{one}, true
	return s
}

// decodeSlots returns the slots in an annotation, or nil if any slot cannot be parsed.
func decodeSlots(lease *coordinationv1.Lease, annotation string) []Slot {
	var texts []json.RawMessage
	if json.Unmarshal([]byte(lease.GetAnnotations()[annotation]), &texts) != nil {
		return nil
	}
	var all []Slot
	for _, text := range texts {
		s := Slot{version: string(lease.GetUID()) + "/" + string(text)}
		if json.Unmarshal(text, &s) != nil {
			return nil
		}
		all = append(all, s)
	}
	return all
}

// encode writes the holders and the queue into a Lease.
func encode(lease *coordinationv1.Lease, s State, now time.Time) error {
	a := maps.Clone(lease.GetAnnotations())
	maps.DeleteFunc(a, func(k, _ string) bool { return strings.HasPrefix(k, annotationPrefix) })
	if a == nil {
		a = map[string]string{}
	}
	lease.SetAnnotations(a)
	if err := encodeSlots(a, annotationWaiting, s.Waiters); err != nil {
		return err
	}
	before := ptr.Deref(lease.Spec.HolderIdentity, "")
	lease.Spec.HolderIdentity, lease.Spec.AcquireTime = nil, nil
	lease.Spec.LeaseDurationSeconds = ptr.To(int32(leaseDuration / time.Second))
	lease.Spec.RenewTime = new(metav1.NewMicroTime(now))
	if len(s.Holders) == 0 {
		return nil
	}
	first, names, identity := s.Holders[0], []string{}, sharedIdentity
	for _, h := range s.Holders {
		names = append(names, h.Holder.Name)
		if h.Irreversible {
			a[annotationIrreversible] = "true"
		}
	}
	a[annotationName] = strings.Join(names, ", ")
	if s.Exclusive {
		identity = first.Holder.Kind + "/" + string(first.Holder.UID)
		a[annotationPurpose], a[annotationSession] = first.Holder.Purpose, first.Session
		if part := first.Holder.Part; part != "" {
			a[annotationPart] = string(part)
		}
	} else if err := encodeSlots(a, annotationSharedHolders, s.Holders); err != nil {
		return err
	}
	if before != "" && before != identity {
		lease.Spec.LeaseTransitions = new(ptr.Deref(lease.Spec.LeaseTransitions, 0) + 1)
	}
	lease.Spec.HolderIdentity, lease.Spec.AcquireTime = &identity, new(metav1.NewMicroTime(first.Since))
	return nil
}

func encodeSlots(annotations map[string]string, annotation string, all []Slot) error {
	if len(all) == 0 {
		return nil
	}
	text, err := json.Marshal(all)
	annotations[annotation] = string(text)
	return err
}

// read returns a Lease and its state, with expired slots marked. If the Lease does not exist, its resourceVersion is empty.
func (l *Locks) read(ctx context.Context, key types.NamespacedName) (*coordinationv1.Lease, State, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lease := &coordinationv1.Lease{}
	err := l.reader.Get(ctx, key, lease)
	if kerrors.IsNotFound(err) {
		lease = &coordinationv1.Lease{Namespace: key.Namespace, Name: key.Name}
	} else if err != nil {
		return nil, State{}, fmt.Errorf("cannot read Lease %q: %w", key.Name, err)
	}
	s := decode(lease)
	l.markExpired(key, s, max(leaseDuration, time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0))*time.Second))
	return lease, s, nil
}

// markExpired marks each slot that this process has observed unchanged for the lease duration, measured by its monotonic clock.
func (l *Locks) markExpired(key types.NamespacedName, s State, lasts time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Read the clock after the response, so that the time is never earlier than the write.
	now, seen := l.clock.Now(), map[string]time.Time{}
	for _, slots := range [][]Slot{s.Holders, s.Waiters} {
		for i := range slots {
			at, ok := l.seen[key][slots[i].version]
			if !ok {
				at = now
			}
			seen[slots[i].version] = at
			slots[i].Expired, slots[i].Due = now.Sub(at) >= lasts, now.Sub(at) >= renewEvery
		}
		if s.Exclusive {
			break // Waiters cannot renew their entries while the lock is exclusive.
		}
	}
	if l.seen[key] = seen; len(seen) == 0 {
		delete(l.seen, key)
	}
}

// write stores a state in a Lease. It creates the Lease if necessary, and deletes it if there are no holders or waiters. It returns
// errRace if the Lease was updated, created or deleted since it was read.
func (l *Locks) write(ctx context.Context, key types.NamespacedName, lease *coordinationv1.Lease, s State) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if len(s.Holders)+len(s.Waiters) == 0 {
		return l.delete(ctx, key, lease)
	}
	err := encode(lease, s, l.clock.Now())
	if l.Labels != nil {
		lease.SetLabels(labels.Merge(lease.GetLabels(), l.Labels(key)))
	}
	if err == nil && lease.GetResourceVersion() == "" {
		err = l.client.Create(ctx, lease)
	} else if err == nil {
		err = l.client.Update(ctx, lease)
	}
	if kerrors.IsAlreadyExists(err) || kerrors.IsConflict(err) || kerrors.IsNotFound(err) {
		return errRace
	}
	if err != nil {
		return fmt.Errorf("cannot write Lease %q: %w", key.Name, err)
	}
	return nil
}

// delete deletes the Lease only if its UID and resourceVersion are unchanged.
func (l *Locks) delete(ctx context.Context, key types.NamespacedName, lease *coordinationv1.Lease) error {
	err := l.client.Delete(ctx, lease, client.Preconditions(metav1.Preconditions{
		UID:             new(lease.GetUID()),
		ResourceVersion: new(lease.GetResourceVersion()),
	}))
	if kerrors.IsConflict(err) {
		return errRace
	}
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot delete Lease %q: %w", key.Name, err)
	}
	l.markExpired(key, State{}, leaseDuration)
	return nil
}
