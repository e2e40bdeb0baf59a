package snapshotstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A bundle has its name as its secret and as the ID of its token.
type bundle string

func (b bundle) EncryptionSecret() string { return string(b) }
func (b bundle) BootstrapTokenID() string { return string(b) }

func names(l Listing) (all []string) {
	for _, s := range l.Snapshots {
		all = append(all, s.Name)
	}
	return all
}

// A memory is a Store without the delays of a disk.
type memory map[string][]byte

func (m memory) Put(_ context.Context, name string, from io.Reader) (err error) {
	m[name], err = io.ReadAll(from)
	return err
}

func (m memory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	_, err := m.Size(ctx, name)
	return io.NopCloser(bytes.NewReader(m[name])), err
}

func (m memory) Size(_ context.Context, name string) (int64, error) {
	if m[name] == nil {
		return 0, fs.ErrNotExist
	}
	return int64(len(m[name])), nil
}

func (m memory) List(context.Context, string) ([]string, error) {
	return slices.Collect(maps.Keys(m)), nil
}

func (m memory) Delete(_ context.Context, name string) error {
	delete(m, name)
	return nil
}

func repositoryOf(t *testing.T, s Store, b bundle) *Repository {
	t.Helper()
	k, err := Keys{}.WithBundle(b)
	if err != nil {
		t.Fatal(err)
	}
	return NewRepository(s, "prod", k)
}

// A state is the data of a cluster after one write. A higher order means newer data, or data that the user has chosen later.
type state struct {
	kit.EtcdDatabase

	order int
}

// A modelCluster is what is true of one cluster ID, whatever the store shows.
type modelCluster struct {
	*Repository

	id string
	// states are those of the current history. seen is the highest revision that a client has observed in any history.
	states []state
	seen   uint64
	// stored has the data of each snapshot, and rotating the snapshots of each series in the order in which they were taken.
	stored   map[string]state
	rotating map[Series][]string
	// pruned has the snapshots that have been outside of a retention count.
	pruned map[string]bool
}

// A model changes clusters that share one folder.
type model struct {
	t      *testing.T
	random *rand.Rand
	now    time.Time
	order  int
	log    []string
}

func (m *model) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("%v after:\n%s", err, strings.Join(m.log, "\n"))
	}
}

// write adds a state at a revision, between a minute and a day later.
func (m *model) write(c *modelCluster, revision uint64) {
	m.now, m.order = m.now.Add(time.Minute<<m.random.IntN(11)), m.order+1
	c.states = append(c.states, state{kit.EtcdDatabase{Content: fmt.Sprint("state ", m.order), Revision: revision, WrittenAt: m.now}, m.order})
	c.seen = max(c.seen, revision)
}

func (c *modelCluster) current() state { return c.states[len(c.states)-1] }

func (m *model) save(c *modelCluster, data state, s Snapshot) Snapshot {
	m.now = m.now.Add(time.Second)
	file, err := data.Snapshot()
	m.must(err)
	db, err := FetchSnapshot(m.t.Context(), downloads(file))
	m.must(err)
	defer db.Close()
	s.Name, s.ClusterID, s.TakenAt, s.Rotates = Name(m.now, "op"), c.id, m.now, s.Series != ""
	s, err = c.Save(m.t.Context(), s, db)
	m.must(err)
	c.stored[s.Name], c.rotating[s.Series] = data, append(c.rotating[s.Series], s.Name)
	return s
}

func (m *model) list(c *modelCluster) Listing {
	l, err := c.List(m.t.Context())
	m.must(err)
	return l
}

// snapshot takes a snapshot of a member that may lag behind the last snapshot, and prunes its series.
func (m *model) snapshot(c *modelCluster) {
	series, keep := []Series{"", Automatic, Automatic, Requested}[m.random.IntN(4)], 1+m.random.IntN(3)
	s := m.save(c, c.states[max(len(c.states)-1-m.random.IntN(4)/3*2, 0)], Snapshot{Serving: true, Series: series})
	m.log = append(m.log, fmt.Sprintf("%s: snapshot %s at revision %d, series %q, keep %d", c.id, s.Name, s.Revision, series, keep))
	if all := c.rotating[series]; series != "" {
		m.must(c.Prune(m.t.Context(), m.list(c), s, keep))
		for _, name := range all[:max(len(all)-keep, 0)] {
			c.pruned[name] = true
		}
	}
}

