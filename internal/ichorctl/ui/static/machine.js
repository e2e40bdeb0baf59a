// The machine details dialog. It is updated while it is open.
import { el, since, words } from "./dom.js";
import { verdict, vmState } from "./cluster.js";
import { labelOf, lookOf, machineLooks, mark } from "./looks.js";

export function details(c, m) {
  const of = machineLooks[lookOf(m)];
  const fact = (name, value) => value && el("div", {}, el("dt", {}, name), el("dd", {}, value));
  const vm = c.vms?.find((v) => v.machine === m.name);
  const events = (c.events ?? []).filter((e) => e.object === `TalosMachine/${m.name}`).slice(0, 5);
  return el("div", {},
    el("div", { class: "title" }, el("h2", { id: "machine-name" }, labelOf(m)), el("p", { class: "state", "data-look": of.look }, mark(of), of.word)),
    m.doing && el("p", {}, el("b", {}, words(m.doing)), " ", since(m.since, "for "), m.message && el("br"), m.message),
    el("dl", { class: "facts" },
      fact("Role", m.role === "controlplane" ? "control plane" : m.role), fact("Stage", m.stage), fact("Address", m.address), fact("Node", m.node),
      fact("Talos", m.talos), fact("etcd", m.etcd), fact("Configuration", m.config && words(m.config)),
      fact("VM", vm?.resource), fact("VM state", vm && vmState(vm)), fact("Class", vm?.class)),
    vm?.message && el("p", {}, vm.message),
    m.removable && el("h3", {}, "Removal preview"), m.removable && verdict(m.removable, "The machine can be removed"),
    m.removable?.verdict === "Ready" && el("p", { class: "faint" }, m.removable.message),
    events.length > 0 && el("h3", {}, "Events"),
    events.length > 0 && el("ul", { class: "plain" }, events.map((e) => el("li", {}, since(e.at, "", " ago"), ` ${words(e.reason)}: ${e.message}`))),
    el("form", { method: "dialog" }, el("button", { class: "close" }, "Close")));
}
