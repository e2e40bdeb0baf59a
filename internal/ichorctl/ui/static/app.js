// Entry point of the web UI. It holds the latest fleet from the server and renders all clusters or one cluster, depending on the URL.
import { count, el, list, only, setClock, short, since, tick } from "./dom.js";
import { arrow, draw, frame } from "./cluster.js";
import { clusterLooks, mark } from "./looks.js";
import { details } from "./machine.js";

const $ = (id) => document.getElementById(id);
// The data counts as stale after this many milliseconds without a heartbeat. The server sends a heartbeat every ten seconds.
const staleAfter = 25000;
// The search field is hidden with fewer clusters than this.
const minSearchClusters = 9;

let fleet;
let shown; // The displayed cluster, as namespace/name.
let parts;
let machine; // The name of the machine in the open dialog.
let lastHeartbeat = 0;
let known; // The problems that were already announced.
let query = "";

const path = (c) => `${c.namespace}/${c.name}`;
const shownCluster = () => fleet.clusters.find((c) => path(c) === shown);

function render() {
  if (!fleet) return;
  const requested = location.hash.replace(/^#\//, "");
  const alone = fleet.clusters.length === 1 && !requested; // Skip the cluster list if there is only one cluster.
  const c = alone ? fleet.clusters[0] : fleet.clusters.find((x) => path(x) === requested);
  const notes = [...(fleet.missing ?? [])];
  if (requested && !c) notes.push(`Cluster ${requested} does not exist, or you do not have permission to read it.`);
  if (!fleet.clusters.length && !notes.length) notes.push("No clusters found. To list clusters in all namespaces, run ichorctl ui with --all-namespaces.");
  list($("notes"), notes, (text) => text, (text) => el("p", { class: "note" }, text));
  $("fleet").hidden = Boolean(c);
  $("cluster").hidden = !c;
  $("here").textContent = c ? c.name : "";
  const problems = (c ? [c] : fleet.clusters).flatMap((x) => x.problems ?? []).length;
  document.title = `${problems ? `(${problems}!) ` : ""}${c ? c.name : "Clusters"}`;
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
  if (machine) showMachine();
}

// tiles renders the cluster list, with the clusters that need attention first.
function tiles() {
  const root = $("fleet");
  if (!root.firstChild) {
    const find = (e) => { query = e.target.value; render(); };
    const search = el("input", { type: "search", placeholder: "Name, version or state", input: find });
    root.append(el("h1", {}, "Clusters"), el("p", { class: "legend" }), el("label", { class: "search" }, "Search ", search), el("ul", { class: "tiles" }));
  }
  const [, legend, search, all] = root.children;
  search.hidden = fleet.clusters.length < minSearchClusters;
  const found = fleet.clusters.filter((c) => `${path(c)} ${c.talos} ${c.kubernetes} ${c.state}`.toLowerCase().includes(query.toLowerCase()));
  const states = Object.keys(clusterLooks);
  const sums = states.map((s) => ({ of: clusterLooks[s], n: fleet.clusters.filter((c) => c.state === s).length })).filter((s) => s.n);
  list(legend, sums, (s) => s.of.word, (s) => el("span", {}, mark(s.of), `${s.n} ${s.of.word}`));
  found.sort((a, b) => states.indexOf(a.state) - states.indexOf(b.state));
  list(all, found.map((c) => ({ ...c, events: 0 })), path, tile);
}

function tile(c) {
  const all = [...c.controlPlanes, ...(c.pools ?? []).flatMap((p) => p.machines)];
  const [first, ...more] = c.problems ?? [];
  const activity = first ? `${short(first.object)}: ${first.reason}${more.length ? ` and ${more.length} more` : ""}`
    : c.lock ? `lock held by ${short(c.lock.holder)} (${c.lock.for})` : c.rollout ? `rollout, ${c.rollout.updated} of ${c.rollout.machines}`
    : c.pending ? c.pending.reason ?? "not created yet" : c.vmActivity ? `VMs: ${c.vmActivity.reason}` : "";
  const of = clusterLooks[c.state];
  const ready = all.filter((m) => m.ready).length;
  const part = (n, total, what) => el("span", { class: n < total && "short" }, `${n}/${total} ${what}`);
  return el("li", {}, el("a", { class: "tile", href: `#/${path(c)}`, "data-look": of.look },
    el("span", { class: "tile-name" }, mark(of), el("b", {}, c.name), el("span", { class: "unseen" }, `, ${of.word},`),
      el("span", { class: "faint" }, c.namespace)),
    part(c.etcd.healthy, c.etcd.voters, "voters"), part(ready, all.length, "machines"),
    el("span", { class: "faint" }, arrow(c.talos)), activity && el("span", { class: "does" }, activity, " ", since((first ?? c.lock ?? c.rollout)?.since))));
}

function open(name) {
  machine = name;
  showMachine();
  $("machine").showModal();
  $("machine").scrollTop = 0; // The focus moves to the Close button at the end.
}

function showMachine() {
  const c = shownCluster();
  const m = [...c.controlPlanes, ...(c.pools ?? []).flatMap((p) => p.machines)].find((x) => x.name === machine);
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

function link() {
  const live = Date.now() - lastHeartbeat < staleAfter;
  $("link").dataset.state = live ? "live" : "off";
  const text = live ? "Live" : lastHeartbeat ? "Not connected" : "Connecting";
  if ($("link").textContent !== text) $("link").textContent = text;
  if (lastHeartbeat && !live) trouble("Connection lost. The data may be stale. If ichorctl ui has stopped, restart it and open the new URL.");
  else if ($("trouble").dataset.cut) trouble("");
  $("trouble").dataset.cut = lastHeartbeat && !live ? "yes" : "";
}

function trouble(text) {
  $("trouble").hidden = !text;
  if ($("trouble").textContent !== text) $("trouble").textContent = text;
}

function listen() {
  const events = new EventSource("events");
  events.addEventListener("beat", (e) => { lastHeartbeat = Date.now(); setClock(e.data); link(); });
  events.addEventListener("fleet", (e) => { fleet = JSON.parse(e.data); render(); announce(); });
  events.addEventListener("trouble", (e) => {
    const why = JSON.parse(e.data);
    trouble(why && `Cannot read the management cluster. The data may be stale. ${why}`);
  });
  events.addEventListener("error", () => {
    if (events.readyState !== EventSource.CLOSED) return; // The browser reconnects automatically.
    events.close();
    setTimeout(listen, 5000);
  });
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
setInterval(() => { tick(); link(); }, 5000);
listen();
