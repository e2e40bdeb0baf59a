package snapshotstore

import "github.com/maesh/provider-ichor/internal/decide/restore"

// Candidate returns the facts by which a restore selects and checks the snapshot.
func (s Snapshot) Candidate() restore.Candidate {
	if s.WrittenAt.IsZero() && s.Copy.SavedBy == "" && s.Revision > 0 && !s.IsInspected {
		s.WrittenAt = s.TakenAt // Earlier provider versions stored a revision only while the Kubernetes API was serving.
	}
	return restore.Candidate{
		Name: s.Name, TakenAt: s.TakenAt, WrittenAt: s.WrittenAt, Revision: s.Revision, SavedBy: s.Copy.SavedBy,
		ClusterID: s.ClusterID, External: s.External, Damage: s.Copy.Damage, Foreign: s.Copy.Foreign,
	}
}

// Candidates returns the Candidate of each snapshot.
func Candidates(all []Snapshot) []restore.Candidate {
	candidates := make([]restore.Candidate, 0, len(all))
	for _, s := range all {
		candidates = append(candidates, s.Candidate())
	}
	return candidates
}
