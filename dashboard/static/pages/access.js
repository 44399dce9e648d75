// The ACL test page.

import { get, getClient } from '../api.js';
import { h, put } from '../dom.js';
import { localTimes, visible } from '../format.js';
import { remember } from '../route.js';

/** @param {import('../main.js').View} view */
export function access({ root, query, signal }) {
  const input = (/** @type {string} */ name) => h('input', { value: query.get(name) ?? '', autocapitalize: 'none', spellcheck: 'false' });
  const [client, username, topic, remote, listener] = [input('client'), input('username'), input('topic'), input('remote'), input('listener')];
  const action = h('select', {}, [['connect', 'Connect'], ['publish', 'Publish'], ['subscribe', 'Subscribe'], ['receive', 'Receive']].map(([value, text]) => h('option', { value }, text)));
  action.value = query.get('action') ?? 'publish';
  const answer = h('div', { 'aria-live': 'polite' });
  /** @type {Map<HTMLInputElement, string>} field values that were filled in from a session, not typed */
  const filled = new Map();
  /** ACL rules can match a client's user, address and listener, so fill empty fields from its session. */
  async function fillIn() {
    const found = client.value ? await getClient(client.value, signal).catch(() => undefined) : undefined; // without a session, use only the typed values
    for (const [field, value = ''] of new Map([[username, found?.username], [remote, found?.remote], [listener, found?.listener]])) {
      if (field.value !== '' && field.value !== filled.get(field)) continue;
      field.value = value;
      filled.set(field, value);
    }
  }
  const typed = (/** @type {HTMLInputElement} */ field) => (field.value === filled.get(field) ? '' : field.value);
  async function find() {
    await fillIn();
    if (signal.aborted) return;
    const asked = { action: action.value, client_id: client.value, username: username.value, topic: action.value === 'connect' ? '' : topic.value, remote: remote.value, listener: listener.value };
    remember({ action: asked.action, client: asked.client_id, username: typed(username), topic: asked.topic, remote: typed(remote), listener: typed(listener) });
    try {
      const found = await get('access/explain', asked, signal);
      const text = { allow: 'Allowed', deny: 'Denied', pass: 'Depends on the password' }[/** @type {string} */ (found.decision)] ?? found.decision;
      put(answer, h('div', { class: 'state' }, h('p', { class: found.decision === 'deny' ? 'bad' : 'good' }, `${text}${found.rule ? `: ${visible(found.rule)}` : ''}.`)),
        h('ol', { class: 'findings' }, found.steps.map((/** @type {API.AccessStep} */ s) => h('li', {}, h('b', { class: 'id' }, visible(s.rule)), h('span', {}, s.text && h('code', {}, visible(s.text)), ' ', visible(localTimes(s.why))), h('span', {}, s.decision === 'pass' ? 'skipped' : s.decision)))));
    } catch (err) {
      if (!signal.aborted) put(answer, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
    }
  }
  if (query.get('action')) find();
  put(root, h('h1', {}, 'ACL test'), h('section', { class: 'card' },
    h('p', { class: 'quiet' }, 'If you leave the username, address or listener empty, it is filled in from the client’s session.'),
    h('form', { class: 'form', onsubmit: () => { find(); } }, h('label', {}, 'Client ID', client), h('label', {}, 'Username', username),
      h('label', {}, 'Action', action), h('label', {}, 'Topic or filter', topic), h('label', {}, 'Address', remote), h('label', {}, 'Listener', listener), h('button', { class: 'main' }, 'Check access')), answer));
}
