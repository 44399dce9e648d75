// Form controls that are generated from the configuration's schema.

import { APIError } from '../api.js';
import { h, put, reveal } from '../dom.js';
import { formError } from '../format.js';

/** @typedef {Record<string, any>} Values the settings of a section, with scalars as strings */
/**
 * @typedef {object} Layout
 * @property {(path: string) => boolean} [primary] whether a setting is shown even without a value; default: all are
 * @property {(path: string, values: Values) => boolean} [omit] whether a setting does not apply
 * @property {Record<string, string>} [labels] by path; default: derived from the name
 * @property {(path: string) => string} [note] is appended to a setting's description
 */

/** @type {Record<string, string>} */
const spellings = {
  mqtt: 'MQTT', http: 'HTTP', sql: 'SQL', url: 'URL', tls: 'TLS', id: 'ID', ip: 'IP', qos: 'QoS', qos0: 'QoS 0', oauth: 'OAuth', sasl: 'SASL', rabbitmq: 'RabbitMQ', rocketmq: 'RocketMQ',
};

/** @param {string} name */
const labelOf = (name) => name.split('_').map((word) => spellings[word] ?? word).join(' ').replace(/^./, (first) => first.toUpperCase());

/** A description, with links in place of the manual's file names. @param {string} text */
const described = (text) => text.split(/docs\/(?:\w+\/)?([\w-]+)\.md/).map((part, i) => (i % 2 ? h('a', { href: `docs/${part}.html`, target: 'linnet-manual' }, 'the manual') : part));

/** The first sentence of a long description, and a button that shows the rest. @param {string} text */
function summarized(text) {
  const end = text.indexOf('. ') + 2;
  if (end < 2 || text.length < 100) return described(text);
  const rest = h('span', { tabindex: '-1' }, described(text.slice(end)));
  const more = h('button', { type: 'button', class: 'link' }, 'More');
  more.addEventListener('click', () => {
    more.replaceWith(rest);
    rest.focus();
  });
  return [...described(text.slice(0, end)), more];
}

/** @param {unknown} value @returns {Values} */
const sectionOf = (value) => (value && typeof value === 'object' && !Array.isArray(value) ? value : {});

const templates = ['statement', 'body', 'payload', 'batch'];
let controls = 0;

/**
 * The controls of a section. They change values in place, and remove a setting that is emptied.
 * @param {API.ConfigField[]} fields
 * @param {Values} values
 * @param {Layout} layout
 * @param {() => void} changed
 * @param {string} [prefix] the section's path and a dot
 * @returns {HTMLElement}
 */
export function section(fields, values, layout, changed, prefix = '') {
  const offered = fields.filter((f) => f.name in values || !layout.omit?.(prefix + f.name, values)).sort((a, b) => Number('fields' in a) - Number('fields' in b));
  const first = offered.filter((f) => f.name in values || (layout.primary?.(prefix + f.name) ?? true));
  const others = offered.filter((f) => !first.includes(f));
  const draw = (/** @type {API.ConfigField} */ f) => field(f, prefix + f.name, values[f.name], layout, (value) => {
    if (Object.keys(value).length > 0) values[f.name] = value;
    else delete values[f.name];
    changed();
  });
  if (first.length === 0 || others.length === 0) return h('div', { class: 'fields' }, offered.map(draw));
  return h('div', { class: 'fields' }, first.map(draw),
    h('details', {}, h('summary', {}, prefix ? `${labelOf(prefix.split('.').at(-2) ?? '')}: more settings` : 'More settings'), h('div', { class: 'fields' }, others.map(draw))));
}

/**
 * @param {API.ConfigField} f
 * @param {string} path
 * @param {unknown} value
 * @param {Layout} layout
 * @param {(value: string | object) => void} set
 */
