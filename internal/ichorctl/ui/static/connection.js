// The event stream from the server, and whether the data on the page is current.
import { setClock, tick } from "./dom.js";

const $ = (id) => document.getElementById(id);
// The data counts as stale after this many milliseconds without a heartbeat. The server sends a heartbeat every three seconds.
const staleAfter = 8000;

let lastHeartbeat = 0;
let isBroken = false;
let readError = "";
let onChange;

// trouble returns why the data may be stale, or an empty string.
export function trouble() {
  if (lastHeartbeat && (isBroken || Date.now() - lastHeartbeat > staleAfter)) {
    return "Connection lost. The data may be stale. If ichorctl ui has stopped, restart it and open the new URL.";
  }
  return readError && `Cannot read the management cluster. The data may be stale. ${readError}`;
}

function update() {
  const text = trouble();
  const label = text ? "Not current" : lastHeartbeat ? "Live" : "Connecting";
  $("link").dataset.state = label === "Live" ? "live" : "off";
  if ($("link").textContent !== label) $("link").textContent = label;
  if ($("trouble").textContent === text) return;
  $("trouble").hidden = !text;
  $("trouble").textContent = text;
  onChange();
}

function listen(onFleet) {
  const events = new EventSource("events");
  events.addEventListener("open", () => { readError = ""; });
  events.addEventListener("beat", (e) => { lastHeartbeat = Date.now(); isBroken = false; setClock(e.data); update(); });
  events.addEventListener("fleet", (e) => onFleet(JSON.parse(e.data)));
  events.addEventListener("trouble", (e) => { readError = JSON.parse(e.data); update(); });
  events.addEventListener("error", () => {
    isBroken = true;
    update();
    if (events.readyState === EventSource.CLOSED) setTimeout(() => listen(onFleet), 5000); // Otherwise the browser reconnects.
  });
}

// connect calls onFleet with each new fleet, and onTrouble when the data becomes stale or current. Ages stop while the data is stale.
export function connect(onFleet, onTrouble) {
  onChange = onTrouble;
  setInterval(() => { update(); if (!trouble()) tick(); }, 2000);
  listen(onFleet);
}
