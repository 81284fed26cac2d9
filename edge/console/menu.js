// A menu of a page's less common actions.
import { h } from "./page.js";

/** @returns {HTMLDetailsElement|null} */
export const openMenu = () => document.querySelector("details.menu[open]");

/** Closes the open menu. Its button gets the focus, to which a dialog then returns. */
function close() {
  const opened = openMenu();
  opened?.removeAttribute("open");
  opened?.querySelector("summary")?.focus();
}

/** @param {string} label @param {unknown[]} buttons */
export function menu(label, buttons) {
  const list = h("div", {}, buttons.flat());
  list.addEventListener("click", close, { capture: true });
  return h("details.menu", {}, h("summary.button", {}, label), list);
}

addEventListener("click", (e) => openMenu()?.contains(/** @type {Node} */ (e.target)) || openMenu()?.removeAttribute("open"));
addEventListener("keydown", (e) => e.key === "Escape" && close());
