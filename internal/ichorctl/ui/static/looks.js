// The appearance of each state. Every state has an icon and a label, so that no information depends on color alone.
import { el } from "./dom.js";

// Cluster states, from most to least severe.
export const clusterLooks = {
  Degraded: { mark: "✕", word: "degraded", look: "bad" },
  Blocked: { mark: "!", word: "blocked", look: "bad" },
  Unknown: { mark: "?", word: "unknown", look: "odd" },
  Waiting: { mark: "…", word: "waiting", look: "wait" },
  Changing: { mark: "↻", word: "changing", look: "busy" },
  Healthy: { mark: "✓", word: "healthy", look: "good" },
};

// Machine states, from most to least important.
export const machineLooks = {
  stuck: { mark: "!", word: "needs attention", look: "bad" },
  unready: { mark: "?", word: "not ready", look: "odd" },
  leaving: { mark: "−", word: "being removed", look: "busy" },
  changing: { mark: "↻", word: "updating", look: "busy" },
  waits: { mark: "…", word: "waiting", look: "wait" },
  out: { mark: "○", word: "out of service", look: "none" },
  fresh: { mark: "○", word: "not approved", look: "none" },
  ready: { mark: "✓", word: "ready", look: "good" },
};

// lookOf returns the key in machineLooks for a machine.
export function lookOf(m) {
  if (m.stuck) return "stuck";
  if (m.removal) return "leaving";
  if (!m.approved) return "fresh";
  if (m.work === "OutOfService") return "out";
  if (m.work === "Advancing") return "changing";
  if (!m.ready) return "unready";
  return m.doing ? "waits" : "ready";
}

// labelOf returns the name of a machine as the user has written it.
export const labelOf = (m) => m.shortName ?? m.name;

export const machinesOf = (c) => [...c.controlPlanes, ...(c.pools ?? []).flatMap((p) => p.machines)];

// Plan verdicts. A blocked plan is not shown as a problem, because it may only be waiting for other work.
export const planLooks = {
  Ready: { mark: "✓", look: "good" },
  Blocked: { mark: "✕", look: "wait" },
};

export function mark(of) {
  return el("span", { class: "mark", "data-look": of.look, "aria-hidden": "true" }, of.mark);
}
