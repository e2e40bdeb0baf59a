package snapshotstore

import "github.com/maesh/provider-ichor/internal/decide/restore"

// Candidate returns the facts by which a restore selects and checks the snapshot.
func (s Snapshot) Candidate() restore.Candidate {
	// Earlier releases read a revision from the Kubernetes API only while it was serving.
	isServing := s.Serving || len(s.Copy.Covers) > 0 || (s.Copy.SavedBy == "" && s.Revision > 0 && !s.IsInspected)
	if isServing && s.WrittenAt.IsZero() {
		s.WrittenAt = s.TakenAt
	}
	return restore.Candidate{
		Name: s.Name, TakenAt: s.TakenAt, WrittenAt: s.WrittenAt, Revision: max(s.Revision, 0), IsServing: isServing,
		StartsHistory: s.RestoredFrom != "", ClusterID: s.ClusterID, External: s.File != "", Damage: s.Copy.Damage, Foreign: s.Copy.Foreign,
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
