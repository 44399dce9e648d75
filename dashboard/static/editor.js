// The editor for one rule, bridge, history or consumer group.

import { get, send } from './api.js';
import { ask, notice } from './dialog.js';
import { h, put, say } from './dom.js';
import { Draft } from './draft.js';
import { visible } from './format.js';
import { codeEditor } from './forms/code.js';
import { markInvalid } from './forms/fields.js';
import { entryForm, formEditor } from './forms/form.js';
import { to } from './route.js';

/** @typedef {API.ConfigEntry & Partial<API.WrittenRule>} Entry */

/**
 * A list in the configuration file.
 * @typedef {object} List
 * @property {string} noun one entry, capitalized
 * @property {string} key in the file
 * @property {'rules' | 'bridges' | 'histories' | 'consumers'} page the name of its page, and of its route under config/
 * @property {string} title of that page
 * @property {(name: string) => string} [selected] the URL of that page with an entry selected
 */

/**
 * @param {List} list
 * @param {AbortSignal} [signal]
 * @returns {Promise<API.ConfigEntries>}
 */
async function read(list, signal) {
  const file = await get(`config/${list.page}`, {}, signal);
  return { ...file, entries: 'entries' in file ? file.entries : file.rules };
}

/**
 * Shows the page for the entry that the route names, or for a new one.
 * @param {import('./main.js').View} view
 * @param {List} list
 * @param {(file: API.ConfigEntries, written: Entry | undefined) => HTMLElement} content
 */
