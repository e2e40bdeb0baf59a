// The cluster page: problems, activity, etcd and the control plane, worker pools, VMs, events and removal previews.
import { clock, count, el, list, only, short, since, words } from "./dom.js";
import { clusterLooks, labelOf, lookOf, machineLooks, machinesOf, mark, planLooks } from "./looks.js";
import { ring } from "./ring.js";

// A pool with more machines than this is rendered as a grid of icons, without names.
const namedMachines = 24;

// frame builds the static layout of the cluster page. Its sections are rendered again when their data changes.
export function frame(root) {
  const part = (name, title, tag = "div") => {
    const inside = el(tag, { class: name });
    return [inside, el("section", { class: `part ${name}-part`, "aria-label": title }, el("h2", {}, title), inside)];
  };
  const head = el("div", { class: "head" });
  const [problems, problemsPart] = part("problems", "Needs attention", "ul");
  const [now, nowPart] = part("now", "Activity", "ul");
  const [etcd, etcdPart] = part("etcd", "Control plane and etcd");
  const pools = el("div", { class: "pools" });
  const [vms, vmsPart] = part("vms", "VMs", "ul");
  const [plans, plansPart] = part("plans", "Removal preview", "ul");
  const [events, eventsPart] = part("events", "Events", "ol");
  const picture = el("div", { class: "picture" });
  const controlPlanes = el("ul", { class: "rows" });
  etcd.append(picture, controlPlanes);
  root.replaceChildren(head, problemsPart,
    el("div", { class: "columns" }, el("div", {}, nowPart, etcdPart, pools, vmsPart), el("div", {}, eventsPart, plansPart)));
  return { head, problems, problemsPart, now, picture, controlPlanes, pools, vms, vmsPart, plans, plansPart, events };
}

// draw renders a cluster into its frame. The open callback shows the details of a machine.
export function draw(f, c, open) {
  const withLook = (m) => ({ m, look: lookOf(m), leads: c.etcd.leader === m.name });
  only(f.head, { ...c, events: 0, operations: 0, lock: 0, rollout: 0 }, head);
  f.problemsPart.hidden = !c.problems?.length;
  list(f.problems, c.problems ?? [], (p) => `${p.object} ${p.reason}`, problem);
  list(f.now, activities(c), (g) => g.key, (g) => g.draw(g));
  const labels = Object.fromEntries(c.controlPlanes.map((m) => [m.name, labelOf(m)]));
  only(f.picture, { ...c.etcd, labels }, ring);
  list(f.controlPlanes, c.controlPlanes.map(withLook), (x) => x.m.name, (x) => row(x, open));
  list(f.pools, (c.pools ?? []).map((p) => p.name), (name) => name, poolFrame);
  (c.pools ?? []).forEach((p, i) => pool(f.pools.children[i], p, p.machines.map(withLook), open));
  f.vmsPart.hidden = !c.vms?.length;
  list(f.vms, listedVMs(c.vms ?? []), (v) => v.machine ?? "omitted", vm);
  const listed = removable(c);
  f.plansPart.hidden = !listed.length;
  list(f.plans, listed, (g) => g.key, plan);
  list(f.events, c.events?.length ? c.events : [{ none: true }], (e) => e.none ? "none" : `${e.object} ${e.reason} ${e.message}`, event);
}

