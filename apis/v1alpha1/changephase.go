package v1alpha1

import "github.com/maesh/provider-ichor/apis/phase"

// Phase is the only interpretation of the progress fields of a record. Only the methods in this file change those fields.
func (r ChangeRecord) Phase() phase.Change {
	switch {
	case r.Outcome == ChangeKept:
		return phase.Kept
	case r.Outcome == ChangeReverted:
		return phase.Reverted
	case r.Withdrawn: // The default boot entry is unknown, so a withdrawal is never postponed.
		return phase.Withdrawing
	case r.Outcome == ChangePostponed:
		return phase.Postponed
	}
	return r.Reached()
}

// Reached returns the phase that the change had before its withdrawal or its outcome.
func (r ChangeRecord) Reached() phase.Change {
	switch {
	case r.Change == "":
		return phase.None
	case r.Begun:
		return phase.Draining
	case r.Tried:
		return phase.Tried
	case r.Talos == "":
		return phase.Staged
	case r.BootID == "" && r.Prepared:
		return phase.Pulled
	case r.BootID == "":
		return phase.NotInstalled
	case !r.Prepared:
		return phase.Installing
	case r.Why != "":
		return phase.InstallFailed
	}
	return phase.Installed
}

// To returns the record in another phase. The phases of an installation need the boot of InBoot, except NotInstalled and Pulled.
func (r ChangeRecord) To(p phase.Change) ChangeRecord {
	switch p {
	case phase.None:
		return ChangeRecord{}
	case phase.Draining, phase.Tried, phase.Staged:
		r.Begun, r.Tried = p == phase.Draining, p == phase.Tried
	case phase.NotInstalled, phase.Pulled:
		r.BootID, r.Prepared = "", p == phase.Pulled
	case phase.Installing, phase.Installed, phase.InstallFailed:
		r.Prepared = p != phase.Installing
	case phase.Withdrawing:
		r.Withdrawn = true
	case phase.Postponed:
		r.Outcome, r.Postponements = ChangePostponed, r.Postponements+1
	case phase.Kept:
		r.Outcome = ChangeKept
	case phase.Reverted:
		if r.Outcome = ChangeReverted; r.Why != "" {
			return r.To(phase.NotInstalled) // The default boot entry is the running image, so the installer may run again in this boot.
		}
	}
	return r
}

// InBoot returns the record of an installation that starts in the given boot.
func (r ChangeRecord) InBoot(id string) ChangeRecord {
	r.BootID = id
	return r
}

// Resumed returns the record with the installation of a postponed one.
func (r ChangeRecord) Resumed(postponed ChangeRecord) ChangeRecord {
	r.Prepared, r.BootID, r.BootEntry = postponed.Prepared, postponed.BootID, postponed.BootEntry
	r.Why, r.Withdrawn = postponed.Why, postponed.Withdrawn
	return r
}
