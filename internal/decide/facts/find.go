package facts

import "slices"

// Find returns the first element that matches.
func Find[T any](all []T, matches func(T) bool) (found T, ok bool) {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i], true
	}
	return found, false
}

// ViewOf returns the view of the etcd member on a machine, if that member has responded.
func (e Etcd) ViewOf(id MachineID) (View, bool) {
	return Find(e.Views, func(v View) bool { return v.Machine == id })
}
