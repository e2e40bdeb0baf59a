package misuse

import (
	"fmt"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	corev1 "k8s.io/api/core/v1"
)

// talosClient connects to a machine with the credentials of a cluster. The caller closes the client.
func (w *world) talosClient(namespace, of, address string) *client.Client {
	w.t.Helper()
	connection := &corev1.Secret{}
	w.find(connection, namespace, of+"-connection")
	talosconfig, err := clientconfig.FromBytes(connection.Data["talosconfig"])
	w.must(err)
	c, err := client.New(w.ctx, client.WithConfig(talosconfig), client.WithEndpoints(address))
	w.must(err)
	return c
}

// awaitStaticPods waits until Talos reports that the static pods of a control plane are running. Talos checks only the pods whose status it
// has read. A new control plane can therefore be ready, and then not ready again while those pods are pending.
func (w *world) awaitStaticPods(namespace, of, address string) {
	w.t.Helper()
	const staticPods = 3 // The API server, the controller manager and the scheduler.
	c := w.talosClient(namespace, of, address)
	defer func() { w.clean(c.Close()) }()
	w.await("the static pods at "+address+" are running", func() error {
		statuses, err := safe.StateListAll[*k8s.StaticPodStatus](w.ctx, c.COSI)
		if err != nil {
			return err
		}
		if statuses.Len() != staticPods {
			return fmt.Errorf("%d of %d pods have a status", statuses.Len(), staticPods)
		}
		for s := range statuses.All() {
			if phase := s.TypedSpec().PodStatus["phase"]; phase != string(corev1.PodRunning) {
				return fmt.Errorf("%s is %v", s.Metadata().ID(), phase)
			}
		}
		return nil
	})
}