function head(c) {
  const all = machinesOf(c);
  const of = clusterLooks[c.state];
  const fact = (name, ...value) => value.some(Boolean) && el("div", {}, el("dt", {}, name), el("dd", {}, ...value));
  return el("div", {},
    el("div", { class: "title" }, el("h1", { id: "name" }, c.name),
      el("p", { class: "state", "data-look": of.look }, mark(of), of.word), el("p", { class: "faint" }, `in ${c.namespace}`)),
    el("dl", { class: "facts" },
      fact("Machines ready", `${all.filter((m) => m.ready).length} of ${all.length}`),
      fact("Talos", arrow(c.talos)), fact("Kubernetes", arrow(c.kubernetes)), fact("API", c.endpoint?.replace(/^https:\/\//, "")),
      fact("Stage", c.order && stage(c.order)), fact("Soak time", c.order?.soak), fact("Followers", c.order?.followers?.toString()),
      fact("Last snapshot", since(c.snapshotAt, "", " ago")),
      fact("Credentials expire", c.credentialsExpireAt?.slice(0, 10))));
}

export const arrow = (versions) => versions?.replaceAll("->", "→");

export const stage = (order) => order.stage + (order.after ? ` after ${order.after}` : "");

export const subject = (p) => short(p.object) + (p.others ? ` and ${p.others} more` : "");

function problem(p) {
  return el("li", {}, mark(clusterLooks[p.state] ?? clusterLooks.Blocked),
    el("div", {}, el("h3", {}, subject(p), " ", el("span", { class: "reason" }, p.reason), " ", since(p.since)), el("p", {}, p.message)));
}

// activities returns all work in progress, each item with its render function.
function activities(c) {
  const all = [];
  const add = (key, draw, data) => all.push({ key, draw, ...data });
  if (c.deleting) add("deleting", () => work("Cluster teardown in progress"));
  if (c.pending) add("pending", (g) => work("The TalosCluster does not exist", reason(g.a), el("p", {}, g.a.message)), { a: c.pending });
  if (c.vmActivity) add("vms", (g) => work("VMs", reason(g.a), el("p", {}, g.a.message)), { a: c.vmActivity });
  for (const p of c.waits ?? []) add(`wait ${p.object} ${p.reason}`, (g) => work(subject(g.p), reason(g.p), el("p", {}, g.p.message)), { p });
  if (c.paused) add("paused", (g) => work("Paused", undefined, el("p", {}, `Disruptions are paused: ${g.why}`), resume(g.how)), { why: c.paused, how: c.resume });
  const leaving = machinesOf(c).filter((m) => m.removal);
  for (const m of leaving) add(`removal ${m.name}`, removal, { m, locked: c.lock?.holder === `TalosMachine/${m.name}` });
  if (c.rollout) add("rollout", rollout, { r: c.rollout });
  for (const o of c.operations ?? []) add(`operation ${o.name}`, operation, { o });
  const listed = [...leaving.map((m) => `TalosMachine/${m.name}`), ...(c.operations ?? []).map((o) => `TalosOperation/${o.name}`)];
  if (c.lock && !listed.includes(c.lock.holder)) add("lock", (g) => work(`lock held by ${short(g.lock.holder)} (${g.lock.for})`, since(g.lock.since, "for ")), { lock: c.lock });
  if (!all.length && c.activity) add("activity", (g) => work(g.text), { text: c.activity });
  if (!all.length) add("none", () => el("li", { class: "faint" }, "No work is in progress."));
  return all;
}

const reason = (activity) => activity.reason && el("span", { class: "reason" }, activity.reason);

const resume = (command) => command && el("p", {}, "To resume, run: ", el("code", {}, command));

function work(title, aside, ...rest) {
  return el("li", {}, el("h3", {}, title[0].toUpperCase() + title.slice(1), " ", aside), ...rest);
}

// steps renders the completed, current and pending steps. The list wraps on narrow screens.
function steps(names, current, border) {
  const at = names.indexOf(current);
  return el("ol", { class: "steps" }, names.map((name, i) => {
    const state = i < at ? "done" : i === at ? "now" : "next";
    const label = { done: "done: ", now: "current: ", next: "pending: " }[state];
    return el("li", { "data-state": state, "data-border": name === border, "aria-current": state === "now" && "step" },
      el("span", { class: "unseen" }, label), words(name), name === border && el("span", { class: "unseen" }, ", point of no return"));
  }));
}

function removal({ m, locked }) {
  const r = m.removal;
  const border = r.steps.includes("LeaveEtcd") ? "LeaveEtcd" : "Reset";
  const way = r.irreversible ? "The removal is past the point of no return." : r.cancel && `${r.cancel}.`;
  return work(`removal of ${labelOf(m)}`, since(r.since, r.step ? "at this step for " : "waiting for "),
    steps(r.steps, r.step, border),
    m.message && el("p", {}, m.stuck ? "The removal needs attention. See above." : m.message),
    el("p", { class: "faint" }, way, locked && " It holds the cluster lock."));
}

function rollout({ r }) {
  const failed = r.failed ?? [];
  return work("rollout", since(r.since, "for "),
    el("div", { class: "meter" }, el("progress", { max: r.machines, value: r.updated, "aria-label": "Up-to-date machines" }),
      el("span", {}, `${r.updated} of ${r.machines}`)),
    r.changing?.length && el("p", {}, `Updating: ${r.changing.join(", ")}`),
    failed.length && el("p", { class: "bad" }, `Failed health checks and reverted: ${failed.join(", ")}`),
    r.message && el("p", {}, r.message));
}

function operation({ o }) {
  const turns = (o.turns ?? []).map((t) => el("li", { "data-state": t.failed ? "failed" : t.ended ? "done" : "now" },
    el("span", { class: "unseen" }, t.failed ? "failed: " : t.ended ? "done: " : "current: "), t.machine, t.failed && `: ${t.failed}`));
  const finished = ["Succeeded", "Failed", "Cancelled", "Rejected"].includes(o.phase);
  return work(`${words(o.kind)} ${o.name}`, since(o.since, `${o.phase.toLowerCase()}${o.progress ? `, ${o.progress}` : ""}, `, " ago"),
    !finished && !o.resume && o.plan && verdict(o.plan),
    !finished && o.plan?.steps?.length && el("p", { class: "faint" }, `Steps for each machine: ${o.plan.steps.map(words).join(" → ")}`),
    turns.length > 0 && el("ol", { class: "steps" }, turns),
    o.message && o.message !== o.plan?.message && el("p", {}, o.message), resume(o.resume));
}

export function verdict(p, allowed = "Ready to continue") {
  const ready = p.verdict === "Ready";
  return el("div", { class: "verdict" },
    el("p", {}, mark(planLooks[p.verdict]),
      ready ? allowed : `Blocked: ${words(p.reason ?? "")}`),
    !ready && p.message && el("p", {}, p.message), !ready && p.wayOut && el("p", {}, p.wayOut));
}

// doing returns the short status of a machine. Crossplane's reason Unavailable only repeats that the machine is not ready.
function doing(m, look) {
  if (m.doing === "Unavailable") return machineLooks.unready.word;
  return m.doing ? words(m.doing) : machineLooks[look].word;
}

// row renders a control plane machine as a button that opens its details.
function row({ m, look, leads }, open) {
  const of = machineLooks[look];
  const etcd = leads ? "etcd leader" : { voter: "voter", learner: "learner", absent: "not an etcd member" }[m.etcd] ?? m.etcd;
  return el("li", {}, el("button", { type: "button", class: "row", "data-machine": m.name, click: () => open(m.name) },
    mark(of), el("b", {}, labelOf(m)), el("span", {}, doing(m, look), " ", m.doing && since(m.since)),
    el("span", { class: "faint" }, etcd), el("span", { class: "faint" }, m.talos)));
}

function poolFrame(name) {
  const bar = el("div", { class: "cells", role: "toolbar", keydown: moveFocus });
  return el("section", { class: "part" }, el("h2", {}, name, " ", el("span", { class: "faint" })), el("p", { class: "legend" }), bar);
}

function pool(part, p, machines, open) {
  const [title, legend, bar] = part.children;
  const many = machines.length > namedMachines;
  const sums = Object.entries(machineLooks).map(([look, of]) => ({ of, n: machines.filter((x) => x.look === look).length })).filter((s) => s.n);
  const ready = p.machines.filter((m) => m.ready).length;
  only(title.lastChild, `${ready} of ${count(machines.length, "worker")} ready`, (text) => el("span", {}, text));
  legend.hidden = sums.length === 1 && ready === machines.length;
  list(legend, sums, (s) => s.of.word, (s) => el("span", {}, mark(s.of), `${s.n} ${s.of.word}`));
  bar.setAttribute("aria-label", `${p.name}: ${count(machines.length, "worker")}. Use the arrow keys to move between workers`);
  bar.classList.toggle("many", many);
  list(bar, machines.map((x) => ({ ...x, many })), (x) => x.m.name, (x) => cell(x, open));
  if (!bar.querySelector("[tabindex='0']") && bar.firstChild) bar.firstChild.tabIndex = 0;
}

function cell({ m, look, many }, open) {
  const of = machineLooks[look];
  const label = doing(m, look);
  const button = { type: "button", class: "cell", tabindex: -1, "data-look": of.look, "data-machine": m.name, click: () => open(m.name) };
  if (many) return el("button", { ...button, "aria-label": `${labelOf(m)}, ${label}`, title: `${labelOf(m)}: ${label}` }, look === "ready" ? "" : of.mark);
  return el("button", button, mark(of), el("b", {}, labelOf(m)), el("span", { class: "faint" }, label));
}

const isIdle = (v) => v.hasMachine && !v.outdated && (v.state ?? "Running") === "Running";

// listedVMs returns the VMs to render. In a large cluster, one item stands for all idle worker VMs.
function listedVMs(all) {
  const listed = all.length > namedMachines ? all.filter((v) => !v.pool || !isIdle(v)) : all;
  return listed.length < all.length ? [...listed, { omitted: all.length - listed.length }] : listed;
}

export const vmState = (v) => [v.state ?? "unknown", v.outdated && "outdated", !v.hasMachine && "no TalosMachine"].filter(Boolean).join(", ");

function vm(v) {
  if (v.omitted) return el("li", { class: "faint" }, `${count(v.omitted, "worker VM")} not shown. Select a worker to see its VM.`);
  const look = v.stuck ? "stuck" : !v.state ? "silent" : isIdle(v) ? "ready" : "changing";
  return el("li", {}, mark(machineLooks[look]), el("b", {}, v.machine), el("span", {}, vmState(v)),
    el("span", { class: "faint" }, v.resource), el("span", { class: "faint" }, v.address));
}

// moveFocus handles the arrow keys in a pool, so that even 500 machines are a single tab stop.
function moveFocus(e) {
  const all = [...e.currentTarget.children];
  const at = all.indexOf(document.activeElement);
  const inRow = all.filter((b) => b.offsetTop === all[0].offsetTop).length;
  const by = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -inRow, ArrowDown: inRow, Home: -at, End: all.length - 1 - at }[e.key];
  const next = all[at + by];
  if (at < 0 || by === undefined || !next) return;
  e.preventDefault();
  all[at].tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
}

// removable groups machines by role and by the result of their removal check.
function removable(c) {
  const groups = new Map();
  for (const m of machinesOf(c)) {
    if (!m.removable) continue;
    const key = `${m.role} ${m.removable.verdict} ${m.removable.verdict === "Ready" || m.removable.reason}`;
    if (!groups.has(key)) groups.set(key, { key, plan: m.removable, names: [] });
    groups.get(key).names.push(labelOf(m));
  }
  return [...groups.values()];
}

function plan({ plan: p, names }) {
  const ready = p.verdict === "Ready";
  const who = names.length > 4 ? `${names.slice(0, 3).join(", ")} and ${names.length - 3} more` : names.join(", ");
  return el("li", {}, el("details", {},
    el("summary", {}, mark(planLooks[p.verdict]), el("b", {}, who), " ",
      el("span", {}, ready ? "can be removed" : p.reason === "BelowDeclaredCount" ? "needs a replacement first" : `cannot be removed now: ${words(p.reason)}`)),
    el("p", {}, p.message)));
}

function event(e) {
  if (e.none) return el("li", { class: "faint" }, "No recent events. Kubernetes retains events for one hour.");
  return el("li", { "data-look": e.warning && "bad" },
    el("time", { datetime: e.at, title: new Date(e.at).toLocaleString() }, clock(e.at)),
    el("div", {}, el("h3", {}, e.warning && mark(machineLooks.stuck), e.warning && el("span", { class: "unseen" }, "Warning: "), short(e.object), " ",
      el("span", { class: "reason" }, e.reason), e.count > 1 && el("span", { class: "reason" }, `, ${e.count} times`)), el("p", {}, e.message)));
}
