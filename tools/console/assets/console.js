// Adds to pages that work without it: live updates, search while typing, errors inside their form, and the theme.
// All markup comes from the server's templates. This file sets text only.
"use strict";

const root = document.documentElement;
root.dataset.scripted = "";

// Reads a choice of the user, or sets it. A browser may refuse its storage.
function stored(name, value) {
  try {
    if (value) localStorage.setItem(name, value);
    return localStorage.getItem(name);
  } catch {
    return value;
  }
}

// The theme is set before the first paint.
if (stored("ringlog-theme")) root.dataset.theme = stored("ringlog-theme");

function switchTheme() {
  const isDark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = stored("ringlog-theme", isDark ? "light" : "dark");
}

// -- live regions --

const REFRESH_MS = 2000;
const FOCUSABLE = "a[href], button, summary";
// Marks a request that the user has not caused. It does not keep the login alive.
const AUTOMATIC = { "Ringlog-Automatic": "1" };
let loads = 0;

// A click is lost if its button is replaced while it is pressed, and so is the refusal of a form.
const IN_USE = ":popover-open, :active, input:focus, select:focus, textarea:focus, button:disabled, "
  + "form [role=alert]:not([hidden], .dialog *)";
function isInUse(region) {
  const selection = getSelection();
  return region.querySelector(IN_USE) || (!selection.isCollapsed && selection.containsNode(region, true));
}

// Keeps what the user has done inside the region: the focus, open details, and the scrolling of tables.
function replaceRegion(region, fresh) {
  for (const open of region.querySelectorAll("details[open][id]")) {
    fresh.querySelector(`#${CSS.escape(open.id)}`)?.setAttribute("open", "");
  }
  showTimes(fresh);
  if (region.isEqualNode(fresh)) return;
  const focused = region.contains(document.activeElement) && document.activeElement;
  const target = (element) => element.getAttribute("href") ?? element.getAttribute("popovertarget") ?? element.textContent;
  const scrolled = [...region.querySelectorAll(".scroll")].map((table) => table.scrollLeft);
  region.replaceWith(fresh);
  fresh.querySelectorAll(".scroll").forEach((table, at) => { table.scrollLeft = scrolled[at] ?? 0; });
  if (focused) [...fresh.querySelectorAll(FOCUSABLE)].find((element) => target(element) === target(focused))?.focus({ preventScroll: true });
}

function markStale(reason) {
  const banner = document.getElementById("stale");
  banner.hidden = !reason;
  banner.textContent = reason ? `This page is out of date: ${reason}` : "";
}

async function refresh(headers) {
  const load = ++loads;
  try {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(30000), headers: { "Ringlog-Refresh": "1", ...headers } });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (load !== loads) return;
    if (response.status === 401 || response.redirected) return location.reload();
    if (!response.ok) return markStale(page.querySelector(".failure p")?.textContent ?? response.statusText);
    markStale("");
    for (const region of document.querySelectorAll("[data-live][id]")) {
      const fresh = page.getElementById(region.id);
      if (fresh && region.isConnected && !isInUse(region)) replaceRegion(region, fresh);
    }
    showReading();
  } catch {
    if (load === loads) markStale("the broker does not answer.");
  }
}

// A page that is slow to make is loaded less often, so that open tabs cost the broker little.
async function keepFresh(pause) {
  await new Promise((resolve) => setTimeout(resolve, pause));
  const began = performance.now();
  if (!document.hidden) await refresh(AUTOMATIC);
  // A page that takes a second has mostly waited for a broker that hangs, and must not fall far behind just then.
  const took = performance.now() - began;
  keepFresh(Math.max(REFRESH_MS, Math.min(5000, 20 * took), Math.min(30000, 3 * took)));
}

// -- forms --

let typing;
function searchSoon(form) {
  clearTimeout(typing);
  typing = setTimeout(() => {
    const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value !== ""));
    history.replaceState(null, "", `${location.pathname}?${query}`.replace(/\?$/, ""));
    refresh();
  }, 150);
}

// A refusal shows inside the form, which keeps what the user has typed. So does a check that has passed.
async function send(form, button) {
  const banner = form.querySelector("[role=alert]");
  const passed = form.querySelector("[role=status]");
  const action = button?.getAttribute("formaction") ?? form.getAttribute("action");
  const body = new URLSearchParams(new FormData(form, button));
  if (passed) passed.hidden = true;
  if (button) button.disabled = true;
  try {
    const response = await fetch(action, { method: "POST", body, headers: { Accept: "application/json" } });
    if (response.ok && button?.hasAttribute("data-check")) {
      banner.hidden = true;
      passed.hidden = false;
      return;
    }
    if (response.ok) return location.assign(response.headers.get("Ringlog-Next") ?? location.href);
    banner.textContent = await response.json().then((answer) => answer.error.message, () => response.statusText);
  } catch {
    banner.textContent = "The broker did not answer. The change may have been made: reload the page.";
  } finally {
    if (button) button.disabled = false;
  }
  banner.hidden = false;
  // Outside a dialog, the refusal holds back the updates of its region.
  if (!form.closest(".dialog") && form.closest("main[data-refresh] [data-live]")) setTimeout(() => { banner.hidden = true; }, 15000);
}

// Browsers offer navigator.clipboard only over HTTPS and on localhost. The older command works everywhere, if something is selected.
function copyByCommand(button, text) {
  const fill = (event) => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  };
  getSelection().selectAllChildren(button);
  document.addEventListener("copy", fill);
  const isCopied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  getSelection().removeAllRanges();
  if (!isCopied) throw new Error("the browser refuses to copy");
}

// `source` is the text, or a promise of it.
async function copy(button, source = button.parentElement.querySelector("code").textContent) {
  button.dataset.label ??= button.textContent;
  try {
    const text = await source;
    await (navigator.clipboard?.writeText(text) ?? Promise.reject()).catch(() => copyByCommand(button, text));
    button.textContent = "Copied";
  } catch {
    button.textContent = "Not copied";
  }
  setTimeout(() => { button.textContent = button.dataset.label; }, 1500);
}

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (form.getAttribute("method") !== "post" || form.hasAttribute("data-plain")) return;
  event.preventDefault();
  send(form, event.submitter);
});

document.addEventListener("input", (event) => {
  const form = event.target.closest("form[data-instant]");
  if (form) searchSoon(form);
  // The check was of the earlier text.
  event.target.closest("form:has([data-check])")?.querySelector("[role=status]").setAttribute("hidden", "");
});

document.addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (button?.hasAttribute("data-theme-switch")) switchTheme();
  if (button?.hasAttribute("data-copy")) copy(button);
});

// Only the phase of capture sees this event: it does not bubble.
document.addEventListener("toggle", (event) => {
  if (event.newState === "open" && event.target.matches(".dialog") && !event.target.contains(document.activeElement)) {
    event.target.querySelector("input:not([type=hidden]), select, textarea, button").focus();
  }
}, true);

document.addEventListener("keydown", (event) => {
  const search = document.querySelector("input[type=search]");
  if (event.key !== "/" || !search || event.target.matches("input, select, textarea")) return;
  event.preventDefault();
  search.focus();
});

document.addEventListener("DOMContentLoaded", () => {
  if (document.querySelector("main[data-refresh]")) keepFresh(REFRESH_MS);
});
