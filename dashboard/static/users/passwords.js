// The users of the password file.

import { APIError, every, get, send } from '../api.js';
import { ask, askAndSave, attempt } from '../dialog.js';
import { h } from '../dom.js';
import { visible } from '../format.js';
import { Table } from '../table.js';
import { newPassword } from './account.js';

/** @param {import('../main.js').View} view */
export function passwordFile({ signal }) {
  /**
   * Changes a user, unless the user was modified after the row was drawn.
   * @param {'PUT' | 'DELETE'} method @param {API.User} user @param {'' | '/password'} below @param {API.SetPasswordInputBody} [body]
   */
  const edit = (method, user, below, body) => send(method, `users/${encodeURIComponent(user.username)}${below}`, { body, headers: { 'If-Match': user.etag ?? '*' } }).finally(refresh);
  const remove = async (/** @type {API.User} */ user) => {
    if (!await ask('Delete this user?', `${visible(user.username)} will no longer be able to log in. Its sessions and their queued messages will be deleted.`, 'Delete')) return;
    await attempt(async () => {
      await edit('DELETE', user, '');
      return 'Deleted.';
    });
  };
  const ban = async (/** @type {API.User} */ user) => {
    const text = `${visible(user.username)} is defined in ${visible(user.defined_in ?? '')}, so only an edit of that file deletes it. A ban disconnects the user and locks it out at once.`;
    if (!await ask('Ban this user?', text, 'Ban')) return;
    await attempt(async () => {
      await send('POST', 'bans', { body: { username: user.username, reason: `defined in ${user.defined_in}` } });
      return 'Banned.';
    });
  };
  const table = new Table(/** @type {import('../table.js').Options<API.User>} */ ({
    label: 'Users', key: (u) => u.username,
    columns: [
      { title: 'User', text: (u) => visible(u.username) }, { title: 'Password hash', kind: 'wide', text: (u) => u.hash },
      { title: 'Defined in', kind: 'wide', text: (u) => visible(u.defined_in ?? 'the API') },
      { title: 'Read-only', kind: 'wide', text: (u) => u.read_only ? 'yes' : 'no' },
      {
        title: 'Actions', kind: 'number', text: (u) => `${u.etag} ${u.defined_in}`, draw: (u) => u.defined_in ? [
          h('button', { type: 'button', class: 'plain', 'aria-label': `Ban ${u.username}`, onclick: () => ban(u) }, 'Ban'),
        ] : [
          h('button', { type: 'button', class: 'plain', 'aria-label': `Change password for ${u.username}`, onclick: () => change(u) }, 'Change password'),
          h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${u.username}`, onclick: () => remove(u) }, 'Delete'),
        ],
      },
    ],
  }));
  const change = (/** @type {API.User} */ user) => {
    const password = newPassword();
    return askAndSave(`Change the password for ${visible(user.username)}`, password.parts, async () => {
      await edit('PUT', user, '/password', { password: password.field.value });
      return `${visible(user.username)} can log in with the new password.`;
    });
  };
  const add = () => {
    /** @type {HTMLInputElement} */
    const name = h('input', {
      required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false',
      oninput: () => name.setCustomValidity(table.rows.has(name.value) ? 'This user already exists.' : ''),
    });
    const password = newPassword();
    const readOnly = h('input', { type: 'checkbox' });
    const fields = h('div', { class: 'stack' }, h('label', {}, 'Username', name), password.parts, h('label', { class: 'check' }, readOnly, 'Read-only (cannot publish)'),
      h('p', { class: 'quiet' }, 'If the broker has an ACL, the user can access only the topics that it allows.'));
    return askAndSave('Add user', fields, async () => {
      await send('POST', 'users', { body: { username: name.value, password: password.field.value, read_only: readOnly.checked } });
      refresh();
      return `User ${visible(name.value)} added.`;
    }, 'Add');
  };
  const button = h('button', { type: 'button', hidden: true, onclick: add }, 'Add user');
  /** @type {() => void} */
  const refresh = every(10_000, signal, async () => {
    try {
      table.update((await get('users', {}, signal)).users, 'The password file is empty.');
      button.hidden = false;
    } catch (err) {
      if (!(err instanceof APIError) || err.status !== 501) throw err;
      table.update([], 'The broker has no password file.');
    }
  });
  return [h('div', { class: 'bar' }, h('h2', {}, 'Password file'), button), table.element];
}
