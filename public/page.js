/**
 * Live updates, and the notice that a server has stopped answering. Pages are readable without this script.
 *
 * When the server reports a change, the script fetches the page again. It patches the DOM node by node to preserve
 * focus, selection, open details and selected tabs.
 */

const main = /** @type {HTMLElement} */ (document.getElementById("main"));
/** Only a live page has this status line. */
const line = document.getElementById("line");
const spoken = /** @type {HTMLElement} */ (document.getElementById("spoken"));

/** Browsers do not reconnect after a response that is not a stream, such as a proxy's 502, so we retry ourselves. */
const RETRY_MS = 5000;
const UPDATE_TIMEOUT_MS = 15_000;
/** The server sends an event at least every 3 s. */
const SILENT_MS = 8000;
const PING_MS = 3000;

/**
 * @param {string} text
 * @param {"good" | "bad" | ""} tone
 */
function setStatus(text, tone) {
  if (line === null || line.textContent === text) return;
  line.textContent = text;
  line.className = tone;
}

/** @type {EventSource | undefined} */
let events;
/** @type {ReturnType<typeof setTimeout> | undefined} */
let retryTimer;

function listen() {
  clearTimeout(retryTimer);
  events?.close();
  // A browser opens only six HTTP/1.1 connections to a host, so six hidden tabs would otherwise block all others.
  if (document.hidden) return stopWatching();
  silenceTimer ??= setTimeout(showSilence, SILENT_MS);
  if (line === null) {
    retryTimer = setTimeout(() => void ping(), PING_MS);
    return;
  }
  const source = new EventSource(location.pathname);
  events = source;
  source.addEventListener("change", () => void updateWhileStale());
  source.addEventListener("alive", () => {
    if (!isUpdating) noteAnswer();
  });
  source.addEventListener("error", () => {
    setStatus("Reconnecting…", "bad");
    if (source.readyState === EventSource.CLOSED) retryTimer = setTimeout(listen, RETRY_MS);
  });
}

/** A page without updates asks for its icon, which costs the server next to nothing. */
async function ping() {
  listen();
  const { href } = /** @type {HTMLLinkElement} */ (document.querySelector("link[rel=icon]"));
  const request = fetch(href, { method: "HEAD", cache: "no-store", signal: AbortSignal.timeout(RETRY_MS) });
  if (
    !(await request.then(
      ({ status }) => status < 500,
      () => false,
    ))
  )
    return;
  restoreHeading?.();
  restoreHeading = undefined;
  noteAnswer();
}

/** @type {ReturnType<typeof setTimeout> | undefined} */
let silenceTimer;
/** When the page was last known to be current. */
let answeredAt = new Date();
/**
 * Set while the heading shows the silence.
 * @type {(() => void) | undefined}
 */
let restoreHeading;

function noteAnswer() {
  answeredAt = new Date();
  stopWatching();
  if (!document.hidden) silenceTimer = setTimeout(showSilence, SILENT_MS);
}

function stopWatching() {
  clearTimeout(silenceTimer);
  silenceTimer = undefined;
}

/** Replaces the heading, which would otherwise say "Healthy" of a server that hangs. The next answer restores it. */
function showSilence() {
  const heading = main.querySelector("h1");
  if (heading !== null && restoreHeading === undefined) {
    const verdict = heading.closest(".verdict");
    const original = (verdict ?? heading).cloneNode(true);
    const { title } = document;
    restoreHeading = () => {
      (verdict ?? heading).replaceWith(original);
      document.title = title;
    };
    const detail = document.createElement("p");
    detail.append(`This page is out of date. It last said: ${heading.textContent}.`);
    const others = [...main.querySelectorAll(".nodes b > a")];
    if (others.length > 0)
      detail.append(" Try another member:", ...others.flatMap((link) => [" ", link.cloneNode(true)]));
    verdict?.setAttribute("class", "verdict warning");
    verdict?.querySelector(".icon path")?.setAttribute("d", "M12 6.5v6.5m0 4.4v.1");
    verdict?.querySelector("p")?.replaceWith(detail);
    const subject = verdict === null ? ` · ${heading.textContent}` : "";
    heading.textContent = `No answer since ${answeredAt.toLocaleTimeString()}${subject}`;
    announce(heading.textContent);
  }
  setStatus("Reconnecting…", "bad");
  // A connection to a machine that has vanished reports no error, so only a new one can find it again.
  stopWatching();
  listen();
}

