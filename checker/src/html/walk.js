"use strict";
// The controls of `explore`. Each state is a page, so a run plays by going from page to page: the
// query `?play=NAME&left=N` continues with the button of that name, for at most N more steps.

const STEP_MS = 1000;
const STEPS_PER_RUN = 40;

const query = new URLSearchParams(location.search);

/**
 * Goes to the next step of a button, and continues from there.
 * @param {HTMLButtonElement} button
 * @param {number} left
 */
function play(button, left) {
  location.replace(`${button.dataset.next}?play=${button.dataset.play}&left=${left - 1}`);
}

for (const button of document.querySelectorAll("button")) {
  const left = Number(query.get("left"));
  button.onclick = () => play(button, STEPS_PER_RUN);
  if (query.get("play") === button.dataset.play && left > 0) {
    const label = button.textContent;
    const timer = setTimeout(() => play(button, left), STEP_MS);
    button.textContent = "■ Stop";
    button.classList.add("playing");
    button.onclick = () => {
      clearTimeout(timer);
      button.textContent = label;
      button.classList.remove("playing");
      button.onclick = () => play(button, STEPS_PER_RUN);
    };
  }
}
// The address is that of the state, so that it can be shared, and "back" does not play again.
if (query.has("play")) history.replaceState(null, "", location.pathname);

const indices = location.pathname.split("/").filter(Boolean);
document.querySelectorAll(".step").forEach((step, number) => {
  step.classList.toggle("on", number === indices.length);
  step.addEventListener("click", () => location.assign(`/${indices.slice(0, number).join("/")}`));
});
const sequence = document.querySelector(".sequence");
sequence.scrollTop = sequence.scrollHeight;

// The first page reloads during the search, which must not close the faults.
const faults = document.querySelector("details");
if (faults) {
  faults.open ||= sessionStorage.getItem("faults") === location.pathname;
  faults.addEventListener("toggle", () => {
    sessionStorage.setItem("faults", faults.open ? location.pathname : "");
  });
}
