// Notes which controls the console's pages show, and which of them are used. A control is named by its place (the page, or
// the button that opened the dialog), its kind, and its label. Links are named by where they lead.
const CONTROLS = "a[href], button, input, select, summary, textarea";
const names = new WeakMap(), shown = new Set(), used = new Set();
let pressed = "Sign in"; // the label of the button that was pressed last; this dialog may open by itself

let address = location.hash; // of the page in view: until that is emptied for the next one, it may still show something

const pageOf = (address) => address.replace(/^#\/?/, "").replace(/\?.*/s, "").replace(/\/.+/s, "/…");

function nameOf(el) {
  if (names.has(el)) return names.get(el);
  const place = el.closest("header") ? "header" : el.closest("dialog") ? `“${pressed}”` : pageOf(address) || "overview";
  const label = (el.labels?.[0]?.firstChild?.textContent || el.labels?.[0]?.textContent || el.textContent).replace(/\s+/g, " ").trim();
  const to = el.getAttribute("href");
  const what = to ? `link to ${to.startsWith("#") ? "#/" + pageOf(to) : to}` : el.tagName === "SUMMARY" ? "summary" : `${el.localName} ${label}`;
  names.set(el, `${place}: ${what}`);
  return names.get(el);
}

function look() {
  for (const el of document.querySelectorAll(CONTROLS)) if (!el.disabled && el.checkVisibility()) shown.add(nameOf(el));
}

function use(event) {
  const el = event.target.closest?.(CONTROLS);
  if (!el || (event.type === "click") === el.matches("input, select, textarea")) return; // a field is used when its value changes
  used.add(nameOf(el));
  if (el.localName === "button") pressed = el.textContent.trim();
}

new MutationObserver((changes) => {
  if (changes.some((c) => c.target.id === "main" && c.removedNodes.length)) address = location.hash;
  look();
}).observe(document, { subtree: true, childList: true, attributes: true, attributeFilter: ["disabled", "open", "hidden"] });
addEventListener("click", use, true);
addEventListener("input", use, true);

/** The controls that nobody has used. */
globalThis.unusedControls = () => [...shown].filter((name) => !used.has(name)).sort().join("\n");

/** Finds the control that can be used now and whose label begins with a text. */
globalThis.findControl = (selector, label) => new Promise((done, fail) => {
  const text = (el) => (el.getAttribute("aria-label") ?? el.labels?.[0]?.innerText ?? el.innerText).replace(/\s+/g, " ").trim();
  const find = () => {
    const within = [...document.querySelectorAll("dialog[open]")].at(-1) ?? document;
    const el = [...within.querySelectorAll(selector)].find((c) => !c.disabled && c.checkVisibility() && text(c).startsWith(label));
    if (!el) return;
    seen.disconnect();
    el.focus(); // the link that skips to the page is seen only then
    el.scrollIntoView({ block: "center" });
    const { x, y, width, height } = el.getBoundingClientRect(), top = document.elementFromPoint(x + width / 2, y + height / 2);
    if (!el.contains(top) && !top?.contains(el)) fail(new Error(`“${label}” is covered by ${top?.outerHTML.slice(0, 200)}`));
    done(el);
  };
  const seen = new MutationObserver(find);
  seen.observe(document, { subtree: true, childList: true, attributes: true });
  setTimeout(() => fail(new Error(`there is no “${label}”`)), 60000);
  find();
});