/** @param {string} heading */
function announce(heading) {
  spoken.textContent = heading;
  document.title = `${heading} · quorate`;
}

let isStale = false;
let isUpdating = false;

/** Fetches one update at a time, so that an older one never replaces a newer one. */
async function updateWhileStale() {
  isStale = true;
  if (isUpdating) return;
  isUpdating = true;
  try {
    while (isStale) {
      isStale = false;
      await update();
    }
  } catch {
    setStatus("Reconnecting…", "bad");
    events?.close();
    clearTimeout(retryTimer);
    retryTimer = setTimeout(listen, RETRY_MS);
  }
  isUpdating = false;
}

async function update() {
  const response = await fetch(location.pathname, {
    headers: { Accept: "text/html" },
    signal: AbortSignal.timeout(UPDATE_TIMEOUT_MS),
  });
  const next = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("main");
  const isGone = response.status === 404;
  if (next === null || !(response.ok || isGone)) throw new Error(`the update has status ${response.status}`);
  show(next);
  restoreHeading = undefined;
  noteAnswer();
  if (isGone) {
    stopWatching();
    events?.close();
    document.removeEventListener("visibilitychange", listen);
    setStatus("", "");
  } else if (events?.readyState === EventSource.OPEN) setStatus("Updates live", "good");
}

/** @param {HTMLElement} next */
function show(next) {
  const before = main.querySelector("h1")?.textContent;
  const selected = [...main.querySelectorAll(".tabs input:checked")];
  patch(next, main);
  // Each group falls back to its first tab if the selected one is gone.
  for (const tab of [...main.querySelectorAll(".tabs > :first-child > input"), ...selected])
    if (tab instanceof HTMLInputElement) tab.checked = true;
  const after = main.querySelector("h1")?.textContent ?? "";
  if (after !== before) announce(after);
}

/**
 * Makes the children of `old` match those of `next`, leaving equal nodes untouched. An element with an ID survives
 * when its siblings come or go.
 * @param {Node} next
 * @param {Node} old
 */
function patch(next, old) {
  const wanted = [...next.childNodes];
  const ids = new Set(["", ...wanted.map(idOf)]);
  for (const gone of [...old.childNodes].filter((node) => !ids.has(idOf(node)))) gone.remove();
  for (const [at, node] of wanted.entries()) {
    const current = old.childNodes[at];
    if (current === undefined || idOf(current) !== idOf(node)) old.insertBefore(node, current ?? null);
    else if (current.nodeName !== node.nodeName) old.replaceChild(node, current);
    else if (node instanceof Element && current instanceof Element) {
      patchAttributes(node, current);
      patch(node, current);
    } else if (current.nodeValue !== node.nodeValue) current.nodeValue = node.nodeValue;
  }
  for (const rest of [...old.childNodes].slice(wanted.length)) rest.remove();
}

/** @param {Node} node */
function idOf(node) {
  return node instanceof Element ? node.id : "";
}

/**
 * @param {Element} next
 * @param {Element} old
 */
function patchAttributes(next, old) {
  // The user decides which details are open.
  const names = new Set([...next.getAttributeNames(), ...old.getAttributeNames()]);
  names.delete("open");
  for (const name of names) {
    const value = next.getAttribute(name);
    if (value === null) old.removeAttribute(name);
    else if (value !== old.getAttribute(name)) old.setAttribute(name, value);
  }
}

document.addEventListener("visibilitychange", listen);
listen();
