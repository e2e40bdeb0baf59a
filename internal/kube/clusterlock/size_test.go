package clusterlock

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/test/fuzz"
)

// largestSlot has the longest name that Kubernetes allows, and every optional field.
func largestSlot(i int) Slot {
	uid := fmt.Sprintf("%036d", i)
	return Slot{Session: uid, Beat: 1_000_000,
		Holder: Holder{
			Kind:    "TalosOperation",
			Name:    strings.Repeat("n", 253),
			UID:     types.UID(uid),
			Part:    types.UID(uid),
			Purpose: strings.Repeat("p", 32),
		},
		Since: time.Unix(1, 123456789).In(time.FixedZone("", 3600)), Irreversible: true}
}

func TestLeaseStaysWithinTheAnnotationLimit(t *testing.T) {
	var s State
	for i := range 400 {
		s, _ = s.Enter(largestSlot(i), 1000)
	}
	_, err := s.Enter(largestSlot(400), 1000)
	refused(t, err, "the lock has 250 of at most 250 holders")
	if info := s.info(); info.Full(1000) == nil {
		t.Error("Full() reports room in a full lock")
	}
	for i := range 100 {
		waiter := largestSlot(1000 + i)
		waiter.Irreversible = false
		if s, err = s.Enter(waiter, 0); !errors.As(err, new(*HeldError)) {
			t.Fatalf("Enter() of a waiter = %v", err)
		}
	}
	lease := &coordinationv1.Lease{}
	if err := errors.Join(encode(lease, s, time.Unix(1, 0)), validation.ValidateAnnotationsSize(lease.GetAnnotations())); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]int{250, 50}, []int{len(s.Holders), len(s.Waiters)}); diff != "" {
		t.Errorf("holders and waiters: -want, +got:\n%s", diff)
	}
}

func TestHoldersAboveTheLimitContinue(t *testing.T) {
	var s State
	for i := range 300 {
		s.Holders = append(s.Holders, largestSlot(i))
	}
	if s, err := s.Enter(largestSlot(299), 1000); err != nil || len(s.Holders) != 300 {
		t.Errorf("Enter() = %d holders, %v", len(s.Holders), err)
	}
}

// FuzzDecode checks that a shared lock is never decoded as free because its annotation is damaged.
func FuzzDecode(f *testing.F) {
	const slots = `[{"holder":{"kind":"Machine","name":"a","uid":"1"},"since":"2126-01-02T03:04:05Z","session":"s","beat":1}]`
	fuzz.Seed(f, 300, slots, "[]", "null")
	f.Fuzz(func(t *testing.T, data []byte) {
		s := decode(&coordinationv1.Lease{
			Annotations: map[string]string{annotationSharedHolders: string(data), annotationWaiting: string(data)},
			Spec:        coordinationv1.LeaseSpec{HolderIdentity: new(sharedIdentity)},
		})
		if len(s.Holders) == 0 {
			t.Errorf("a Lease with the holders %q is free", data)
		}
	})
}
