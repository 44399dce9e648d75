// The editor for one rule, bridge or history.

import { APIError, get, send } from './api.js';
import { ask, notice } from './dialog.js';
import { h, put, say } from './dom.js';
import { visible } from './format.js';
import { codeEditor } from './forms/code.js';
import { entryError, markInvalid } from './forms/fields.js';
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
 * @property {string} deletion what happens to the messages of a deleted entry
 */

/**
 * @param {List} list
 * @param {AbortSignal} signal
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
 * @param {object} options
 * @param {List} options.list
 * @param {API.ConfigEntries} options.file
 * @param {Entry | undefined} options.written undefined: a new entry
 * @param {string} options.example the text of a new entry
 * @param {AbortSignal} options.signal
 * @param {() => void} options.changed is called after each edit
 * @param {import('./forms/fields.js').Layout} [options.layout] adds a form to the YAML
 * @param {() => Promise<string[]>} [options.concerns] more warnings to confirm before saving
 */
export function entryEditor({ list, file, written, example, signal, changed, layout, concerns }) {
  const noun = list.noun.toLowerCase();
  const path = written ? /** @type {const} */ (`config/${list.page}/${encodeURIComponent(written.name)}`) : /** @type {const} */ (`config/${list.page}`);
  const place = `draft ${location.pathname}${path}${written ? '' : location.hash}`; // the draft survives navigation and an expired login
  /** @type {{text: string, etag: string}} */
  const draft = JSON.parse(sessionStorage.getItem(place) ?? 'null') ?? { text: written?.text ?? example, etag: written?.etag ?? '' };
  const keep = () => list.key !== 'bridges' && sessionStorage.setItem(place, JSON.stringify(draft)); // a bridge may contain passwords
  const paste = h('pre', { tabindex: '0' }, toPaste(list.key, draft.text));
  /** Converts the edits in a form to YAML, and returns it. */
  async function current() {
    await input.flush();
    draft.text = input.text();
    if (!left) keep();
    say(paste, toPaste(list.key, draft.text));
    return draft.text || ' ';
  }
  let left = false;
  let touched = draft.text !== (written?.text ?? example);
  const edited = () => {
    touched = true;
    put(wrong);
    current().catch(() => {}); // saving tries again, and reports the error
    changed();
  };
  const label = `${list.noun} YAML`;
  const input = layout ? formEditor(label, draft.text, edited, entryForm(list.key, layout)) : codeEditor(label, draft.text, edited);
  const wrong = h('div', { role: 'alert' });
  const buttons = h('fieldset', { class: 'actions' });

  /** @param {string} [done] the success message */
  function leave(done) {
    left = true;
    sessionStorage.removeItem(place);
    if (done) notice(done);
    if (!signal.aborted) location.hash = to([list.page]);
  }

  /** Asks before saving if the broker or the page warns about the effects. */
  async function confirmed() {
    const { warnings = [] } = list.page === 'rules' ? {} : await send('POST', `config/${list.page}/test`, { body: { text: await current(), replaces: written?.name, validate_only: true } });
    warnings.push(...await concerns?.() ?? []);
    return warnings.length === 0 || ask(`Save this ${noun}?`, warnings.map((w) => h('p', {}, w)), 'Save anyway');
  }

  /** @param {'POST' | 'PATCH' | 'DELETE'} method @param {object} [more] */
  async function change(method, more) {
    buttons.disabled = true;
    try {
      if (method !== 'DELETE' && !await confirmed()) return;
      const body = method === 'DELETE' ? undefined : { text: await current(), ...more };
      /** @type {Entry | undefined} */
      const saved = await send(method, path, { body, headers: written ? { 'If-Match': draft.etag } : {} });
      const state = saved?.enabled === undefined ? '' : ` and ${saved.enabled ? 'enabled' : 'disabled'}`;
      leave(saved ? `${list.noun} ${saved.name} is saved${state}.` : `${list.noun} deleted.`);
      if (saved?.discarded_secrets) notice(`The target has changed, so these secrets were discarded: ${saved.discarded_secrets.join(', ')}. Edit the ${noun} to enter them again.`, 'bad');
    } catch (err) {
      put(wrong, entryError(err, input.element));
      markInvalid(input.element, err);
      if (err instanceof APIError && err.status === 412) await showTheirs().catch(() => {}); // the original error stays visible
    } finally {
      buttons.disabled = false;
    }
  }

  async function showTheirs() {
    const theirs = (await read(list, signal)).entries.find((e) => e.name === written?.name);
    if (!theirs) return;
    draft.etag = theirs.etag;
    keep();
    put(wrong, h('p', { class: 'bad' }, `Not saved: someone else changed this ${noun} after you opened it. Copy what you need from their version below. Saving again will overwrite it.`), h('pre', {}, theirs.text));
  }

  const remove = async () => {
    if (await ask(`Delete this ${noun}?`, `The ${noun} will be removed from the configuration, and ${list.deletion}.`, 'Delete')) change('DELETE');
  };
  return {
    text: input.text,
    current,
    /** @param {unknown} [err] */
    mark: (err) => markInvalid(input.element, err),
    /** Replaces the text with a template, unless the user wants to keep their edits. @param {string} next */
    async replace(next) {
      if (touched && !await ask('Replace your changes?', `What you have entered for this ${noun} will be lost.`, 'Replace')) return false;
      input.set(next);
      edited();
      touched = false;
      return true;
    },
    /** @param {object} [more] other fields of the request */
    save: (more) => change(written ? 'PATCH' : 'POST', more),
    /** @param {Partial<Record<'above' | 'below' | 'save' | 'hint', import('./dom.js').Child>>} parts */
    card({ above, below, save, hint }) {
      put(buttons, !file.read_only && save, h('button', { type: 'button', onclick: () => leave() }, 'Discard'),
        !file.read_only && written && h('button', { type: 'button', class: 'danger', onclick: remove }, 'Delete'));
      return h('section', { class: 'card', 'aria-label': 'Editor' },
        file.read_only ? h('p', { class: 'warn' }, `You can test a ${noun} here, but not save it: ${file.read_only}.`)
          : h('p', { class: 'quiet' }, `Nothing changes until you save the ${noun}.`, written?.source && ` Source: ${written.source}.`),
        !!written?.restricted && h('p', { class: 'warn' }, `This ${noun} cannot be saved or tested here as it is: ${written.restricted}.`),
        above, input.element, below, h('div', { class: Boolean(layout) && 'pinned' }, wrong, buttons),
        !!(file.read_only || written?.restricted) && h('div', { class: 'paste' }, h('h2', {}, 'YAML to paste'),
          h('p', { class: 'quiet' }, `${written ? 'Replace the entry in' : 'Add this entry to'} the ${list.key} list of the configuration file, and run linnet reload.`,
            !!written?.text.includes('***') && ' Keep your own values in place of ***.'), paste),
        h('p', { class: 'quiet hint' }, hint));
    },
  };
}
