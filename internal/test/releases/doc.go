// Package releases checks that the stored data of each format version opens, and that the documented interfaces of the latest release
// still exist. It must never build an earlier commit.
package releases
