// Small helpers to draw with. Names and messages come from whoever runs a machine, so text only ever becomes text: nothing here, nor in what
// uses it, makes elements of a string.

const svgNames = "http://www.w3.org/2000/svg";

// el makes an element with attributes and children. A child that is false, 0 or nothing is left out, and a string is text.
export function el(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

// svg does the same for a drawing.
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS(svgNames, tag), attributes, children);
}

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") node.addEventListener(name, value);
    else if (value !== undefined && value !== null && value !== false) node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...children.flat().filter(Boolean));
  return node;
}

const canFocus = "a[href], button, summary, input";

function focusable(node) {
  return [...(node.matches(canFocus) ? [node] : []), ...node.querySelectorAll(canFocus)];
}

// swap puts a node in the place of another, and leaves focus and open details where they were.
function swap(old, fresh) {
  const at = focusable(old).indexOf(document.activeElement);
  const open = [...old.querySelectorAll("details")].map((d) => d.open);
  fresh.querySelectorAll("details").forEach((d, i) => { d.open = open[i] ?? d.open; });
  if (old.tabIndex === 0 && fresh.matches(canFocus)) fresh.tabIndex = 0;
  old.replaceWith(fresh);
  if (at >= 0) (focusable(fresh)[at] ?? focusable(fresh)[0])?.focus({ preventScroll: true });
}

// list keeps the children of a node as items say, and draws only those anew that changed: of 500 machines mostly one does.
export function list(parent, items, key, draw) {
  const before = parent.drawn ?? new Map();
  parent.drawn = new Map();
  let next = parent.firstChild;
  for (const item of items) {
    const name = key(item);
    const data = JSON.stringify(item);
    let entry = before.get(name);
    before.delete(name);
    if (!entry) {
      entry = { data, node: draw(item) };
    } else if (entry.data !== data) {
      const fresh = draw(item);
      if (next === entry.node) next = fresh;
      swap(entry.node, fresh);
      entry = { data, node: fresh };
    }
    parent.drawn.set(name, entry);
    if (entry.node === next) next = next.nextSibling;
    else parent.insertBefore(entry.node, next);
  }
  for (const gone of before.values()) gone.node.remove();
}

// only draws one thing, and draws it anew if it changed.
export function only(parent, item, draw) {
  list(parent, item === undefined ? [] : [item], () => "", draw);
}

// behind is how far the clock of this machine is ahead of the one that the times are from.
let behind = 0;

export function setClock(now) { behind = Date.now() - Date.parse(now); }

function ago(at) {
  const seconds = Math.max(0, Math.round((Date.now() - behind - Date.parse(at)) / 1000));
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86400)}d`;
}

// since is how long ago something was. It goes on by itself.
export function since(at, before = "", after = "") {
  if (!at) return undefined;
  return el("time", { datetime: at, title: new Date(at).toLocaleString(), "data-before": before, "data-after": after }, before + ago(at) + after);
}

export function tick() {
  for (const t of document.querySelectorAll("time[data-before]")) {
    const text = t.dataset.before + ago(t.dateTime) + t.dataset.after;
    if (t.textContent !== text) t.textContent = text;
  }
}

export function clock(at) {
  return new Date(at).toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
}

export const count = (n, what) => `${n} ${what}${n === 1 ? "" : "s"}`;

// short is an object as people say it: machine cp-1.
export const short = (object) => object.replace(/^Talos/, "").replace("/", " ").replace(/^./, (c) => c.toLowerCase());

// words makes a sentence of a name: LeaveEtcd becomes "leave etcd".
export const words = (name) => name.replace(/([a-z0-9])([A-Z])/g, "$1 $2").toLowerCase();
