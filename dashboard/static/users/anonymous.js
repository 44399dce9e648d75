// Permissions for clients without a username.

import { request } from '../api.js';
import { askAndSave } from '../dialog.js';
import { h } from '../dom.js';
import { confirmEffects, isQuestion } from '../effects.js';
import { create, discard, hasDatabase, read } from './database.js';
import { verbatim } from './fields.js';

/** Asks for their topics if the user database gives them none, and creates the role and the group for that. */
export async function offerAnonymousTopics() {
  if (!await hasDatabase()) return;
  const settings = await read('settings', '');
  const { value } = settings;
  const hasPermissions = value.anonymous_group || value.common_group || value.defaults?.publish || value.defaults?.subscribe;
  if (hasPermissions) return;
  const filter = h('input', { ...verbatim, required: true, placeholder: 'legacy/#' });
  const name = h('input', { ...verbatim, required: true, value: 'anonymous' });
  await askAndSave('Topics for clients without a username', [
    h('p', {}, 'They can connect, but the user database gives them no topics. What you allow here applies on every listener that accepts them.'),
    h('label', {}, 'Publish and subscribe to', filter), h('label', {}, 'Name of the new role and group', name),
  ], async () => {
    await confirmEffects((headers) => allow(name.value, filter.value, settings, headers));
    return `Clients without a username can use ${filter.value}.`;
  });
}

/**
 * Sets the anonymous group. It creates the role and the group once that is confirmed, and deletes them after an error.
 * @param {string} name
 * @param {string} topic
 * @param {import('./database.js').Tagged} settings
 * @param {Record<string, string>} headers from confirmEffects
 */
async function allow(name, topic, { value, etag }, headers) {
  /** @type {['role' | 'group', import('./database.js').Entry][]} */
  const entries = [['role', { name, rules: [{ allow: true, action: 'all', topic }] }], ['group', { name, roles: [{ name }] }]];
  /** @type {('role' | 'group')[]} */
  const created = [];
  try {
    for (const [kind, entry] of isQuestion(headers) ? [] : entries) {
      await create(kind, entry);
      created.unshift(kind);
    }
    await request('PUT', 'api/v1/user-database/settings', { body: { ...value, anonymous_group: name }, headers: { ...headers, 'If-Match': etag } });
  } catch (err) {
    for (const kind of created) await discard(kind, name).catch(() => {}); // the first error is the one to show
    throw err;
  }
}
