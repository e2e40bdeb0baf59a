// A ring diagram of the etcd members with their role and health. The control plane list next to it shows the same information as text.
import { count, svg } from "./dom.js";

const middle = { x: 180, y: 126 };
const radius = 78;

export function ring(etcd) {
  const members = etcd.members ?? [];
  const drawing = svg("svg", { viewBox: "0 0 360 232", class: "ring", role: "img", "aria-label": inWords(etcd) });
  drawing.append(svg("circle", { cx: middle.x, cy: middle.y, r: radius, class: "track" }));
  members.forEach((m, i) => drawing.append(member(m, etcd.labels[m.machine] ?? (m.machine || m.id), (2 * Math.PI * i) / members.length - Math.PI / 2)));
  const lines = etcd.voters
    ? [`${etcd.healthy} of ${etcd.voters}`, "voters healthy", `quorum ${etcd.quorum}`, etcd.term ? `term ${etcd.term}` : ""]
    : ["–", "no known voters"];
  lines.filter(Boolean).forEach((line, i) => {
    drawing.append(svg("text", { x: middle.x, y: middle.y - 14 + 17 * i + (i ? 3 : 0), class: i ? "small" : "large" }, line));
  });
  return drawing;
}

function inWords(etcd) {
  if (!etcd.voters) return "etcd: no known voters";
  const led = etcd.leader ? `, led by ${etcd.leader}` : ", without a leader";
  return `etcd: ${etcd.healthy} of ${count(etcd.voters, "voter")} healthy, quorum ${etcd.quorum}${led}${etcd.term ? ` in term ${etcd.term}` : ""}`;
}

// fit shortens a name to the space beside the ring. The end of a name is the part that differs between machines.
const fit = (name, length) => (name.length > length ? `…${name.slice(1 - length)}` : name);

function member(m, name, angle) {
  const x = middle.x + radius * Math.cos(angle);
  const y = middle.y + radius * Math.sin(angle);
  const side = Math.abs(Math.cos(angle)) < 0.2 ? 0 : Math.sign(Math.cos(angle));
  const at = side === 0 ? { x, y: y + (Math.sin(angle) < 0 ? -24 : 32) } : { x: x + side * 24, y: y - 1 };
  const look = m.healthy === "yes" && !(m.alarms ?? []).length ? "good" : m.healthy === "unknown" ? "odd" : "bad";
  const role = m.leader ? "leader" : m.learner ? "learner" : "voter";
  const inside = { good: m.leader ? "★" : "✓", odd: "?", bad: "!" }[look];
  return svg("g", { class: "member", "data-look": look, "data-role": role }, svg("title", {}, name),
    m.leader && svg("circle", { cx: x, cy: y, r: 20, class: "crown" }),
    svg("circle", { cx: x, cy: y, r: 15, class: "dot" }),
    svg("text", { x, y: y + 5, class: "inside" }, inside),
    svg("text", { ...at, class: "name", "data-side": side }, fit(name, side === 0 ? 28 : 9),
      side === 0 ? svg("tspan", { class: "small" }, `  ${role}`) : svg("tspan", { x: at.x, dy: 15, class: "small" }, role)));
}
