// The appearance of each state. Every state has an icon and a label, so that no information depends on color alone.
import { el } from "./dom.js";

// Cluster states, from most to least severe.
export const clusterLooks = {
  Down: { mark: "✕", word: "down", look: "bad" },
  Degraded: { mark: "!", word: "degraded", look: "bad" },
  Unknown: { mark: "?", word: "not observed yet", look: "odd" },
  Changing: { mark: "↻", word: "changing", look: "busy" },
  Healthy: { mark: "✓", word: "healthy", look: "good" },
};

// Machine states, from most to least important.
export const machineLooks = {
  stuck: { mark: "!", word: "needs attention", look: "bad" },
  silent: { mark: "?", word: "unknown", look: "odd" },
  leaving: { mark: "−", word: "being removed", look: "busy" },
  changing: { mark: "↻", word: "updating", look: "busy" },
  waits: { mark: "…", word: "waiting", look: "wait" },
  fresh: { mark: "○", word: "not approved", look: "none" },
  ready: { mark: "✓", word: "ready", look: "good" },
};

// busyIn returns the names of the machines in a cluster that have work in progress.
export function busyIn(cluster) {
  const names = new Set(cluster.rollout?.changing ?? []);
  const [kind, name] = (cluster.lock?.holder ?? "").split("/");
  if (kind === "TalosMachine") names.add(name);
  for (const o of cluster.operations ?? []) {
    for (const t of o.turns ?? []) if (!t.ended) names.add(t.machine);
  }
  return names;
}

// lookOf returns the key in machineLooks for a machine.
export function lookOf(m, busy) {
  if (m.stuck) return "stuck";
  if (m.removal) return "leaving";
  if (!m.approved) return "fresh";
  if (busy.has(m.name) || (!m.ready && m.doing)) return "changing";
  if (!m.ready) return "silent";
  return m.doing ? "waits" : "ready";
}

// Plan verdicts. A blocked plan is not shown as a problem, because it may only be waiting for other work.
export const planLooks = {
  Ready: { mark: "✓", look: "good" },
  Blocked: { mark: "✕", look: "wait" },
};

export function mark(of) {
  return el("span", { class: "mark", "data-look": of.look, "aria-hidden": "true" }, of.mark);
}
