// Element builders. Strings always become text nodes, so data from clients
// is never parsed as markup.

/** @typedef {Node | string | number | null | undefined | false} Part */
/** @typedef {Part | Part[]} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => void)>} Attributes */

/**
 * Creates an HTML element. A function attribute becomes a listener for the event of
 * that name ("onclick"); see listen. Attributes that are false or null are omitted.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, attributes = {}, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

/**
 * Creates an SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} [attributes]
 * @param {...Child} children
 * @returns {SVGElementTagNameMap[K]}
 */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') {
      listen(element, name.slice(2), value);
    } else if (value !== false && value !== null && value !== undefined) {
      element.setAttribute(name, value === true ? '' : String(value));
    }
  }
  element.append(...parts(children));
  return element;
}

let acted = false; // whether the latest single click has started an action

/**
 * Adds a listener. A submission stays on the page. A click or a submission whose listener returns a promise is an
 * action, which runs once: its element ignores further events until the promise settles.
 * @param {Element} element
 * @param {string} type
 * @param {(event: Event) => unknown} listener
 */
function listen(element, type, listener) {
  element.addEventListener(type, type !== 'click' && type !== 'submit' ? listener : (event) => {
    if (type === 'submit') event.preventDefault();
    const action = !element.hasAttribute('aria-busy') && listener(event);
    if (!(action instanceof Promise)) return;
    acted = true;
    element.setAttribute('aria-busy', 'true');
    action.finally(() => element.removeAttribute('aria-busy'));
  });
}

// By the second half of a double click, the action may be done, and another button may be under the pointer.
addEventListener('click', (event) => {
  acted &&= event.detail > 1;
  if (!acted) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });

/**
 * Opens the collapsed sections around an element.
 * @param {Element} element
 */
export function reveal(element) {
  for (let around = element.closest('details'); around; around = around.parentElement?.closest('details') ?? null) around.open = true;
}

addEventListener('invalid', ({ target }) => target instanceof Element && reveal(target), { capture: true });

/**
 * Replaces an element's children.
 * @param {Element} element
 * @param {...Child} children
 */
export function put(element, ...children) {
  element.replaceChildren(...parts(children));
}

/**
 * @param {Child[]} children
 * @returns {(Node | string)[]}
 */
function parts(children) {
  /** @type {(Node | string)[]} */
  const list = [];
  for (const child of children.flat()) {
    if (child !== null && child !== undefined && child !== false) {
      list.push(typeof child === 'number' ? String(child) : child);
    }
  }
  return list;
}

/**
 * Sets an element's text only if it differs, which preserves the selection.
 * @param {Element} element
 * @param {string} text
 */
export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}
