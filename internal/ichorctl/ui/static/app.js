// The page: it keeps the last fleet that it was sent, and shows all clusters or one, as the address says.
import { count, el, list, only, setClock, short, since, tick } from "./dom.js";
import { arrow, draw, frame } from "./cluster.js";
import { clusterLooks, mark } from "./looks.js";
import { details } from "./machine.js";

const $ = (id) => document.getElementById(id);
// A page that hears nothing for so long says that it is old. The server tells the time every ten seconds.
const silence = 25000;
// With fewer clusters than this nobody needs to search.
const searchable = 9;

let fleet;
let shown; // The cluster whose frame there is, as namespace/name.
let parts;
let machine; // The name of the machine that is open.
let heard = 0;
let known; // Problems that were told.
let sought = "";

const path = (c) => `${c.namespace}/${c.name}`;
const shownCluster = () => fleet.clusters.find((c) => path(c) === shown);

function render() {
  if (!fleet) return;
  const asked = location.hash.replace(/^#\//, "");
  const alone = fleet.clusters.length === 1 && !asked; // Of one cluster there is no overview.
  const c = alone ? fleet.clusters[0] : fleet.clusters.find((x) => path(x) === asked);
  const notes = [...(fleet.missing ?? [])];
  if (asked && !c) notes.push(`There is no cluster ${asked} any more, or you may not see it.`);
  if (!fleet.clusters.length && !notes.length) notes.push("There is no cluster here. To see those of all namespaces, start with --all-namespaces.");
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

// tiles are all clusters, those first that need somebody.
function tiles() {
  const root = $("fleet");
  if (!root.firstChild) {
    const find = (e) => { sought = e.target.value; render(); };
    const search = el("input", { type: "search", placeholder: "Name, version or state", input: find });
    root.append(el("h1", {}, "Clusters"), el("p", { class: "legend" }), el("label", { class: "search" }, "Find ", search), el("ul", { class: "tiles" }));
  }
  const [, legend, search, all] = root.children;
  search.hidden = fleet.clusters.length < searchable;
  const found = fleet.clusters.filter((c) => `${path(c)} ${c.talos} ${c.kubernetes} ${c.state}`.toLowerCase().includes(sought.toLowerCase()));
  const states = Object.keys(clusterLooks);
  const sums = states.map((s) => ({ of: clusterLooks[s], n: fleet.clusters.filter((c) => c.state === s).length })).filter((s) => s.n);
  list(legend, sums, (s) => s.of.word, (s) => el("span", {}, mark(s.of), `${s.n} ${s.of.word}`));
  found.sort((a, b) => states.indexOf(a.state) - states.indexOf(b.state));
  list(all, found.map((c) => ({ ...c, events: 0 })), path, tile);
}

function tile(c) {
  const all = [...c.controlPlanes, ...(c.pools ?? []).flatMap((p) => p.machines)];
  const [first, ...more] = c.problems ?? [];
  const does = first ? `${short(first.object)}: ${first.reason}${more.length ? ` and ${more.length} more` : ""}`
    : c.lock ? `${c.lock.for} of ${short(c.lock.holder)}` : c.rollout ? `rollout, ${c.rollout.updated} of ${c.rollout.machines}` : "";
  const of = clusterLooks[c.state];
  const ready = all.filter((m) => m.ready).length;
  const part = (n, total, what) => el("span", { class: n < total && "short" }, `${n}/${total} ${what}`);
  return el("li", {}, el("a", { class: "tile", href: `#/${path(c)}`, "data-look": of.look },
    el("span", { class: "tile-name" }, mark(of), el("b", {}, c.name), el("span", { class: "unseen" }, `, ${of.word},`),
      el("span", { class: "faint" }, c.namespace)),
    part(c.etcd.healthy, c.etcd.voters, "votes"), part(ready, all.length, "machines"),
    el("span", { class: "faint" }, arrow(c.talos)), does && el("span", { class: "does" }, does, " ", since((first ?? c.lock ?? c.rollout)?.since))));
}

function open(name) {
  machine = name;
  showMachine();
  $("machine").showModal();
}

function showMachine() {
  const c = shownCluster();
  const m = [...c.controlPlanes, ...(c.pools ?? []).flatMap((p) => p.machines)].find((x) => x.name === machine);
  if (!m) $("machine").close();
  else only($("machine"), { m, events: c.events, lock: c.lock, rollout: c.rollout }, () => details(c, m));
}

// tell what is new to who does not see it: only problems that come and go, or it never ends.
function tell() {
  const now = new Map(fleet.clusters.flatMap((c) => (c.problems ?? []).map((p) => [
    `${path(c)} ${p.object} ${p.reason}`, `${c.name}, ${short(p.object)}: ${p.reason}. ${p.message}`,
  ])));
  if (known) {
    const came = [...now].filter(([key]) => !known.has(key)).map(([, text]) => text);
    const gone = [...known.keys()].filter((key) => !now.has(key)).length;
    if (came.length || gone) $("news").textContent = [...came, gone ? `${count(gone, "problem")} solved.` : ""].join(" ");
  }
  known = now;
}

function link() {
  const live = Date.now() - heard < silence;
  $("link").dataset.state = live ? "live" : "off";
  const text = live ? "Live" : heard ? "Not connected" : "Connecting";
  if ($("link").textContent !== text) $("link").textContent = text;
  if (heard && !live) trouble("The page is cut off. What you see is from before. If ichorctl ui was ended, start it again, and open the new address.");
  else if ($("trouble").dataset.cut) trouble("");
  $("trouble").dataset.cut = heard && !live ? "yes" : "";
}

function trouble(text) {
  $("trouble").hidden = !text;
  if ($("trouble").textContent !== text) $("trouble").textContent = text;
}

function listen() {
  const events = new EventSource("events");
  events.addEventListener("beat", (e) => { heard = Date.now(); setClock(e.data); link(); });
  events.addEventListener("fleet", (e) => { fleet = JSON.parse(e.data); render(); tell(); });
  events.addEventListener("trouble", (e) => {
    const why = JSON.parse(e.data);
    trouble(why && `The management cluster does not tell. What you see is from before. ${why}`);
  });
  events.addEventListener("error", () => {
    if (events.readyState !== EventSource.CLOSED) return; // It tries again by itself.
    events.close();
    setTimeout(listen, 5000);
  });
}

// The token has done its work: it is in a cookie now, and need not stay where people look over a shoulder.
history.replaceState(null, "", location.pathname + location.hash);
window.addEventListener("hashchange", () => { render(); window.scrollTo(0, 0); $("main").focus({ preventScroll: true }); });
$("skip").addEventListener("click", (e) => { e.preventDefault(); $("main").focus(); });
$("machine").addEventListener("close", () => {
  // The button that opened it may have been drawn anew since.
  document.querySelector(`#cluster [data-machine="${CSS.escape(machine)}"]`)?.focus();
  machine = undefined;
});
$("machine").addEventListener("click", (e) => { if (e.target === $("machine")) $("machine").close(); });
setInterval(() => { tick(); link(); }, 5000);
listen();
