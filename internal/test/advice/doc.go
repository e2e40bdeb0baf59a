// Package advice follows each next step that the product suggests, literally and with no other action, and checks that it works. It must
// never contain anything but tests.
//
// The suggested actions are extracted from the source. Each message can suggest several actions or a wait, such as "restore it from a
// backup" or "Resumes automatically". TestAdvice reports the file and line of any action that no scenario follows. It also fails for a
// scenario whose action no message suggests.
//
// A scenario starts from a state in which the real controllers, webhooks or composition function report a problem, in a condition or in
// kubectl output. That message must contain the words of the action. The scenario performs the action and must reach its end state within
// 15 minutes of simulated time:
//
//	{
//		name:  "Held",
//		begin: worker(func(w *world) { w.annotate("w-1", holding, "moving replicas") }), // w-1 is being removed and has a hold
//		told:  removalOf("w-1"),                                                         // the source of the message
//		ends:  gone("w-1"),
//		ways:  []follow{{words: "<the suggested action>", do: func(w *world, _ string) { w.letGo("w-1") }}},
//	},
//
// Package fakecluster provides the machines, etcd and Kubernetes. User actions are in useractions_test.go, and there is one scenario file
// for each component that reports messages. There is no API server: a scenario specifies whether the user may approve machines, and the
// test calls the matching webhook. Package webhook tests that an API server calls the correct webhook.
package advice
