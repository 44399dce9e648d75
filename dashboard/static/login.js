// The login form.

import { h, put } from './dom.js';
import { APIError, request } from './request.js';

/** @typedef {{name: string, scopes: string[], tenant?: string, proxy?: boolean}} Who */

const retryDelay = 2000;

/**
 * Resolves to the logged-in user, showing the login form if necessary.
 * @param {() => void} [meanwhile] called once the form is displayed
 * @param {string} [note] why it is displayed
 * @returns {Promise<Who>}
 */
export async function askLogin(meanwhile, note = '') {
  for (;;) {
    try {
      const { value, headers } = await request('GET', 'login', { tagged: true });
      return value ?? form(headers, note, meanwhile);
    } catch (err) {
      if (!(err instanceof APIError)) throw err;
    }
    put(document.body, h('main', { class: 'login' }, h('p', { role: 'status' }, 'The broker is unreachable. Retrying…')));
    await new Promise((resolve) => { setTimeout(resolve, retryDelay); });
  }
}

/**
 * @param {Headers} headers of the response that reported that nobody is logged in
 * @param {string} note
 * @param {() => void} [meanwhile]
 * @returns {Promise<Who>}
 */
function form(headers, note, meanwhile) {
  const username = h('input', { name: 'username', autocomplete: 'username', value: 'admin', required: true, autocapitalize: 'none', spellcheck: 'false' });
  const password = h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true });
  const wrong = h('p', { class: 'bad', role: 'alert' }, headers.get('Linnet-Login-Refused') ?? note);
  // The page's URL tells the broker the proxy's path prefix, and where to return to.
  const redirect = () => location.assign(`login/oidc?${new URLSearchParams({ page: location.href })}`);
  const singleSignOn = headers.get('Linnet-Login') === 'oidc' && h('button', { type: 'button', class: 'main', onclick: redirect }, 'Log in with single sign-on');
  const button = h('button', { class: singleSignOn ? '' : 'main' }, 'Log in');
  return new Promise((resolve) => {
    const submit = async () => {
      try {
        resolve(await request('POST', 'login', { body: { username: username.value, password: password.value } }));
      } catch (err) {
        wrong.textContent = err instanceof Error ? err.message : String(err);
        password.select();
      }
    };
    document.title = 'Log in · Linnet';
    put(document.body, h('main', { class: 'login' },
      h('form', { class: 'card', onsubmit: submit },
        h('h1', {}, 'Linnet'), singleSignOn,
        h('label', {}, 'Username', username), h('label', {}, 'Password or API key', password), wrong, button,
        h('p', { class: 'quiet' }, 'On its first start, the broker saves the password for ', h('b', {}, 'admin'),
          ' to ', h('code', {}, 'admin-secret'), ' in its data directory. ', h('a', { href: 'docs/dashboard.html' }, 'Other ways to log in')))));
    (singleSignOn || password).focus();
    meanwhile?.();
  });
}