// restore copies a survivor that may have been down for long, and restores any stored snapshot.
func (m *model) restore(c *modelCluster) {
	if m.random.IntN(2) == 0 && c.hasStoredHistory() {
		m.save(c, c.states[m.random.IntN(len(c.states))], Snapshot{Copy: Copy{SavedBy: "restore"}})
		m.check(c)
	}
	all := m.list(c).Of(c.id)
	if len(all) == 0 {
		return
	}
	s := all[m.random.IntN(len(all))]
	m.now, m.order = m.now.Add(time.Second), m.order+1
	db, err := c.Prepare(m.t.Context(), s, m.now)
	m.must(err)
	defer db.Close()
	var upload bytes.Buffer
	m.must(db.WriteSnapshot(m.t.Context(), &upload))
	m.must(c.StartHistory(m.t.Context(), s, db, c.id, m.now))
	first := state{c.stored[s.Name].EtcdDatabase, m.order}
	first.Revision, err = kit.StartRevision(upload.Bytes())
	m.must(err)
	m.log = append(m.log, fmt.Sprintf("%s: restore of %s at revision %d", c.id, s.Name, first.Revision))
	if first.Revision <= c.seen {
		m.must(fmt.Errorf("a client has seen revision %d", c.seen))
	}
	name := Name(m.now, "restored")
	c.states, c.seen, c.stored[name], c.rotating[Automatic] = []state{first}, first.Revision, first, append(c.rotating[Automatic], name)
}

// hasStoredHistory reports whether the store has a snapshot of the current history. Otherwise a copy is ambiguous.
func (c *modelCluster) hasStoredHistory() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(c.stored)), func(s state) bool { return s.order >= c.states[0].order })
}

// check verifies that the newest data is selected and readable, and that no snapshot within its retention is gone.
func (m *model) check(c *modelCluster) {
	l, newest := m.list(c), 0
	for name, s := range c.stored {
		if newest = max(newest, s.order); !c.pruned[name] && !slices.Contains(names(l), name) {
			m.must(fmt.Errorf("%s of %s was deleted", name, c.id))
		}
	}
	got, refusal := restore.Select(m.now, Candidates(l.Of(c.id)))
	if refusal != nil {
		m.must(refusal)
	}
	if c.stored[got.Name].order != newest {
		m.must(fmt.Errorf("%s: selected %q with the order %d, want %d", c.id, got.Name, c.stored[got.Name].order, newest))
	}
}

// TestHistories takes snapshots, restores, prunes and re-creates clusters in random order. A re-created cluster has the same keys and an
// empty etcd, or other keys and the same folder.
func TestHistories(t *testing.T) {
	for seed := range uint64(40) {
		m := &model{
			t:      t,
			random: rand.New(rand.NewPCG(seed, 0)),
			now:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
			log:    []string{fmt.Sprint("seed ", seed)},
		}
		store, clusters := memory{}, []*modelCluster{}
		for _, id := range []string{"one", "two"} {
			c := &modelCluster{Repository: repositoryOf(t, store, bundle(id)), id: id}
			c.stored, c.rotating, c.pruned = map[string]state{}, map[Series][]string{}, map[string]bool{}
			m.write(c, 1)
			clusters = append(clusters, c)
		}
		for c, step := clusters[0], 0; step < 40; step++ {
			switch event := m.random.IntN(12); {
			case event < 4:
				m.write(c, c.current().Revision+1+m.random.Uint64N(1000))
			case event < 8:
				m.snapshot(c)
			case event < 10:
				m.restore(c)
			case event < 11:
				c = clusters[m.random.IntN(2)]
			default:
				c.states, m.log = nil, append(m.log, c.id+": empty etcd")
				m.write(c, 1)
			}
			m.check(clusters[0])
			m.check(clusters[1])
		}
		for name, data := range store {
			if bytes.Contains(data, []byte("state ")) {
				t.Fatalf("%s is not encrypted", path.Base(name))
			}
		}
	}
}

// TestEarlierSeries checks that the retention count of the schedule deletes only the automatic snapshots of an earlier release.
func TestEarlierSeries(t *testing.T) {
	keeper := NewRepository(memory{}, "prod", Keys{})
	all := []Snapshot{
		{Name: "a-prod-snapshot-29985000"},
		{Name: "b-nightly"},
		{Name: "c-prod-snapshot-20270105"},
		{Name: "d", Series: Automatic},
	}
	for i, s := range all {
		s.Rotates, s.TakenAt, s.Revision = true, time.Unix(29985000*60+int64(i), 0), 1
		if _, err := keeper.Take(t.Context(), s, sends(kit.EtcdSnapshot("data"))); err != nil {
			t.Fatal(err)
		}
	}
	l, _ := keeper.List(t.Context())
	if err := keeper.Prune(t.Context(), l, all[3], 1); err != nil {
		t.Fatal(err)
	}
	if l, _ = keeper.List(t.Context()); !slices.Equal(names(l), []string{"d", all[2].Name, all[1].Name}) {
		t.Errorf("the store has %q", names(l))
	}
}
