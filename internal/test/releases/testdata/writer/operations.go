package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"

	"filippo.io/age"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/clusterlock"
	"github.com/maesh/provider-ichor/internal/snapshot"
)

// This file writes the data of rollouts, operations and snapshots, which the first release does not have.
func init() { writers = append(writers, writeProgressRecords, writeSharedLease, writeSnapshots) }

func writeProgressRecords() {
	m, op := &v1alpha1.TalosMachine{}, &v1alpha1.TalosOperation{}
	check(m.SetChangeRecord(filled[v1alpha1.ChangeRecord]()))
	check(op.SetOperationRecord(filled[v1alpha1.OperationRecord]()))
	write("record-change", m.GetAnnotations())
	write("record-operation", op.GetAnnotations())
}

func writeSharedLease() {
	kube := fake.NewClientBuilder().Build()
	locks := clusterlock.New(kube, kube, clock.RealClock{})
	holders := []clusterlock.Holder{
		{Kind: "TalosMachine", Name: "w-1", UID: "uid-1", Purpose: "config"},
		{Kind: "TalosOperation", Name: "weekly", UID: "uid-2", Part: "uid-3", Purpose: "Reboot"},
	}
	for _, h := range holders {
		must(locks.Join(context.Background(), leaseKey, h, len(holders)))
	}
	writeLease("shared", kube, false, holders...)
}

func writeSnapshots() {
	identity, store := must(age.GenerateX25519Identity()), filepath.Join(os.Args[1], "store")
	check(os.Mkdir(store, 0o700))
	content := bytes.Repeat([]byte("etcd"), 1024)
	sum := sha256.Sum256(content)
	content = append(content, sum[:]...)
	take := func(name string, recipients ...string) snapshot.Snapshot {
		s := filled[snapshot.Snapshot]()
		s.Name = name
		keeper := snapshot.NewKeeper(snapshot.Directory(store), "prod", must(snapshot.ParseKeys(recipients, "")))
		return must(keeper.Take(context.Background(), s, func(_ context.Context, to io.Writer) error {
			_, err := to.Write(content)
			return err
		}))
	}
	taken := []snapshot.Snapshot{take("encrypted", identity.Recipient().String()), take("plain")}
	write("snapshots", map[string]any{"Identity": identity.String(), "Content": content, "Snapshots": taken})
}
