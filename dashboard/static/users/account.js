// What the password file and the user database have in common: new passwords.

import { h } from '../dom.js';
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
