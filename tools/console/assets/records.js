// The section Records: a search that continues by itself, the live tail, and copying. Rows come from the server's templates.

const TAIL_ROWS_MAX = 500;
const TAIL_RETRY_MS = 2000;

// -- search --

let searching = null;

function stopSearch() {
  searching?.abort();
  searching = null;
  root.removeAttribute("data-searching");
}

function warnOfRecords(text, id) {
  if ([...document.getElementById("records-warnings").children].some((warning) => warning.textContent === text)) return;
  const banner = Object.assign(document.createElement("div"), { className: "banner warn", textContent: text });
  if (id) banner.id = id;
  document.getElementById("records-warnings").append(banner);
}

// Takes the rows, the progress and the next link from one further request of the search.
function addSearched(page) {
  const { prepend, onward } = document.getElementById("records-progress").dataset;
  const rows = [...page.getElementById("records").children];
  document.getElementById("records")[prepend === undefined ? "append" : "prepend"](...rows);
  const warnings = document.getElementById("records-warnings");
  // The last request knows the fields of all records that were read.
  document.getElementById("records-unseen")?.remove();
  const known = [...warnings.children].map((warning) => warning.textContent);
  warnings.append(...[...page.getElementById("records-warnings").children].filter((warning) => !known.includes(warning.textContent)));
  for (const id of ["records-none", onward]) document.getElementById(id).replaceWith(page.getElementById(id));
  // In a topic without subjects, only the records tell that there is something to decode.
  if (page.querySelector("#records-offers[data-decoded]") && !document.querySelector("#records-offers[data-decoded]")) {
    for (const id of ["records-offers", "same"]) document.getElementById(id).replaceWith(page.getElementById(id));
  }

  // The button stays in place, or a click that began on it would be lost.
  const [progress, fresh] = [document, page].map((each) => each.getElementById("records-progress"));
  if (!fresh.dataset.next) return progress.replaceWith(fresh);
  progress.dataset.next = fresh.dataset.next;
  for (const part of ["[role=status]", ".bar", ".onward"]) progress.querySelector(part).replaceWith(fresh.querySelector(part));
}

async function continueSearch() {
  const next = () => document.getElementById("records-progress")?.dataset.next;
  if (!next() || searching) return;
  const { signal } = (searching = new AbortController());
  root.setAttribute("data-searching", "");
  try {
    while (next()) {
      const response = await fetch(next(), { signal });
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      if (signal.aborted) return;
      if (!page.getElementById("records")) {
        const reason = page.querySelector(".failure p, .records-query [role=alert]")?.textContent;
        warnOfRecords(`The search has stopped: ${reason ?? "reload the page."}`);
        break;
      }
      addSearched(page);
    }
  } catch {
    if (signal.aborted) return;
    warnOfRecords("The search has stopped: the broker does not answer.");
  }
  stopSearch();
}

// -- live tail --

// EventSource would hide the reason of a refusal, and would take events faster than the page shows them.
async function* serverEvents(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ; ) {
    const { value, done } = await reader.read();
    if (done) return;
    const events = (rest + value).split("\n\n");
    rest = events.pop();
    for (const event of events) if (event.startsWith("data: ")) yield JSON.parse(event.slice(6));
  }
}

class Tail {
  constructor(status) {
    this.status = status;
    this.address = new URL(status.dataset.events, location.href);
    this.skipped = 0;
    this.isPaused = false;
    const pause = document.getElementById("records-pause");
    pause.addEventListener("click", () => {
      this.isPaused = !this.isPaused;
      pause.textContent = this.isPaused ? "Resume" : "Pause";
      this.restart();
    });
    // A browser has six connections to a host, so a hidden tab gives up its own.
    document.addEventListener("visibilitychange", () => this.restart());
    this.restart();
  }

  say(state, text) {
    this.status.dataset.state = state;
    const label = this.status.querySelector("[role=status]");
    if (label.textContent !== text) label.textContent = text;
  }

  async restart() {
    this.reading?.abort();
    if (this.isPaused || document.hidden) return this.say("paused", "Paused");
    const { signal } = (this.reading = new AbortController());
    this.say("waiting", "Connecting");
    while (!signal.aborted) {
      const refusal = await this.read(signal).catch(() => null);
      if (signal.aborted) return;
      if (refusal?.isFinal) return this.say("failed", `Stopped: ${refusal.message}`);
      this.say("waiting", `Waiting: ${refusal?.message ?? "the broker does not answer"}`);
      await new Promise((resolve) => setTimeout(resolve, TAIL_RETRY_MS));
    }
  }

