package facts

// Readiness is the state of a Node's Ready condition. The values are stored in change and operation records. The empty value means that the
// state was not recorded or could not be read.
type Readiness string

// Readiness values, from best to worst.
const (
	// NodeReady means that the Ready condition is True.
	NodeReady Readiness = "Ready"
	// NodeNotReady means that the kubelet reports a problem, such as a missing CNI, or has not registered the Node yet.
	NodeNotReady Readiness = "NotReady"
	// NodeUnreachable means that the kubelet has stopped reporting.
	NodeUnreachable Readiness = "Unreachable"
)

// Meets reports whether r is at least as good as a baseline. An empty r meets no baseline, and an empty baseline requires NodeReady.
func (r Readiness) Meets(baseline Readiness) bool {
	return r == NodeReady || (r != "" && (r == baseline || baseline == NodeUnreachable))
}

// Readiness returns the state of the machine's Node. It is empty if the Node is unknown.
func (m Machine) Readiness() Readiness {
	node, known := m.Node.Get()
	switch {
	case !known:
		return ""
	case node.Ready:
		return NodeReady
	case node.ReportsNotReady || !node.Exists:
		return NodeNotReady
	}
	return NodeUnreachable
}
