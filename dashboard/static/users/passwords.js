// The users of the password file.

import { get, send } from '../api.js';
import { askBan } from '../ban.js';
import { askAndSave, attempt } from '../dialog.js';
import { h } from '../dom.js';
import { visible } from '../format.js';
import { listing } from '../listing.js';
import { newPassword } from './account.js';
import { verbatim } from './fields.js';

/** @param {import('../main.js').View} view */
export function passwordFile({ signal }) {
  /**
   * Changes a user, unless the user was modified after the row was drawn.
   * @param {'PUT' | 'DELETE'} method @param {API.User} user @param {'' | '/password'} below @param {API.SetPasswordInputBody} [body]
   */
  const edit = (method, user, below, body) => send(method, `users/${encodeURIComponent(user.username)}${below}`, { body, headers: { 'If-Match': user.etag ?? '*' } }).finally(() => list.refresh());
  const remove = (/** @type {API.User} */ user) => attempt(async () => {
    await edit('DELETE', user, '');
    return 'Deleted.';
  });
  const ban = (/** @type {API.User} */ { username, defined_in: file }) => askBan('Ban this user?', [
    h('p', {}, `${visible(username)} is defined in ${visible(file)}, so only an edit of that file deletes it. A ban locks it out at once.`),
  ], async (how) => {
    await send('POST', 'bans', { body: { username, ...how } });
    return 'Banned.';
  });
  /** @type {ReturnType<typeof listing>} */
  const list = listing(/** @type {import('../table.js').Options<API.User>} */ ({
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
  }), { noun: 'user', empty: 'The password file is empty.', signal }, async (query) => {
    const found = await get('users', query, signal);
    return { ...found, rows: found.users };
  });
  const change = (/** @type {API.User} */ user) => {
    const password = newPassword();
    return askAndSave(`Change the password for ${visible(user.username)}`, password.parts, async () => {
      await edit('PUT', user, '/password', { password: password.field.value });
      return `${visible(user.username)} can log in with the new password.`;
    });
  };
  const add = () => {
    const name = h('input', { required: true, ...verbatim });
    const password = newPassword();
    const readOnly = h('input', { type: 'checkbox' });
    const fields = h('div', { class: 'stack' }, h('label', {}, 'Username', name), password.parts, h('label', { class: 'check' }, readOnly, 'Read-only (cannot publish)'),
      h('p', { class: 'quiet' }, 'If the broker has an ACL, the user can access only the topics that it allows.'));
    return askAndSave('Add user', fields, async () => {
      await send('POST', 'users', { body: { username: name.value, password: password.field.value, read_only: readOnly.checked } });
      list.refresh();
      return `User ${visible(name.value)} added.`;
    }, 'Add');
  };
  return [h('div', { class: 'bar' }, h('h2', {}, 'Password file'), list.search, h('button', { type: 'button', onclick: add }, 'Add user')), ...list.parts];
}
