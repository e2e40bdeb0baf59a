// How states look. Each has a mark and a word: colour alone tells nobody anything who does not see it.
import { el } from "./dom.js";

// Of a cluster, the worst first.
export const clusterLooks = {
  Down: { mark: "✕", word: "down", look: "bad" },
  Degraded: { mark: "!", word: "needs a person", look: "bad" },
  Unknown: { mark: "?", word: "not looked at yet", look: "odd" },
  Changing: { mark: "↻", word: "is changing", look: "busy" },
  Healthy: { mark: "✓", word: "healthy", look: "good" },
};

// Of a machine, those first that people look for.
export const machineLooks = {
  stuck: { mark: "!", word: "needs a person", look: "bad" },
  silent: { mark: "?", word: "unknown", look: "odd" },
  leaving: { mark: "−", word: "is being removed", look: "busy" },
  changing: { mark: "↻", word: "is being changed", look: "busy" },
  waits: { mark: "…", word: "waits", look: "wait" },
  fresh: { mark: "○", word: "not approved", look: "none" },
  ready: { mark: "✓", word: "ready", look: "good" },
};

// busyIn are the names of the machines of a cluster that something is done to now.
export function busyIn(cluster) {
  const names = new Set(cluster.rollout?.changing ?? []);
  const [kind, name] = (cluster.lock?.holder ?? "").split("/");
  if (kind === "TalosMachine") names.add(name);
  for (const o of cluster.operations ?? []) {
    for (const t of o.turns ?? []) if (!t.ended) names.add(t.machine);
  }
  return names;
}

// lookOf a machine, as a name in machineLooks.
export function lookOf(m, busy) {
  if (m.stuck) return "stuck";
  if (m.removal) return "leaving";
  if (!m.approved) return "fresh";
  if (busy.has(m.name) || (!m.ready && m.doing)) return "changing";
  if (!m.ready) return "silent";
  return m.doing ? "waits" : "ready";
}

// Of a plan. What is blocked is no problem: it may wait for its turn.
export const planLooks = {
  Ready: { mark: "✓", look: "good" },
  Blocked: { mark: "✕", look: "wait" },
};

export function mark(of) {
  return el("span", { class: "mark", "data-look": of.look, "aria-hidden": "true" }, of.mark);
}
