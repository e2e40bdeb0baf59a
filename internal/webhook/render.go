package webhook

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
)

// maxConcurrentRenders limits the memory that admission uses for patches.
const renderedAtOnce = 2

// lastSingleDocumentVersion is the last Talos version that keeps almost the whole configuration in one document.
const beforeDocuments = "v1.13.0"

// A configValidator renders configurations in the same way as the controllers, but with sample keys, and validates them with the Talos
// machinery. It never reads a Secret, because its errors could reveal the content to users who may not read it.
type judge struct {
	turns chan struct{}
	known recent
}

func newJudge() *judge { return &judge{turns: make(chan struct{}, renderedAtOnce)} }

// A renderResult is the result of validating a configuration.
type verdict struct {
	// err is the reason why the configuration is invalid.
	err error
	// skipped are the patches that come from Secrets and were not validated.
	unread []spec.Patch
}

// render validates the configuration of a machine. If the configuration form of its cluster is unknown, either form is accepted.
func (j *judge) render(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) verdict {
	if isFormUnknown(c) {
		return j.renderEitherForm(ctx, c, m)
	}
	return j.renderAs(ctx, c, m, spec.BeganWith(c))
}

// isFormUnknown reports whether a cluster was imported or restored, and the provider has not yet observed its first Talos version.
func isFormUnknown(c *v1alpha1.TalosCluster) bool {
	at := c.Status.AtProvider
	isImported := c.Spec.ForProvider.SecretsRef != nil && len(at.Versions.Talos) == 0
	isRestored := meta.GetExternalName(c) != "" && at.ClusterID == ""
	return spec.BeganWith(c) == "" && (isImported || isRestored)
}

func (j *judge) renderEitherForm(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) verdict {
	v := j.renderAs(ctx, c, m, "")
	if v.err == nil || !compat.Newer(c.Spec.ForProvider.Versions.Talos, beforeDocuments) {
		return v
	}
	if older := j.renderAs(ctx, c, m, beforeDocuments); older.err == nil {
		return older
	}
	return v
}

// renderAs validates the configuration of a machine for a cluster that was created with the Talos version beganWith.
func (j *judge) renderAs(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine, beganWith string) verdict {
	select {
	case j.turns <- struct{}{}:
		defer func() { <-j.turns }()
	case <-ctx.Done():
		return verdict{err: ctx.Err()}
	}
	bundle, err := machineconfig.Sample()
	if err != nil {
		return verdict{err: err}
	}
	var v verdict
	in := spec.Input(c, m, "")
	// Match the running machines: a cluster keeps its initial configuration form, and older Talos versions do not support newer forms.
	in.Bundle, in.ContractVersion = bundle.BeganWith(beganWith), compat.Oldest(c.Status.AtProvider.Versions.Talos)
	for _, p := range spec.Patches(c, m) {
		if p.SecretKeyRef != nil {
			v.unread = append(v.unread, p)
			continue
		}
		in.Patches = append(in.Patches, machineconfig.Patch{Name: p.Name, Data: []byte(p.Inline)})
	}
	_, v.err = machineconfig.Render(in)
	var pe *machineconfig.PatchError
	if errors.As(v.err, &pe) && !pe.Malformed && len(v.unread) > 0 {
		v.err = nil // A skipped patch may make the configuration valid.
	}
	return v
}

// validateMachine validates the configuration of a machine in cluster c. If c is nil, the configuration form is unknown and either form
// is accepted. A successful result is reused for machines with an equivalent spec.
func (j *judge) machine(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) verdict {
	if v, ok := j.known.find(c, m); ok {
		return v
	}
	v := j.machineAnew(ctx, c, m)
	if v.err == nil {
		j.known.add(c, m, v)
	}
	return v
}

func (j *judge) machineAnew(ctx context.Context, c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) verdict {
	if c != nil {
		return j.render(ctx, c, m)
	}
	return j.renderEitherForm(ctx, anyCluster(), m)
}

