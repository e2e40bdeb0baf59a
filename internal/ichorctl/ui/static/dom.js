// DOM helpers. Names and messages from machines are untrusted, so strings are always inserted as text nodes. Neither these helpers nor their
// callers may parse a string as HTML.

const svgNames = "http://www.w3.org/2000/svg";

// el creates an element with attributes and children. Falsy children are omitted, and strings become text nodes.
export function el(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

// svg is like el, but creates an SVG element.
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

// swap replaces a node, and preserves the focus and the open state of details elements.
function swap(old, fresh) {
  const at = focusable(old).indexOf(document.activeElement);
  const open = [...old.querySelectorAll("details")].map((d) => d.open);
  fresh.querySelectorAll("details").forEach((d, i) => { d.open = open[i] ?? d.open; });
  if (old.tabIndex === 0 && fresh.matches(canFocus)) fresh.tabIndex = 0;
  old.replaceWith(fresh);
  if (at >= 0) (focusable(fresh)[at] ?? focusable(fresh)[0])?.focus({ preventScroll: true });
}

// list syncs the children of a node with items. It renders only the changed items, because usually one of hundreds of machines changes.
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

// only is like list for a single item.
export function only(parent, item, draw) {
  list(parent, item === undefined ? [] : [item], () => "", draw);
}

// clockSkew is how far the browser clock is ahead of the server clock, in milliseconds.
let clockSkew = 0;

export function setClock(now) { clockSkew = Date.now() - Date.parse(now); }

function ago(at) {
  const seconds = Math.max(0, Math.round((Date.now() - clockSkew - Date.parse(at)) / 1000));
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86400)}d`;
}

// since creates a time element that shows the age of a timestamp. The tick function keeps it current.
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

// short converts a reference such as TalosMachine/cp-1 to "machine cp-1".
export const short = (object) => object.replace(/^Talos/, "").replace("/", " ").replace(/^./, (c) => c.toLowerCase());

// words splits a CamelCase name: LeaveEtcd becomes "leave etcd".
export const words = (name) => name.replace(/([a-z0-9])([A-Z])/g, "$1 $2").toLowerCase();
