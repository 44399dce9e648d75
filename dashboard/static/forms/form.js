// An editor with two views of the same settings: a generated form, and YAML. The broker converts between them.

import { get, send } from '../api.js';
import { h, put } from '../dom.js';
import { errorText } from '../users/fields.js';
import { codeEditor } from './code.js';
import { section } from './fields.js';

/** @typedef {{text: string, pending?: import('./fields.js').Values | undefined}} Snapshot an editor's input: YAML, and edits that it does not have yet */

/** The schema of a top-level section or list. @param {string} key */
export const fieldsOf = async (key) => (await get('config/fields')).fields.find((f) => f.name === key)?.fields ?? [];

/** @param {string} text @param {import('./fields.js').Values} [values] */
export const convert = (text, values) => send('POST', 'config/convert', { body: { text, values } });

/**
 * Like codeEditor. Call flush before text.
 * @param {string} label of the YAML
 * @param {Snapshot} initial
 * @param {() => void} changed
 * @param {(values: import('./fields.js').Values, changed: () => void) => Promise<HTMLElement>} draw returns the form
 */
export function formEditor(label, initial, changed, draw) {
  const code = codeEditor(label, initial, changed);
  const form = h('div');
  const problem = h('div', { role: 'alert' });
  let { pending } = initial;
  let wanted = 'Form';
  let latest = 0; // a slow response must not undo a later choice

  async function flush() {
    while (pending) {
      const sent = pending;
      const { text } = await convert(code.text(), sent);
      if (pending !== sent) continue;
      pending = undefined;
      code.set(text);
    }
  }

  async function build() {
    const { values = {} } = await convert(code.text());
    return draw(values, () => {
      pending = { ...values };
      changed();
    });
  }

  /** @param {string} view */
  async function show(view) {
    const own = ++latest;
    wanted = view;
    form.inert = code.element.inert = true;
    put(problem);
    try {
      await flush();
      const built = view === 'Form' && await build();
      if (own === latest) put(form, built);
    } catch (err) {
      put(problem, errorText(err));
    }
    if (own !== latest) return;
    form.inert = code.element.inert = false;
    code.element.hidden = form.hasChildNodes();
    buttons.forEach((button, i) => button.setAttribute('aria-pressed', String((i === 0) === form.hasChildNodes())));
  }

  const buttons = ['Form', 'YAML'].map((view) => h('button', { type: 'button', onclick: () => { show(view); } }, view));
  code.element.hidden = true;
  show(wanted);
  return {
    element: h('div', {}, h('div', { class: 'bar' }, h('div', { class: 'choice', role: 'group', 'aria-label': 'View' }, buttons)), problem, form, code.element),
    text: code.text,
    snapshot: () => ({ text: code.text(), pending }),
    flush,
    /** @param {string} text */
    set(text) {
      pending = undefined;
      put(form);
      code.set(text);
      show(wanted);
    },
  };
}

/**
 * The form of an entry of a list, for formEditor.
 * @param {string} key
 * @param {import('./fields.js').Layout} layout
 * @returns {Parameters<typeof formEditor>[3]}
 */
export const entryForm = (key, layout) => async (values, changed) => section(await fieldsOf(key), values, layout, changed);
