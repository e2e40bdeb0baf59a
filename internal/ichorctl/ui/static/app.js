// Entry point of the web UI. It holds the latest fleet from the server and renders all clusters or one cluster, depending on the URL.
import { count, el, list, only, short, since } from "./dom.js";
import { arrow, draw, frame, stage, subject } from "./cluster.js";
import { connect, trouble } from "./connection.js";
import { clusterLooks, machinesOf, mark } from "./looks.js";
import { details } from "./machine.js";

const $ = (id) => document.getElementById(id);
// The search field is hidden with fewer clusters than this.
const minSearchClusters = 9;

let received; // The last fleet from the server.
let fleet; // That fleet as it is displayed.
let shown; // The displayed cluster, as namespace/name.
let parts;
let machine; // The name of the machine in the open dialog.
let known; // The problems that were already announced.
let query = sessionStorage.getItem("query") ?? "";

const path = (c) => `${c.namespace}/${c.name}`;
const shownCluster = () => fleet.clusters.find((c) => path(c) === shown);

function render() {
  if (!received) return;
  fleet = trouble() ? { ...received, clusters: received.clusters.map((x) => ({ ...x, state: "Unknown" })) } : received;
  // Skip the list of only one cluster. The address keeps that cluster open when another one is created.
  if (fleet.clusters.length === 1 && location.hash.length <= 2) history.replaceState(null, "", `#/${path(fleet.clusters[0])}`);
  const requested = location.hash.replace(/^#\//, "");
  const c = fleet.clusters.find((x) => path(x) === requested);
  const notes = [...(fleet.missing ?? [])];
  if (requested && !c) notes.push(`Cluster ${requested} does not exist, or you do not have permission to read it.`);
  if (!fleet.clusters.length && !notes.length) notes.push("No clusters found. To list clusters in all namespaces, run ichorctl ui with --all-namespaces.");
  list($("notes"), notes, (text) => text, (text) => el("p", { class: "note" }, text));
  $("fleet").hidden = Boolean(c);
  $("cluster").hidden = !c;
  $("here").textContent = c ? c.name : "";
  const problems = (c ? [c] : fleet.clusters).flatMap((x) => x.problems ?? []).length;
  document.title = `${problems ? `(${problems}!) ` : ""}${c ? c.name : "Clusters"}`;
  if (!c || shown !== path(c)) $("machine").close();
  if (!c) {
    shown = undefined;
    tiles();
    return;
  }
  if (shown !== path(c)) {
    parts = frame($("cluster"));
    shown = path(c);
  }
  draw(parts, c, open);
  if ($("machine").open) showMachine();
}

// tiles renders the cluster list, with the clusters that need attention first.
function tiles() {
  const root = $("fleet");
  if (!root.firstChild) {
    const find = (e) => { query = e.target.value; sessionStorage.setItem("query", query); render(); };
    const search = el("input", { type: "search", placeholder: "Name, version or state", value: query, input: find });
    root.append(el("h1", {}, "Clusters"), el("p", { class: "legend" }), el("label", { class: "search" }, "Search ", search), el("ul", { class: "tiles" }),
      el("p", { class: "note" }, "No cluster matches the search."));
  }
  const [, legend, search, all, none] = root.children;
  search.hidden = fleet.clusters.length < minSearchClusters && !query;
  const found = fleet.clusters.filter((c) => `${path(c)} ${c.talos} ${c.kubernetes} ${c.state}`.toLowerCase().includes(query.toLowerCase()));
  none.hidden = found.length > 0 || !query;
  const states = Object.keys(clusterLooks);
  const sums = states.map((s) => ({ of: clusterLooks[s], n: fleet.clusters.filter((c) => c.state === s).length })).filter((s) => s.n);
  list(legend, sums, (s) => s.of.word, (s) => el("span", {}, mark(s.of), `${s.n} ${s.of.word}`));
  found.sort((a, b) => states.indexOf(a.state) - states.indexOf(b.state) || (a.order?.stage ?? 0) - (b.order?.stage ?? 0));
  list(all, found.map((c) => ({ ...c, events: 0 })), path, tile);
}

// summary returns one line about the work of a cluster. first is its most important problem, if any.
function summary(c, first) {
  const progress = c.rollout && `${c.rollout.updated} of ${c.rollout.machines} machines up to date`;
  const cause = first && first.reason !== "RolloutPaused" && `${subject(first)}: ${first.reason}`;
  const pending = c.pending && (c.pending.reason ?? "not created yet");
  return [cause || c.activity || pending, c.paused && `paused: ${c.paused}`, progress].filter(Boolean).join(", ");
}

function tile(c) {
  const all = machinesOf(c);
  const first = c.problems?.[0] ?? (c.activity ? undefined : c.waits?.[0]);
  const activity = summary(c, first);
  const of = clusterLooks[c.state];
  const ready = all.filter((m) => m.ready).length;
  const part = (n, total, what) => el("span", { class: n < total && "short" }, `${n}/${total} ${what}`);
  return el("li", {}, el("a", { class: "tile", href: `#/${path(c)}`, "data-look": of.look },
    el("span", { class: "tile-name" }, mark(of), el("b", {}, c.name), el("span", { class: "unseen" }, `, ${of.word},`),
      el("span", { class: "faint" }, c.namespace)),
    part(c.etcd.healthy, c.etcd.voters, "voters"), part(ready, all.length, "machines"),
    el("span", { class: "faint" }, `Talos ${arrow(c.talos) ?? "unknown"}, Kubernetes ${arrow(c.kubernetes) ?? "unknown"}`),
    c.order && el("span", { class: "faint" }, `Stage ${stage(c.order)}`),
    activity && el("span", { class: "does" }, activity, " ", since((first ?? c.lock ?? c.rollout)?.since))));
}

function open(name) {
  machine = name;
  showMachine();
  $("machine").showModal();
  $("machine").scrollTop = 0; // The focus moves to the Close button at the end.
}

function showMachine() {
  const c = shownCluster();
  const m = machinesOf(c).find((x) => x.name === machine);
  if (!m) $("machine").close();
  else only($("machine"), { m, events: c.events, lock: c.lock, rollout: c.rollout }, () => details(c, m));
}

// announce updates the live region for screen readers. It reports only new and resolved problems, to avoid constant announcements.
function announce() {
  const now = new Map(fleet.clusters.flatMap((c) => (c.problems ?? []).map((p) => [
    `${path(c)} ${p.object} ${p.reason}`, `${c.name}, ${short(p.object)}: ${p.reason}. ${p.message}`,
  ])));
  if (known) {
    const added = [...now].filter(([key]) => !known.has(key)).map(([, text]) => text);
    const gone = [...known.keys()].filter((key) => !now.has(key)).length;
    if (added.length || gone) $("news").textContent = [...added, gone ? `${count(gone, "problem")} resolved.` : ""].join(" ");
  }
  known = now;
}

// The token is now in a cookie. Remove it from the address bar, where others could see it.
history.replaceState(null, "", location.pathname + location.hash);
window.addEventListener("hashchange", () => { render(); window.scrollTo(0, 0); $("main").focus({ preventScroll: true }); });
$("skip").addEventListener("click", (e) => { e.preventDefault(); $("main").focus(); });
$("machine").addEventListener("close", () => {
  // The button that opened the dialog may have been replaced in the meantime.
  document.querySelector(`#cluster [data-machine="${CSS.escape(machine)}"]`)?.focus();
  machine = undefined;
});
$("machine").addEventListener("click", (e) => { if (e.target === $("machine")) $("machine").close(); });
window.addEventListener("pagehide", () => sessionStorage.setItem(`scroll ${location.hash}`, window.scrollY));
connect((next) => {
  const isFirst = !received;
  received = next;
  render();
  announce();
  // The browser cannot restore the position after a reload, because the page is still empty then.
  if (isFirst) window.scrollTo(0, Number(sessionStorage.getItem(`scroll ${location.hash}`)));
}, render);