export async function entryPage({ root, rest: [name = ''], signal }, list, content) {
  const noun = list.noun.toLowerCase();
  const heading = [h('p', {}, h('a', { href: to([list.page]) }, list.title)), h('h1', {}, name ? `${list.noun}: ${visible(name)}` : `New ${noun}`)];
  put(root, heading);
  try {
    const file = await read(list, signal);
    const written = file.entries.find((e) => e.name === name);
    put(root, heading, name && !written ? h('p', {}, file.read_only ?? `The configuration has no ${noun} with this name.`) : content(file, written));
  } catch (err) {
    if (!signal.aborted) put(root, heading, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
  }
}

/**
 * An entry as it appears in the file.
 * @param {string} key
 * @param {string} text with or without its dash
 */
function toPaste(key, text) {
  const lines = text.trimEnd().split('\n');
  const dashed = /^\s*- /.test(lines.find((line) => !/^\s*(#|$)/.test(line)) ?? '');
  return [`${key}:`, ...lines.map((line, i) => `  ${dashed ? '' : i === 0 ? '- ' : '  '}${line}`.trimEnd())].join('\n');
}

/**
 * Whether two versions of an entry differ in more than a rule's switch.
 * @param {Entry} a
 * @param {Entry} b
 */
function differ(a, b) {
  const text = (/** @type {Entry} */ e) => e.text.replace(/\benabled: (?:true|false),?\s*/, '');
  return a.enabled === undefined ? a.etag !== b.etag : text(a) !== text(b); // the text of a bridge hides its secrets
}

/**
 * @param {object} options
 * @param {List} options.list
 * @param {API.ConfigEntries} options.file
 * @param {Entry | undefined} options.written undefined: a new entry
 * @param {string} options.example the text of a new entry
 * @param {AbortSignal} options.signal
 * @param {() => void} options.changed is called after each edit
 * @param {import('./forms/fields.js').Layout} [options.layout] adds a form to the YAML
 * @param {() => Promise<string[]>} [options.concerns] warnings to confirm before saving
 */
export function entryEditor({ list, file, written, example, signal, changed, layout, concerns }) {
  const noun = list.noun.toLowerCase();
  const path = written ? /** @type {const} */ (`config/${list.page}/${encodeURIComponent(written.name)}`) : /** @type {const} */ (`config/${list.page}`);
  /** @type {Draft<{base: Entry | undefined, input: import('./forms/form.js').Snapshot}>} */
  const draft = new Draft(written ? `the ${noun} ${visible(written.name)}` : `a new ${noun}`, location.hash, signal);
  const { base, input: initial } = draft.value ?? { base: written, input: { text: written?.text ?? example } };
  const paste = h('pre', { tabindex: '0' }, toPaste(list.key, initial.text));
  /** Converts the edits in a form to YAML, and returns it. */
  async function current() {
    await input.flush();
    say(paste, toPaste(list.key, input.text()));
    return input.text() || ' ';
  }
  function edited() {
    draft.keep({ base, input: input.snapshot() });
    current().catch(() => {}); // saving tries again, and reports the error
    changed();
  }
  const label = `${list.noun} YAML`;
  const input = layout ? formEditor(label, initial, edited, entryForm(list.key, layout)) : codeEditor(label, initial, edited);

  /** @param {string} [name] of the entry to select */
  function leave(name) {
    draft.drop();
    if (!signal.aborted) location.hash = (name && list.selected?.(name)) || to([list.page]);
  }

  /** Asks before saving if the page has concerns. */
  async function confirmed() {
    const warnings = await concerns?.() ?? [];
    return warnings.length === 0 || ask(`Save this ${noun}?`, warnings.map((w) => h('p', {}, w)), 'Save anyway');
  }

  /**
   * Saves or deletes the entry, unless someone else has changed it.
   * @param {'POST' | 'PATCH' | 'DELETE'} method
   * @param {object} more other fields of the request
   * @param {Entry | undefined} seen the version that the user knows
   * @returns {Promise<string | void>}
   */
  async function change(method, more, seen) {
    /** @type {Entry | undefined} */
    const theirs = seen && (await read(list)).entries.find((e) => e.name === seen.name);
    if (seen && theirs && differ(seen, theirs)) return draft.conflict(theirs.text, () => change(method, more, theirs), method === 'DELETE' ? 'Delete anyway' : undefined);
    const switched = theirs && theirs.enabled !== base?.enabled && { enabled: theirs.enabled };
    const body = method === 'DELETE' ? undefined : { text: await current(), ...switched, ...more };
    /** @type {Entry | undefined} */
    const saved = await send(method, path, { body, headers: seen ? { 'If-Match': (theirs ?? seen).etag } : {} });
    leave(saved?.name);
    if (saved?.discarded_secrets) notice(`The target has changed, so these secrets were discarded: ${saved.discarded_secrets.join(', ')}. Edit the ${noun} to enter them again.`, 'bad');
    const state = saved?.enabled === undefined ? '' : ` and ${saved.enabled ? 'enabled' : 'disabled'}`;
    return saved ? `${list.noun} ${saved.name} is saved${state}.` : `${list.noun} deleted.`;
  }

  /** @param {object} more */
  const save = async (more) => (await confirmed() ? change(written ? 'PATCH' : 'POST', more, base) : undefined);
  return {
    text: input.text,
    current,
    /** Whether the editor has opened with unsaved changes. */
    restored: Boolean(draft.value),
    /** @param {unknown} [err] */
    mark: (err) => markInvalid(input.element, err),
    /** Replaces the text with a template, unless the user wants to keep their edits. @param {string} next */
    async replace(next) {
      if (draft.value && !await ask('Replace your changes?', `What you have entered for this ${noun} will be lost.`, 'Replace')) return false;
      input.set(next);
      edited();
      draft.drop();
      return true;
    },
    /**
     * @param {Partial<Record<'above' | 'below' | 'hint', import('./dom.js').Child>>} parts
     * @param {[label: string, more: object][]} [ways] to save, with other fields of the request; Enter uses the first
     */
    card({ above, below, hint }, ways = [['Save', {}]]) {
      const buttons = ways.map(([text, more], i) => h('button', i === 0 ? { class: 'main' } : { type: 'button', onclick: () => draft.submit(() => save(more)) }, text));
      const saveFirst = () => save(ways[0]?.[1] ?? {});
      if (base && written && differ(base, written)) draft.conflict(written.text, () => change('PATCH', ways[0]?.[1] ?? {}, written));
      return h('section', { class: 'card', 'aria-label': 'Editor' },
        file.read_only ? h('p', { class: 'warn' }, `You can test a ${noun} here, but not save it: ${file.read_only}.`)
          : h('p', { class: 'quiet' }, `Nothing changes until you save the ${noun}.`, written?.source && ` Source: ${written.source}.`),
        !!written?.restricted && h('p', { class: 'warn' }, `This ${noun} cannot be saved or tested here as it is: ${written.restricted}.`),
        draft.form(saveFirst, [above, input.element, below], [!file.read_only && buttons, h('button', { type: 'button', onclick: () => leave(written?.name) }, 'Discard'),
          !file.read_only && written && h('button', { type: 'button', class: 'danger', onclick: () => draft.submit(() => change('DELETE', {}, base)) }, 'Delete')]),
        !!(file.read_only || written?.restricted) && h('div', { class: 'paste' }, h('h2', {}, 'YAML to paste'),
          h('p', { class: 'quiet' }, `${written ? 'Replace the entry in' : 'Add this entry to'} the ${list.key} list of the configuration file, and run linnet reload.`,
            !!written?.text.includes('***') && ' Keep your own values in place of ***.'), paste),
        h('p', { class: 'quiet hint' }, hint));
    },
  };
}