// validateFields validates the fields of a machine and its cluster, but not the patches. It is much cheaper than rendering.
func fields(c *v1alpha1.TalosCluster, m *v1alpha1.TalosMachine) error {
	in := spec.Input(c, m, "")
	return in.Check()
}

// validateCluster validates the settings that a TalosCluster applies to all machines, using a sample machine for each role.
func (j *judge) cluster(ctx context.Context, c *v1alpha1.TalosCluster) verdict {
	var all verdict
	if _, err := spec.Opens(c.Spec.ForProvider.Rollout.Windows, time.Unix(0, 0)); err != nil {
		return verdict{err: err}
	}
	if err := spec.CheckExpressions(c.Spec.ForProvider.Rollout.Checks); err != nil {
		return verdict{err: err}
	}
	if s := c.Spec.ForProvider.Snapshots; s != nil {
		if _, err := spec.NextSnapshot(*s, time.Unix(0, 0)); err != nil {
			return verdict{err: err}
		}
	}
	for _, role := range []v1alpha1.MachineRole{v1alpha1.RoleControlPlane, v1alpha1.RoleWorker} {
		v := j.role(ctx, c, role)
		if v.err != nil {
			return v
		}
		if len(v.unread) > len(all.unread) {
			all.unread = v.unread
		}
	}
	return all
}

// validateRole validates the settings that a TalosCluster applies to one role. It tries both an install disk and a disk selector, because
// a JSON 6902 patch may require either field.
func (j *judge) role(ctx context.Context, c *v1alpha1.TalosCluster, role v1alpha1.MachineRole) verdict {
	m := &v1alpha1.TalosMachine{}
	m.SetName("machine")
	m.Spec.ForProvider = v1alpha1.TalosMachineParameters{Role: role, Address: "192.0.2.1", Install: v1alpha1.MachineInstall{Disk: "/dev/sda"}}
	v := j.render(ctx, c, m)
	var pe *machineconfig.PatchError
	if !errors.As(v.err, &pe) || pe.Malformed {
		return v
	}
	m.Spec.ForProvider.Install = v1alpha1.MachineInstall{DiskSelector: &v1alpha1.DiskSelector{Size: ">= 1GB"}}
	if other := j.render(ctx, c, m); other.err == nil {
		return other
	}
	return v
}

// sampleCluster returns a placeholder for a cluster that does not exist.
func anyCluster() *v1alpha1.TalosCluster {
	c := &v1alpha1.TalosCluster{}
	c.SetName("cluster")
	c.Spec.ForProvider.Endpoint = "https://192.0.2.1:6443"
	c.Spec.ForProvider.Versions.Talos, c.Spec.ForProvider.Versions.Kubernetes = compat.Newest()
	return c
}

// warnings returns a warning for each skipped patch of the cluster if shared is true, or else of the machine.
func (v verdict) warnings(shared bool) admission.Warnings {
	var all admission.Warnings
	for _, p := range v.unread {
		if p.Shared == shared {
			all = append(all, p.Name+" comes from a Secret and was not validated. If Talos rejects the patch, the ConfigApplied "+
				"condition reports the error")
		}
	}
	return all
}

// newError returns the validation error unless the old object had the same error. This allows unrelated changes to an object that was
// already admitted.
func (v verdict) news(before func() verdict) error {
	if v.err == nil {
		return nil
	}
	if was := before(); was.err != nil && was.err.Error() == v.err.Error() {
		return nil
	}
	var fe *machineconfig.FieldError
	if errors.As(v.err, &fe) {
		return &machineconfig.FieldError{Field: "spec.forProvider." + fe.Field, Value: fe.Value, Problem: fe.Problem}
	}
	var pe *machineconfig.PatchError
	if errors.As(v.err, &pe) {
		return pe
	}
	return fmt.Errorf("invalid configuration: %w", v.err)
}

// emptyResult is the result for the old object of a create request.
func nothing() verdict { return verdict{} }
