// Package releases compares the source tree with each released commit. It checks that programs and stored data of a release keep working.
// The tests build the releases from the Git history, so they run only with make compat.
package releases
