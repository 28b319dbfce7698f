// Shows times in the browser's zone, and reads typed times in it.

// The server writes UTC. A time that the user types without a zone is in the zone that the page shows.
const TIME_FIELDS = `form[action="records"] :is([name=from], [name=until], [name=filter]),
  form:is([action^="group-offsets"], [action^="topic-delete-records"]) [name=value]`;
const ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;
const hasLocalTime = ZONE !== "UTC";
let isLocal = hasLocalTime && stored("ringlog-time") !== "utc";

function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// In the server's format. A year that Date or that format cannot hold keeps the server's text.
function timeText(time) {
  const moment = new Date(time.dateTime);
  const shown = new Date(moment - (isLocal ? moment.getTimezoneOffset() * 60000 : 0));
  const text = isNaN(shown) ? "" : shown.toISOString();
  if (text.length !== 24) return time.textContent;
  return time.hasAttribute("data-clock") ? text.slice(11, 19) : text.slice(0, 23).replace("T", " ");
}

function showTimes(within) {
  for (const time of within.querySelectorAll("time[datetime]")) {
    setText(time, timeText(time));
    time.title = time.dateTime;
  }
  for (const zone of within.querySelectorAll("[data-zone]")) setText(zone, isLocal ? "local" : "UTC");
  for (const button of within.querySelectorAll("[data-time-switch]")) {
    button.hidden = !hasLocalTime;
    button.title = isLocal ? `Times are in ${ZONE}` : "Times are in UTC";
    setText(button, isLocal ? "Show UTC" : "Show local time");
  }
}

// Rows also arrive from searches and tails. The observer runs before the browser paints them.
new MutationObserver((changes) => {
  const added = changes.filter((change) => [...change.addedNodes].some((node) => node instanceof Element));
  if (document.readyState !== "loading") new Set(added.map((change) => change.target)).forEach(showTimes);
  else if (added.length) showTimes(document);
}).observe(root, { childList: true, subtree: true });

// The zone of a time that has none: that of the browser on that day, or UTC. Null for any other text.
function zoneOf(text, isInLocalZone) {
  const [, day, clock = "00:00"] = text.match(/^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))?$/) ?? [];
  const minutes = -new Date(`${day}T${clock}`).getTimezoneOffset();
  if (isNaN(minutes)) return null;
  const digits = (number) => String(Math.trunc(number)).padStart(2, "0");
  const local = `${minutes < 0 ? "-" : "+"}${digits(Math.abs(minutes) / 60)}:${digits(Math.abs(minutes) % 60)}`;
  return { day, clock, zone: isInLocalZone ? local : "Z" };
}

// A quoted name, or an operator with its value.
const CONDITION = /"(?:\\.|[^"\\])*"|'[^']*'|([=!~<>]+)\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^\s,&|]+))/g;

// In a filter the zone stands in brackets. It is then also that of a field without a zone, so a date still finds the same date.
function withZones(field, isInLocalZone) {
  if (field.name !== "filter") {
    const time = zoneOf(field.value.trim(), isInLocalZone);
    return time ? `${time.day}T${time.clock}${time.zone}` : field.value;
  }
  return field.value.replace(CONDITION, (whole, operator, inDouble, inSingle, bare) => {
    const text = inDouble ?? inSingle ?? bare;
    const time = /^(!?=|[<>]=?)$/.test(operator) && zoneOf(text, isInLocalZone);
    return time ? whole.replace(text, `${text}[${time.zone}]`) : whole;
  });
}

// The server has read the address in UTC. The form says so, or an edit of the minutes would change the zone.
document.addEventListener("DOMContentLoaded", () => {
  for (const field of hasLocalTime ? document.querySelectorAll(TIME_FIELDS) : []) field.defaultValue = withZones(field, false);
});

// Before the form's own handler reads the fields.
document.addEventListener("submit", (event) => {
  for (const field of hasLocalTime ? event.target.querySelectorAll(TIME_FIELDS) : []) field.value = withZones(field, isLocal);
}, true);

document.addEventListener("click", (event) => {
  if (!event.target.closest("[data-time-switch]")) return;
  isLocal = !isLocal;
  stored("ringlog-time", isLocal ? "local" : "utc");
  showTimes(document);
});
