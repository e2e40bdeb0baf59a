// Package fuzz builds reproducible corpora for fuzz tests. Without -fuzz, go test runs only the corpus, so the corpus contains mutations.
package fuzz

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// special holds bytes that have a meaning in YAML, JSON, CEL, addresses or terminals.
const special = "\x00\x1b\xff\n\t \"'\\&*!|>-:,.[]{}()/%#?0~"

// Seed adds the examples and n mutations of them to the corpus. The mutations are the same in every run.
func Seed(f *testing.F, n int, examples ...string) {
	f.Helper()
	for _, e := range examples {
		f.Add([]byte(e))
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		data := []byte(examples[i%len(examples)])
		for range 1 + random.IntN(3) {
			data = mutate(random, data)
		}
		f.Add(data)
	}
}

// mutate inserts, deletes, repeats or replaces a few bytes.
func mutate(random *rand.Rand, data []byte) []byte {
	from := random.IntN(len(data) + 1)
	to := min(from+1+random.IntN(8), len(data))
	switch random.IntN(4) {
	case 0:
		return slices.Insert(data, from, special[random.IntN(len(special))])
	case 1:
		return slices.Delete(data, from, to)
	case 2:
		return slices.Insert(data, from, slices.Repeat(data[from:to], 1+random.IntN(40))...)
	}
	return slices.Replace(data, from, min(from+1, len(data)), byte(random.IntN(256)))
}
