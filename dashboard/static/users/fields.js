// Form fields that edit one property of an object. A property changes only when its field is edited, so
// values that a field cannot hold, such as line breaks, are preserved. An empty field removes the property.

import { h } from '../dom.js';
import { TimeField } from '../time.js';

/** @typedef {import('../dom.js').Attributes} Attributes */

/** The attributes of a field for names and topics. */
export const verbatim = { autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' };

/**
 * @template {HTMLElement} F
 * @param {F} field
 * @param {object} object
 * @param {PropertyKey} key
 * @param {(field: F) => unknown} read
 */
function bind(field, object, key, read) {
  field.addEventListener('input', () => {
    const value = read(field);
    if (value === '') Reflect.deleteProperty(object, key);
    else Reflect.set(object, key, value);
  });
  return field;
}

/** @template {object} T @param {T} object @param {keyof T} key @param {Attributes} [attributes] */
export function textField(object, key, attributes = {}) {
  return bind(h('input', { ...verbatim, value: String(object[key] ?? ''), ...attributes }), object, key, (f) => f.value);
}

/** @param {{priority?: number}} object @param {Attributes} attributes */
export function priorityField(object, attributes) {
  return bind(h('input', { type: 'number', value: object.priority ?? 0, ...attributes }), object, 'priority', (f) => f.valueAsNumber || '');
}

/** @template {object} T @param {T} object @param {keyof T} key @param {string} label */
export function checkbox(object, key, label) {
  return h('label', { class: 'check' }, bind(h('input', { type: 'checkbox', checked: Boolean(object[key]) }), object, key, (f) => f.checked), label);
}

/** @template {object} T @param {T} object @param {keyof T} key @param {[string | boolean, string][]} options values and labels @param {Attributes} [attributes] */
export function choiceField(object, key, options, attributes = {}) {
  const select = h('select', attributes, options.map(([value, label]) => h('option', { value: String(value), selected: value === object[key] }, label)));
  return bind(select, object, key, (f) => options[f.selectedIndex]?.[0]);
}

/** A field for the expiry, in the browser's time zone. @param {{expires?: string}} object */
export function expiryField(object) {
  const time = new TimeField({ value: object.expires, placeholder: 'Never' }, 'future');
  return bind(time.input, object, 'expires', () => time.value);
}

/** Reports a change that a button has made to the enclosing form. @param {Element} element */
export const edited = (element) => element.dispatchEvent(new Event('input', { bubbles: true }));

/** @param {unknown} err */
export const errorText = (err) => h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err));