  // Returns the reason of the end, if the server has named one.
  async read(signal) {
    const response = await fetch(this.address, { signal, headers: { Accept: "application/json", ...AUTOMATIC } });
    if (!response.ok) return { ...(await response.json()).error, isFinal: response.status < 500 && response.status !== 429 };
    for await (const event of serverEvents(response)) {
      if (signal.aborted) break;
      if (event.error) return { ...event.error, isFinal: true };
      this.say(event.waiting ? "waiting" : "following", event.waiting ? `Waiting: ${event.waiting}` : "Following");
      if (event.warning) warnOfRecords(event.warning);
      if (event.after) this.add(event);
    }
    return null;
  }

  add({ rows, skipped, after, unseen, field_warning: warning }) {
    this.address.searchParams.set("after", after);
    this.address.searchParams.delete("unseen");
    for (const name of unseen) this.address.searchParams.append("unseen", name);
    const shown = document.getElementById("records-unseen");
    if (shown?.textContent !== warning) shown?.remove();
    if (warning) warnOfRecords(warning, "records-unseen");
    this.skipped += skipped;
    if (skipped) this.status.querySelector(".skipped").textContent = `skipped up to ${this.skipped.toLocaleString("en")} records`;
    if (!rows) return;
    const list = document.getElementById("records");
    const fresh = [...new DOMParser().parseFromString(rows, "text/html").body.children];
    for (const row of fresh) row.classList.add("fresh");
    list.prepend(...fresh);
    // A record that the user has opened stays.
    for (const row of [...list.children].slice(TAIL_ROWS_MAX)) if (!row.open) row.remove();
    document.getElementById("records-none").replaceChildren();
  }
}

// -- copying --

// The page has the text of most keys and values. One that it cuts, escapes or shows as a hex dump comes from the server.
async function textToCopy(button) {
  const part = button.closest(".record-part");
  if (part && !part.querySelector(".cut, .escape, pre.hex")) return part.querySelector("pre").textContent;
  const response = await fetch(button.dataset.copyFrom);
  if (!response.ok) throw new Error(response.statusText);
  const bytes = new Uint8Array(await response.arrayBuffer());
  if (part?.querySelector("pre.hex")) return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  // A record that has been deleted since gives no line.
  if (!text) throw new Error("the record is gone");
  return text;
}

// -- the page --

document.addEventListener("click", (event) => {
  const copier = event.target.closest("[data-copy-from]");
  if (copier) copy(copier, textToCopy(copier));
  if (event.target.closest("#records-progress .stop")) stopSearch();
  if (event.target.closest("#records-progress[data-next] .onward")) {
    event.preventDefault();
    continueSearch();
  }
});

document.addEventListener("change", (event) => {
  // Without a text, the case changes no result, and the new page would forget the choice.
  if (event.target.name === "ignore-case" && !event.target.form.elements.text.value) return;
  if (event.target.closest(".records-options")) event.target.form.requestSubmit();
});

// Links are shared, so empty fields stay out of the address. A tail goes on with the new filter.
document.addEventListener("submit", (event) => {
  if (!event.target.matches(".records-query")) return;
  event.preventDefault();
  const query = new URLSearchParams([...new FormData(event.target)].filter(([, value]) => value !== ""));
  if (!query.has("text")) query.delete("ignore-case");
  if (query.has("from") || query.has("until")) query.delete("live");
  location.assign(`records?${query}`);
});

// Null has no text: choosing it clears the text, and typing ends it.
document.addEventListener("input", (event) => {
  const [text, format] = event.target.closest(".resend-part")?.querySelectorAll("textarea, select") ?? [];
  if (format?.value !== "null") return;
  if (event.target === format) text.value = "";
  else format.value = "text";
});

document.addEventListener("keydown", (event) => {
  const step = { ArrowDown: "nextElementSibling", ArrowUp: "previousElementSibling" }[event.key];
  const neighbour = step && event.target.matches(".record > summary") && event.target.parentElement[step];
  if (!neighbour) return;
  event.preventDefault();
  neighbour.firstElementChild.focus();
});

addEventListener("pagehide", stopSearch);

document.addEventListener("DOMContentLoaded", () => {
  const tail = document.getElementById("records-tail");
  if (tail) new Tail(tail);
  continueSearch();
});
