// Package advice does what the product tells people to do, word for word and nothing besides, and expects that it helps. It must
// never contain anything but tests.
//
// The ways out are found in the source: every text that a statement of the product may show, and in it each thing that a person
// can do or wait for ("restore it from a backup", "this goes on by itself then"). Each has to be followed by a story, or
// TestAdvice names it with its file and line; so a new text cannot be forgotten, and one that is gone leaves a story that nobody
// is told any more, which fails as well.
//
// A story begins with a situation, in which the real controllers, webhooks and the composition function of this tree say
// something, in a condition or in what kubectl prints. The words that it follows have to be in there; it does what they say, and
// within a quarter of an hour (of a clock that takes no time) it ends well:
//
//	{
//		name:  "Held",
//		begin: worker(func(w *world) { w.annotate("w-1", holding, "moving replicas") }), // w-1 is being removed, and held
//		told:  removalOf("w-1"),                                                         // where it is read
//		ends:  gone("w-1"),
//		ways: []follow{{words: "Each takes its annotation hold.ichor.maesh.dev/<who> off", do: func(w *world, _ string) { w.letGo("w-1") }}},
//	},
//
// Package fakecluster provides the machines, etcd and Kubernetes. User actions are in people_test.go, and the stories are
// in a file for each part of the product that speaks. There is no API server either: a story says whether the writer may approve
// machines, and the webhook for that case is asked. That an API server asks the right one is tested in package webhook.
package advice
