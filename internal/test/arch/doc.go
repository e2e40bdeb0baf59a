// Package arch checks that the source tree follows its documented architecture: the allowed imports, the allowed callers of sensitive
// functions, and the documentation of API terms. It contains only tests and must never be imported. Each check is a function that returns
// the problems in a tree. The file testdata/violations.txtar violates every check on purpose, to detect checks that find nothing.
package arch
