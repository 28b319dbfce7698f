// Shows the values of a chart under the pointer or the finger.

// The title of the chart and the place in it. They outlast the live updates, which replace the chart.
let pointed = null;

function showReading() {
  for (const reading of document.querySelectorAll(".reading:not([hidden])")) reading.hidden = true;
  const chart = pointed && [...document.querySelectorAll(".chart")].find((each) => each.ariaLabel === pointed.title);
  const reading = chart?.querySelector(".reading");
  if (!reading) return;
  const distance = ([left]) => Math.abs(left - pointed.left);
  const [left, moment, values] = JSON.parse(reading.dataset.moments).reduce((best, next) => distance(next) < distance(best) ? next : best);
  reading.querySelector("time").dateTime = moment;
  showTimes(reading);
  values.forEach((value, at) => {
    const dot = reading.querySelectorAll(".dot")[at];
    dot.hidden = !value;
    dot.style.top = `${value?.[0] ?? 0}%`;
    setText(reading.querySelectorAll("b")[at], value?.[1] ?? "–");
  });
  reading.style.left = `${left}%`;
  reading.toggleAttribute("data-flipped", left > 50);
  reading.hidden = false;
}

function point(event) {
  // After a live update, a finger that rests on the screen has no element of the page.
  const canvas = document.elementFromPoint(event.clientX, event.clientY)?.closest(".canvas");
  if (!canvas && !pointed) return;
  const box = canvas?.getBoundingClientRect();
  pointed = canvas && { title: canvas.closest(".chart").ariaLabel, left: 100 * (event.clientX - box.left) / box.width };
  showReading();
}

// A finger leaves the reading in place, until it touches something else.
document.addEventListener("pointerdown", point);
document.addEventListener("pointermove", point);
root.addEventListener("pointerleave", (event) => {
  if (event.pointerType !== "mouse") return;
  pointed = null;
  showReading();
});
