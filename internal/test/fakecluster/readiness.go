package fakecluster

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
)

var nodes = corev1.SchemeGroupVersion.WithResource("nodes")

// status returns the machine's MachineStatus. As in Talos, a machine is not ready while its Node is not.
func (m *Machine) status() talos.Status {
	s := talos.Status{Stage: m.Stage}
	switch {
	case m.failedBoot == m.bootID():
		s.Installation = talos.InstallerFailed
	case m.runsMedium && m.SystemDisk != "":
		s.Installation = talos.WritingDisk
	case m.runsMedium && m.installError != nil:
		s.Installation, s.InstallError = talos.PreparingInstaller, m.installError.Error()
	case m.runsMedium:
		s.Installation = talos.PreparingInstaller
	}
	if m.Stage == Wiping {
		s.Stage = Resetting
	}
	if m.cluster.isDetailed() && (m.Stage != Running || (m.IsControlPlane() && !m.servesEtcd())) {
		s.Unmet = append(s.Unmet, "services: etcd is not healthy")
	}
	if m.Unready {
		s.Unmet = append(s.Unmet, "services: kubelet not healthy")
	}
	if node := m.cluster.Node(m.Hostname()); node != nil && !survey.IsReady(node) && m.Stage == Running {
		s.Unmet = append(s.Unmet, fmt.Sprintf("nodeReady: node %q is not ready", m.Name))
	}
	s.Ready = len(s.Unmet) == 0
	return s
}

// Node returns a copy of a Node, or nil if it does not exist.
func (c *Cluster) Node(name string) *corev1.Node {
	object, _ := c.Kube.Tracker().Get(nodes, "", name)
	node, _ := object.(*corev1.Node)
	return node
}

// SetNodeReady sets the status of a Node's Ready condition.
func (c *Cluster) SetNodeReady(name string, status corev1.ConditionStatus) {
	node := c.Node(name)
	if node == nil {
		c.t.Errorf("there is no Node %q", name)
		return
	}
	node.Status.Conditions[0].Status = status
	if err := c.Kube.Tracker().Update(nodes, node, ""); err != nil {
		c.t.Error(err)
	}
}

// Status omits the installation in the stages in which the real client does not read it.
func (a API) Status(ctx context.Context) (talos.Status, error) {
	s, err := a.Answers.Status(ctx)
	if !talos.ReadsInstallation(ctx, s.Stage) {
		s.Installation, s.InstallError = 0, ""
	}
	return s, err
}
