// Loads, saves and deletes one entry of the user database, and handles concurrent changes.

import { APIError } from '../api.js';
import { ask, notice } from '../dialog.js';
import { h, put } from '../dom.js';
import { visible } from '../format.js';
import { to } from '../route.js';
import { newPassword } from './account.js';
import { certificatesCard } from './certificates.js';
import { read, remove, replace } from './database.js';
import { errorText, submitting } from './fields.js';
import { forms } from './forms.js';
import { tester } from './tester.js';
import { tenancy } from '../tenants/tenancy.js';

/** @typedef {import('./database.js').Kind} Kind */
/** @typedef {import('./database.js').Tagged} Tagged */
/** @typedef {import('./database.js').Entry} Entry */
/** @typedef {Tagged & {original: Entry}} Draft */

const consequences = {
  user: 'will be disconnected, and its password and certificates will no longer work. Its sessions and their queued messages will be deleted.',
  group: 'will be removed from all its members, who lose its roles.',
  role: 'will be removed from all users and groups. Its allow and deny rules will no longer apply.',
};

/**
 * @param {Kind | 'settings'} kind
 * @param {string} name
 * @param {AbortSignal} signal
 */
export function editor(kind, name, signal) {
  const root = h('div', { class: 'split' });
  const problem = h('div', { class: 'hint', role: 'alert' });
  const draftKey = `draft ${location.pathname}${kind}/${name}`; // the draft survives navigation and an expired login

  async function load() {
    try {
      const saved = await read(kind, name);
      show(JSON.parse(sessionStorage.getItem(draftKey) ?? 'null') ?? { ...saved, original: structuredClone(saved.value) });
    } catch (err) {
      put(root, errorText(err));
    }
  }

  function reset() {
    sessionStorage.removeItem(draftKey);
    return load();
  }

  /** @param {Draft} draft */
  function show(draft) {
    const password = newPassword(); // not part of the draft, which the browser stores
    password.field.required = false;
    const unsaved = h('span', { class: 'warn', hidden: !sessionStorage.getItem(draftKey) }, 'Unsaved changes');
    const save = () => change(draft, 'Save anyway', draft.etag, async (etag) => {
      await replace(kind, { value: { ...draft.value, ...password.field.value && { password: password.field.value } }, etag });
      await reset();
      notice('Saved.');
    });
    /** @type {HTMLFormElement} */
    const form = h('form', {
      onsubmit: submitting(save), oninput: () => {
        unsaved.hidden = false;
        test.clear();
        put(problem);
        sessionStorage.setItem(draftKey, JSON.stringify(draft));
      },
    }, forms[kind](draft.value, password.parts), problem,
    h('div', { class: 'bar chosen' }, h('button', { class: 'main' }, 'Save'), h('button', { type: 'button', onclick: reset }, 'Discard changes'),
      kind !== 'settings' && h('button', { type: 'button', class: 'danger', onclick: () => askDelete(kind, draft) }, `Delete ${kind}`), unsaved));
    const test = tester(kind, draft.value, () => form.reportValidity());
    put(problem);
    put(root, form, kind === 'user' ? h('div', {}, certificatesCard(name, load), !tenancy.own && test.element) : test.element);
  }

  /** @param {Kind} named @param {Draft} draft */
  async function askDelete(named, draft) {
    const hint = named === 'user' && !tenancy.own ? ' To remove a device with its user, session and list entry, use Retire on its page under Clients.' : '';
    if (!await ask(`Delete this ${named}?`, `${visible(name)} ${consequences[named]}${hint}`, 'Delete')) return;
    change(draft, 'Delete anyway', draft.etag, async (etag) => {
      await remove(named, { value: draft.value, etag });
      sessionStorage.removeItem(draftKey);
      if (!signal.aborted) location.hash = to(['users', `${named}s`]);
      notice('Deleted.');
    });
  }

  /**
   * Sends a conditional request. After a conflict, it shows the other change and offers to repeat the request.
   * @param {Draft} draft
   * @param {string} override the label of the button that repeats it
   * @param {string} etag
   * @param {(etag: string) => Promise<void>} request
   */
  async function change(draft, override, etag, request) {
    root.inert = true;
    try {
      await request(etag).catch(async (err) => {
        if (!(err instanceof APIError) || err.status !== 412) throw err;
        const theirs = await read(kind, name);
        put(problem, h('div', { class: 'card' },
          h('p', { class: 'bad' }, 'Nothing was changed, because someone else saved another version after you opened this one.'),
          h('pre', { class: 'payload' }, differences(draft.original, theirs.value) || 'The visible fields are the same.'),
          h('div', { class: 'actions' }, h('button', { type: 'button', onclick: reset }, 'Load their version'),
            h('button', { type: 'button', class: 'danger', onclick: () => change(draft, override, theirs.etag, request) }, override))));
      });
    } catch (err) {
      put(problem, errorText(err));
    }
    root.inert = false;
    if (problem.hasChildNodes()) problem.scrollIntoView({ block: 'center' });
  }

  load();
  return root;
}

/**
 * Lists the fields that differ, with their new values.
 * @param {Record<string, unknown>} before
 * @param {Record<string, unknown>} after
 */
function differences(before, after) {
  return Object.keys({ ...before, ...after })
    .filter((key) => JSON.stringify(before[key]) !== JSON.stringify(after[key]))
    .map((key) => `${key}: ${[after[key]].flat().map((value) => visible(JSON.stringify(value))).join('\n  ')}`)
    .join('\n');
}
