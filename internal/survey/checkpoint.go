package survey

import (
	"context"
	"encoding/json"
	"strconv"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/checkpoint"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// checkpointOf returns the recorded and the accepted checkpoint. An invalid record is older than any machine.
func checkpointOf(c *v1alpha1.TalosCluster) (recorded facts.Checkpoint, accepted int64) {
	if text := c.GetAnnotations()[v1alpha1.AnnotationCheckpoint]; text != "" && json.Unmarshal([]byte(text), &recorded) != nil {
		recorded = facts.Checkpoint{Inputs: "invalid"}
	}
	accepted, _ = strconv.ParseInt(c.GetAnnotations()[v1alpha1.AnnotationAcceptCheckpoint], 10, 64) // An invalid value accepts nothing.
	return recorded, accepted
}

// withHold returns f with the comparison of the checkpoints. If the machines are ahead, it reads the TalosCluster again, because both may
// have advanced since it was read.
func (s *Surveyor) withHold(ctx context.Context, name types.NamespacedName, f facts.Cluster) (facts.Cluster, error) {
	if checkpoint.Unaccepted(f) != 0 {
		o, err := s.readCluster(ctx, s.reader, name)
		if err != nil {
			return facts.Cluster{}, err
		}
		if o.cluster != nil {
			f.Checkpoint, f.AcceptedCheckpoint = checkpointOf(o.cluster)
		}
	}
	if at := checkpoint.Unaccepted(f); at != 0 {
		f.Rollout.RestoreHold = strconv.FormatInt(at, 10)
	}
	if checkpoint.IsUnknown(f) {
		f.Rollout.CheckpointUnknown = "too few control planes have returned their checkpoint"
	}
	return f, nil
}
