// Tests a request as if the editor's changes were saved.

import { send } from '../api.js';
import { h, put } from '../dom.js';
import { visible } from '../format.js';
import { nameOf } from './database.js';
import { checkbox, choiceField, errorText, textField } from './fields.js';
import { refusal } from './list.js';

const decisions = { allow: 'Allowed', deny: 'Denied', pass: 'Denied, because no rule matches' };

/**
 * Returns the form, and a function that removes a result that is out of date.
 * @param {import('./database.js').Kind | 'settings'} kind
 * @param {import('./database.js').Entry} entry
 * @param {() => boolean} validate reports whether the editor's fields are valid
 */
export function tester(kind, entry, validate) {
  const assignable = kind === 'role' || kind === 'group';
  const request = { username: assignable ? 'test-user' : nameOf(entry), client_id: entry.client_id ?? '', action: 'subscribe', topic: '' };
  const options = { alone: assignable };
  const result = h('div', { class: 'state hint', 'aria-live': 'polite' });
  let latest = new AbortController();
  function clear() {
    latest.abort();
    latest = new AbortController();
    put(result);
  }
  async function run() {
    clear();
    if (!validate()) return;
    const { signal } = latest;
    const changes = [{ [kind]: entry }];
    if (options.alone && request.username) changes.push({ user: { username: request.username, [`${kind}s`]: [{ name: nameOf(entry) }] } });
    try {
      const { decision, rule, narrower } = await send('POST', 'user-database/test', { body: { ...request, changes }, signal });
      put(result, h('p', { class: decision === 'allow' ? 'good' : 'bad' }, decisions[decision], rule && `: ${visible(rule)}`),
        decision === 'allow' && narrower && h('p', { class: 'warn' }, 'Some messages that match this filter will not be delivered.'),
        refusal(entry) && h('p', { class: 'warn' }, `This user is ${refusal(entry)} and cannot connect.`));
    } catch (err) {
      if (!signal.aborted) put(result, errorText(err));
    }
  }
  const element = h('form', { class: 'card beside', onsubmit: () => { run(); }, oninput: clear },
    h('h2', {}, 'Test before saving'),
    h('p', { class: 'quiet' }, 'The test includes your unsaved changes. It checks all backends and topic limits.'),
    h('div', { class: 'stack' },
      kind !== 'user' && h('label', {}, 'Username', textField(request, 'username', { placeholder: 'Anonymous' })),
      assignable && checkbox(options, 'alone', `Assume that the user has only this ${kind}`),
      h('label', {}, 'Client ID', textField(request, 'client_id')),
      h('label', {}, 'Action', choiceField(request, 'action', [['subscribe', 'Subscribe'], ['publish', 'Publish'], ['receive', 'Receive'], ['unsubscribe', 'Unsubscribe']])),
      h('label', {}, 'Topic or filter', textField(request, 'topic', { required: true }))),
    h('button', {}, 'Test'), result);
  return { element, clear };
}
