package talosmachine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/spec"
)

// maxRecordedSchematics bounds the annotation that lists the registered schematics of a cluster.
const maxRecordedSchematics = 64

// registerSchematic makes sure that the Image Factory can build the installer of a machine that is specified by its customizations. An
// outage of the factory's API does not block a schematic that the cluster has recorded.
func (e *external) registerSchematic(ctx context.Context, mg *v1alpha1.TalosMachine, version string) error {
	s, ok := spec.Schematic(e.cluster, mg)
	if !ok {
		return nil
	}
	entry, recorded := e.clients.ImageFactory()+"/"+s.ID(), strings.Fields(e.cluster.GetAnnotations()[v1alpha1.AnnotationSchematics])
	isRecorded := slices.Contains(recorded, entry)
	url, err := connect.FactoryURL(ctx, e.reader, e.clients.ImageFactory())
	if err == nil {
		err = e.factory.Register(ctx, url, s, version, isRecorded)
	}
	switch isOutage := errors.Is(err, imagefactory.ErrUnavailable); {
	case isRecorded && (err == nil || isOutage):
		return nil
	case isOutage:
		err = fmt.Errorf("%w. Resumes automatically when the factory responds", err)
	case err == nil:
		return e.recordSchematic(ctx, entry)
	}
	return &conditionError{error: fmt.Errorf("cannot register the schematic of the installer: %w", err), config: reasons.ImageUnavailable}
}

// recordSchematic adds an entry to the registered schematics of the cluster. It reads the cluster again, because the cached copy is often
// outdated while machines join. After a conflict, the next machine or upgrade records the schematic.
func (e *external) recordSchematic(ctx context.Context, entry string) error {
	c := &v1alpha1.TalosCluster{}
	err := e.reader.Get(ctx, client.ObjectKeyFromObject(e.cluster), c)
	if recorded := strings.Fields(c.GetAnnotations()[v1alpha1.AnnotationSchematics]); err == nil && !slices.Contains(recorded, entry) {
		recorded = append(recorded[max(0, len(recorded)+1-maxRecordedSchematics):], entry)
		err = optimistic.Annotate(ctx, e.kube, c, map[string]string{v1alpha1.AnnotationSchematics: strings.Join(recorded, " ")})
	}
	if err != nil && !kerrors.IsConflict(err) {
		return fmt.Errorf("cannot record the schematic: %w", err)
	}
	return nil
}
