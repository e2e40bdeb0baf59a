package misuse

import (
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/test/kit/product"
)

const (
	// poll is how often the provider looks again at what does not change.
	poll = 3 * time.Second
	// pause between two passes that wait. Machines whose waits are scaled need not be waited for as long as real ones.
	pause = time.Second
)

// prepareProvider makes what the provider needs before it starts: its role and a certificate of its webhooks.
func (w *world) prepareProvider() {
	w.t.Helper()
	w.grant()
	var err error
	w.hook, err = kit.NewHook()
	w.must(err)
	w.t.Cleanup(w.hook.Release)
	w.installWebhooks()
}

func (w *world) installWebhooks() {
	w.t.Helper()
	w.must(w.hook.Install(w.ctx, w.api.RESTConfig()))
}

// startProvider starts the provider as cmd/provider does, under its own role, unless it runs.
func (w *world) startProvider() {
	w.t.Helper()
	if w.running {
		return
	}
	w.running = true
	mgr := product.Manager(w.life, w.as(user), func(o *ctrl.Options) {
		o.WebhookServer = w.hook.Server()
		o.LeaderElection, o.LeaderElectionID, o.LeaderElectionNamespace = true, "provider-ichor", "default"
		o.LeaderElectionReleaseOnCancel = true
	})
	o := product.Options(w.life, poll)
	o.Logger, o.Clock, o.Wait = logging.NewLogrLogger(w.log.logger()), clock.RealClock{}, pause
	stop := product.Start(w.ctx, w.life, mgr, o, w.hook)
	w.stop = func() {
		w.running, w.stop = false, func() {}
		stop()
	}
}
