package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// A State summarizes a cluster in one word.
type State string

// States of a cluster.
const (
	// StateHealthy means that all requested work is done.
	StateHealthy State = "Healthy"
	// StateChanging means that requested work is advancing.
	StateChanging State = "Changing"
	// StateWaiting means that work resumes without the user.
	StateWaiting State = "Waiting"
	// StateBlocked means that work needs the user.
	StateBlocked State = "Blocked"
	// StateDegraded means that something has failed that no user has requested.
	StateDegraded State = "Degraded"
	// StateUnknown is shown by a display that cannot confirm that the provider is running. It is never published.
	StateUnknown State = "Unknown"
)

// A Summary is the state of a cluster with its causes.
type Summary struct {
	// State is Healthy (all requested work is done), Changing (work is advancing), Waiting (work resumes without you), Blocked (work needs
	// you) or Degraded (something has failed). It describes the generation in the condition Synced.
	// +optional
	State State `json:"state,omitempty"`

	// Activity names the work that is advancing, such as "Removing prod-cp-2". Other work can advance while the state is Blocked or Degraded.
	// +optional
	Activity string `json:"activity,omitempty"`

	// Problems lists up to 20 causes of the states Degraded, Blocked and Waiting, in that order.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

// A Problem is one cause of a state.
type Problem struct {
	// State is Degraded, Blocked or Waiting.
	State State `json:"state"`

	// Object is the affected object as kind/name.
	Object string `json:"object"`

	// Others is the number of further objects with the same reason that are not listed.
	// +optional
	Others int `json:"others,omitempty"`

	// Reason is a reason from the reference of conditions.
	Reason string `json:"reason"`

	// Message describes the cause and the next step.
	Message string `json:"message"`

	// Since is when the problem was first listed.
	Since metav1.Time `json:"since"`
}
