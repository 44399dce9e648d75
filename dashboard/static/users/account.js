// What the password file and the user database have in common: new passwords, and the sessions of deleted users.

import { get, send } from '../api.js';
import { ask } from '../dialog.js';
import { h } from '../dom.js';
import { counted, visible } from '../format.js';
import { edited } from './fields.js';

const shortestPassword = 8; // matches the API's minimum

/** A field for a new password, and a button that generates one. */
export function newPassword() {
  const field = h('input', { type: 'password', required: true, autocomplete: 'new-password', spellcheck: 'false', oninput: check });
  function check() {
    field.setCustomValidity(field.value && [...field.value].length < shortestPassword ? `Use at least ${shortestPassword} characters.` : '');
  }
  function makeUp() {
    const letters = 'abcdefghijkmnpqrstuvwxyz23456789'; // 32, so all are equally likely, and no two look alike
    field.value = [...crypto.getRandomValues(new Uint8Array(20))].map((n) => letters[n % letters.length]).join('');
    field.type = 'text';
    field.select();
    edited(field);
  }
  return { field, parts: [h('label', {}, 'New password', field), h('div', {}, h('button', { type: 'button', onclick: makeUp }, 'Generate'))] };
}

/**
 * Offers to delete the sessions of a deleted user, and returns the result message.
 * @param {string} username
 */
export async function endSessions(username) {
  const { total } = await get('clients', { username, sort: 'client_id', limit: 1 });
  if (!total || !await ask('Also delete the user’s sessions?', `${counted(total, 'session')} of ${visible(username)} can continue to queue messages, which the next user with this name could receive.`, 'Delete')) return undefined;
  let deleted = 0;
  let cursor = '';
  do {
    const done = await send('DELETE', 'clients', { query: { username, cursor, limit: 1000 } });
    deleted += done.deleted;
    cursor = done.next ?? '';
  } while (cursor);
  return `${counted(deleted, 'session')} deleted.`;
}
