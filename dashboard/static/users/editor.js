// Loads, saves and deletes one entry of the user database, and handles concurrent changes.

import { h, put } from '../dom.js';
import { Draft } from '../draft.js';
import { visible } from '../format.js';
import { differences, merge, same } from '../merge.js';
import { to } from '../route.js';
import { newPassword } from './account.js';
import { certificatesCard } from './certificates.js';
import { read, remove, replace, toEntry } from './database.js';
import { errorText } from './fields.js';
import { forms } from './forms.js';
import { tester } from './tester.js';
import { tenancy } from '../tenants/tenancy.js';

/** @typedef {import('./database.js').Kind} Kind */
/** @typedef {import('./database.js').Entry} Entry */
/** @typedef {{base: Entry, value: Entry, password: string}} Input base is the version that the user began with */

/**
 * @param {Kind | 'settings'} kind
 * @param {string} name
 * @param {AbortSignal} signal
 */
export function editor(kind, name, signal) {
  const root = h('div', { class: 'split' });
  /** @type {Draft<Input>} */
  const draft = kind === 'settings' ? new Draft('the defaults for users', to(['users', 'defaults']), signal) : new Draft(`the ${kind} ${visible(name)}`, toEntry(kind, name), signal);

  /** Shows the saved entry with the draft's changes. */
  async function load() {
    try {
      const { value: saved } = await read(kind, name);
      const kept = draft.value ?? { base: saved, value: saved, password: '' };
      const { value, conflicts } = merge(kept.base, kept.value, saved);
      show({ base: conflicts.length > 0 ? kept.base : saved, value, password: kept.password });
    } catch (err) {
      put(root, errorText(err));
    }
  }

  function reset() {
    draft.drop();
    return load();
  }

  /** @param {Input} input */
  function show(input) {
    const password = newPassword();
    password.field.required = false;
    password.field.value = input.password;
    const form = draft.form(() => save(input), forms[kind](input.value, password.parts), [
      h('button', { class: 'main' }, 'Save'), h('button', { type: 'button', onclick: reset }, 'Discard changes'),
      kind !== 'settings' && h('button', { type: 'button', class: 'danger', onclick: () => draft.submit(() => removeEntry(kind, input.base)) }, `Delete ${kind}`),
    ], 'chosen');
    form.addEventListener('input', () => {
      test.clear();
      input.password = password.field.value;
      if (input.password || !same(input.base, input.value)) draft.keep(input);
      else draft.drop();
    });
    const test = tester(kind, input.value, () => form.reportValidity());
    put(root, form, kind === 'user' ? h('div', {}, certificatesCard(name, load), !tenancy.own && test.element) : test.element);
  }

  /**
   * @param {Input} input
   * @param {string} [accepted] the ETag of the version that the user has chosen to overwrite
   * @returns {Promise<string | void>}
   */
  async function save(input, accepted) {
    const { value: theirs, etag } = await read(kind, name);
    const { value, conflicts } = merge(input.base, input.value, theirs);
    if (conflicts.length > 0 && etag !== accepted) return draft.conflict(conflicts.join('\n'), () => save(input, etag));
    await replace(kind, { value: { ...value, ...input.password && { password: input.password } }, etag });
    await reset();
    return 'Saved.';
  }

  /**
   * @param {Kind} named
   * @param {Entry} seen the version that the user knows
   * @returns {Promise<string | void>}
   */
  async function removeEntry(named, seen) {
    const theirs = await read(named, name);
    if (!same(seen, theirs.value)) return draft.conflict(differences(seen, theirs.value).join('\n'), () => removeEntry(named, theirs.value), 'Delete anyway');
    await remove(named, theirs);
    draft.drop();
    if (!signal.aborted) location.hash = to(['users', `${named}s`]);
    return 'Deleted.';
  }

  load();
  return root;
}
