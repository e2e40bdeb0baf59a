package advice

import (
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// patience is how many turns a person waits for what is told, and for the end of it: a quarter of an hour.
const patience = 60

// A story begins with somebody who is told something, and ends well if that is done, word for word, and nothing else.
type story struct {
	name  string
	begin func(w *world)
	// told is what is read, where it is read.
	told func(w *world) string
	// ends reports whether all is well.
	ends func(w *world) bool
	ways []follow
}

// follow is one of the ways in what is told.
type follow struct {
	words string
	do    func(w *world, told string)
	// ends is set where this way leads elsewhere than the others.
	ends func(w *world) bool
}

var all = [][]story{
	admissionStories,
	identityStories,
	gateStories,
	cordonStories,
	nodeStories,
	removalStories,
	drainStories,
	lockStories,
	lateStories,
	machineStories,
	bootstrapStories,
	evenStories,
	pkiStories,
	importStories,
	somebodyElsesStories,
	teardownStories,
	etcdStories,
	configStories,
	versionStories,
	upgradeStories,
	pathStories,
	promotionStories,
	manifestStories,
	topologyStories,
	inventoryStories,
	rejoinStories,
	approvalStories,
	operationStories,
	restoreStories,
	rotationStories,
	policyStories,
	recoveryStories,
	evictionStories,
	rollbackStories,
	limitStories,
	hardwareStories,
	factoryStories,
	disposableStories,
	classStories,
	vmStories,
	classAdmissionStories,
	replacementStories,
	failedChangeStories,
	volumeStories,
	imageStories,
	installedStories,
	unattendedStories,
	selfManagedStories,
	settingStories,
	migrationStories,
	outdatedStories,
	backupStories,
	localVolumeStories,
	healthStories,
	operatorStories,
	revertStories,
	confirmStories,
	accidentStories,
	serviceStories,
	siteStories,
	moveStories,
}

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	debug.SetGCPercent(800) // The suite allocates gigabytes, but keeps only a few megabytes.
	m.Run()
}

// TestAdvice does what the product tells people to do, and nothing besides. What is told and in no story is an error.
func TestAdvice(t *testing.T) {
	product := texts(t)
	actions := 0
	for _, x := range product {
		actions += len(x.ways)
	}
	if actions < minActions {
		t.Errorf("detected %d actions, want at least %d; if an action was reworded, add its verb to commands", actions, minActions)
	}
	total, told := 0, atomic.Int64{}
	t.Cleanup(func() { // After the stories, which run side by side.
		if told.Load() < int64(total) {
			return // Some were asked for, by -run.
		}
		for _, x := range product {
			for _, way := range x.ways {
				if !way.followed.Load() {
					t.Errorf("%s: no scenario follows %q", x.at, way.words)
				}
			}
		}
	})
	for _, stories := range all {
		for _, s := range stories {
			for _, f := range s.ways {
				total++
				t.Run(s.name+"/"+f.words, func(t *testing.T) {
					t.Parallel()
					told.Add(1)
					s.run(t, f, product)
				})
			}
		}
	}
}

func (s story) run(t *testing.T, f follow, product []*text) {
	w := newWorld(t)
	s.begin(w)
	told := s.told(w)
	for turn := 0; !strings.Contains(told, f.words); turn++ {
		if turn == patience {
			t.Fatalf("the message does not contain %q: %s", f.words, told)
		}
		w.turn()
		told = s.told(w)
	}
	note(product, told, f.words)
	again := w.again
	if f.do != nil {
		f.do(w, told)
	}
	ends := s.ends
	if f.ends != nil {
		ends = f.ends
	}
	for turn := 0; !ends(w); turn++ {
		if turn == patience {
			t.Fatalf("told: %s\nDone: %s. It does not help. Told now: %s\n%s", told, f.words, s.told(w), w.state())
		}
		if again != nil && w.try(again) {
			again = nil
		}
		w.turn()
	}
}

// note which ways were followed: those that begin within the words, in texts that were told as a whole.
func note(product []*text, told, words string) {
	from := strings.Index(told, words)
	for _, x := range product {
		if !x.isIn(told) {
			continue
		}
		for _, way := range x.ways {
			for _, at := range way.match.FindAllStringIndex(told, -1) {
				if at[0] >= from && at[0] < from+len(words) {
					way.followed.Store(true)
				}
			}
		}
	}
}

func (x *text) isIn(told string) bool {
	for _, part := range x.parts {
		if !part.MatchString(told) {
			return false
		}
	}
	return true
}

// Where people read.

func refusal(w *world) string { return w.refused }

func condition(name string, t xpv2.ConditionType) func(w *world) string {
	return func(w *world) string {
		if m := w.machine(name); m != nil {
			return m.GetCondition(t).Message
		}
		return "nothing: it is gone"
	}
}

func removalOf(name string) func(w *world) string { return condition(name, v1alpha1.TypeRemoval) }

func removableOf(name string) func(w *world) string { return condition(name, v1alpha1.TypeRemovable) }

func ofCluster(t xpv2.ConditionType) func(w *world) string {
	return func(w *world) string {
		if c := w.cluster(); c != nil {
			return c.GetCondition(t).Message
		}
		return "nothing: it is gone"
	}
}

// How it ends.

func gone(name string) func(w *world) bool {
	return func(w *world) bool { return w.machine(name) == nil }
}

func isLeaving(name string) func(w *world) bool {
	return func(w *world) bool { return w.machine(name).IsLeaving() }
}

func clusterHas(t xpv2.ConditionType) func(w *world) bool {
	return func(w *world) bool { return w.cluster().GetCondition(t).Status == corev1.ConditionTrue }
}

func clusterGone(w *world) bool { return w.cluster() == nil }

func ready(names ...string) func(w *world) bool {
	return func(w *world) bool {
		for _, name := range names {
			if m := w.machine(name); m == nil || m.GetCondition(xpv2.TypeReady).Status != corev1.ConditionTrue {
				return false
			}
		}
		return true
	}
}

func removable(name string) func(w *world) bool {
	return func(w *world) bool {
		m := w.machine(name)
		c := m.GetCondition(v1alpha1.TypeRemovable)
		return c.Status == corev1.ConditionTrue || c.Reason == reasons.NotAllowed
	}
}