function field(f, path, value, layout, set) {
  const help = h('p', { class: 'about', id: `about-${++controls}` }, f.kind === 'strings' && 'One per line. ', summarized(f.description), layout.note?.(path));
  if (f.kind === 'section' || f.kind === 'sections') {
    const inner = sectionOf(value);
    return h('fieldset', { 'data-key': path }, h('legend', {}, labelOf(f.name)), help,
      f.kind === 'section' ? section(f.fields ?? [], inner, layout, () => set(inner), `${path}.`) : sections(f, path, value, layout, set));
  }
  const input = control(f, [value ?? ''].flat().join('\n'), { name: path, title: f.allowed, 'aria-describedby': help.id });
  input.addEventListener('input', () => set(f.kind === 'strings' ? input.value.split('\n').map((line) => line.trim()).filter(Boolean) : input.value));
  return h('div', { class: (input instanceof HTMLTextAreaElement || /url$|^(name|header)$/.test(f.name)) && 'long', 'data-key': path }, h('label', {}, layout.labels?.[path] ?? labelOf(f.name), input), help);
}

/**
 * @param {API.ConfigField} f
 * @param {string} value
 * @param {import('../dom.js').Attributes} attributes
 */
function control(f, value, attributes) {
  if (f.choices) {
    return h('select', attributes, [...new Set(['', ...f.choices, value])].map((choice) => h('option', { value: choice, selected: choice === value }, choice || (f.default ? `Default (${f.default})` : 'Default'))));
  }
  const common = { ...attributes, placeholder: f.default ? `Default: ${f.default}` : f.allowed?.includes('such as') && f.allowed, autocapitalize: 'none', spellcheck: 'false' };
  if (f.kind === 'strings' || templates.includes(f.name) || value.includes('\n')) return h('textarea', { ...common, rows: f.kind === 'strings' ? 2 : 3 }, value);
  const masked = f.kind === 'secret' && !['url', 'header'].includes(f.name); // these have a syntax, which is hard to get right unseen
  return h('input', { ...common, value, type: masked ? 'password' : 'text', autocomplete: masked ? 'new-password' : 'off' });
}

/** A list of sections. @type {(...args: Parameters<typeof field>) => HTMLElement} */
function sections(f, path, value, layout, set) {
  const list = Array.isArray(value) ? value.map(sectionOf) : [];
  const rows = h('div', { class: 'stack' });
  const edit = (/** @type {() => unknown} */ change) => () => {
    change();
    set(list);
    draw();
    add.focus();
  };
  /** @type {HTMLElement} */
  const add = h('button', { type: 'button', onclick: edit(() => list.push({})) }, `Add to ${f.name}`);
  /** @type {() => void} */
  const draw = () => put(rows, list.map((item, i) => h('div', { class: 'item' }, section(f.fields ?? [], item, layout, () => set(list), `${path}.`),
    h('button', { type: 'button', class: 'plain', 'aria-label': `Remove entry ${i + 1} of ${f.name}`, onclick: edit(() => list.splice(i, 1)) }, 'Remove'))));
  draw();
  return h('div', {}, rows, add);
}

/**
 * Marks the controls that an error names, and opens the sections around them.
 * @param {Element} form
 * @param {unknown} [err] omit it to clear the marks
 */
export function markInvalid(form, err) {
  const paths = err instanceof APIError ? err.settings.map((path) => path.replace(/^\w+\[\d+\]\.|\[\d+\]/g, '')) : []; // an entry's form has relative names
  for (const input of form.querySelectorAll('[name]')) {
    const invalid = paths.includes(input.getAttribute('name') ?? '');
    input.setAttribute('aria-invalid', String(invalid));
    if (invalid) reveal(input);
  }
}

/**
 * Shows why an entry was refused. Lines and columns appear only if it is being edited as text.
 * @param {unknown} err
 * @param {ParentNode} editor
 */
export const entryError = (err, editor) => h('pre', { class: 'bad' }, editor.querySelector('.fields') || !(err instanceof Error) ? formError(err) : err.message);
