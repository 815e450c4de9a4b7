"use strict";

/* Moves a cursor through the steps of the drawing, and shows the state of every node there. */
(() => {
  const steps = [...document.querySelectorAll(".step")];
  const cards = [...document.querySelectorAll(".card[data-step]")];
  const told = [...document.querySelectorAll(".told")];
  const [back, counter, on] = ["back", "counter", "on"].map((name) => document.getElementById(name));
  const messages = [...document.querySelectorAll(".message")];
  let cursor = 0; // a place in steps

  function go(place) {
    cursor = Math.min(Math.max(place, 0), steps.length - 1);
    const step = steps[cursor];
    const number = step.id.slice("step-".length);
    for (const other of steps) {
      other.setAttribute("tabindex", other === step ? 0 : -1);
      other.removeAttribute("aria-current");
    }
    step.setAttribute("aria-current", "step");
    for (const message of messages) {
      message.classList.toggle("chosen", message.dataset.steps.split(" ").includes(number));
    }
    const last = new Map(); // A node is in the state of its last step up to this one.
    for (const card of cards) {
      card.hidden = true;
      card.classList.toggle("moved", card.dataset.step === number);
      if (Number(card.dataset.step) <= Number(number)) last.set(card.dataset.node, card);
    }
    for (const card of last.values()) card.hidden = false;
    for (const words of told) words.hidden = words.dataset.step !== number;
    counter.textContent = `Step ${number} of ${steps.at(-1).id.slice("step-".length)}`;
    back.disabled = cursor === 0;
    on.disabled = cursor === steps.length - 1;
    document.getElementById("when").textContent = `Every node after step ${number}`;
    return step;
  }

  /** The place of the step that the address names, or -1. */
  const addressed = () => steps.findIndex((step) => `#${step.id}` === location.hash);

  if (!steps.length) return;
  const moves = {
    ArrowDown: () => cursor + 1,
    ArrowRight: () => cursor + 1,
    ArrowUp: () => cursor - 1,
    ArrowLeft: () => cursor - 1,
    Home: () => 0,
    End: () => steps.length - 1,
  };
  document.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(moves, event.key)) return;
    const isSideways = ["ArrowLeft", "ArrowRight"].includes(event.key);
    if (event.target.closest("aside") && !isSideways) return; // The other keys scroll there.
    event.preventDefault();
    const step = go(moves[event.key]());
    step.focus({ preventScroll: true });
    step.scrollIntoView({ block: "nearest" });
  });
  steps.forEach((step, place) =>
    step.addEventListener("click", (event) => {
      event.preventDefault();
      go(place).focus({ preventScroll: true });
    }),
  );
  for (const [button, way] of [[back, -1], [on, 1]]) {
    button.addEventListener("click", () => go(cursor + way).scrollIntoView({ block: "nearest" }));
  }
  document.querySelector("nav").hidden = false;
  document.body.classList.add("guided");
  addEventListener("hashchange", () => go(Math.max(addressed(), 0)));
  go(Math.max(addressed(), 0));
})();
