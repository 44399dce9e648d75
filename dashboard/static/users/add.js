// The dialogs that add users, groups and roles.

import { askAndSave } from '../dialog.js';
import { h } from '../dom.js';
import { newPassword } from './account.js';
import { create, createFirst } from './database.js';
import { verbatim } from './fields.js';
import { tenancy, withTenants } from '../tenants/tenancy.js';

/**
 * Asks for a new entry and creates it.
 * @param {import('./database.js').Kind} kind
 * @param {boolean} first whether this user enables the database
 * @param {boolean} byCertificate whether the user logs in only with a certificate
 * @returns {Promise<string>} its name, or "" if the dialog is canceled
 */
export async function add(kind, first = false, byCertificate = false) {
  const name = h('input', { required: true, ...verbatim });
  const user = kind === 'user' ? userFields(first, byCertificate) : undefined;
  const suffix = tenancy.own && `@${tenancy.own}`; // the API requires it
  const added = await askAndSave(`Add ${kind}`, [
    h('label', {}, user ? 'Username' : 'Name', name, suffix && h('small', {}, `${suffix} is appended to it.`)), ...user?.parts ?? [],
    first && h('p', { class: 'warn' }, 'This enables the user database. Anonymous clients lose their access, even on localhost, so give them a login.'),
  ], async () => {
    if (!name.value.endsWith(suffix)) name.value += suffix;
    const entry = user ? { username: name.value, ...user.read() } : { name: name.value };
    await (first ? createFirst(entry) : create(kind, entry));
  }, 'Add');
  return added ? name.value : '';
}

/** The credentials and permissions of a new user. read_only grants nothing, so the user also gets a rule. @param {boolean} first @param {boolean} byCertificate */
function userFields(first, byCertificate) {
  const password = newPassword();
  const noPassword = h('input', { type: 'checkbox', checked: byCertificate, onchange: update });
  const topic = h('input', { required: true, value: '#', ...verbatim });
  const action = h('select', { required: true, onchange: update },
    [['', 'Select…'], ['all', 'Publish and subscribe'], ['publish', 'Publish only, like a sensor'], ['subscribe', 'Subscribe only'], ['none', 'None yet']].map(([value, text]) => h('option', { value }, text)));
  if (first) action.value = 'all';
  const topicLabel = h('label', {}, 'Topic filter', topic, h('small', {}, '# matches all topics except those that begin with $. For a device’s own topics, use devices/%u/#, where %u is the username.'));
  const tenant = h('input', verbatim);
  const operator = h('input', { type: 'checkbox', onchange: update });
  const membership = withTenants(h('div', { class: 'stack' }, h('label', {}, 'Tenant', tenant), h('label', { class: 'check' }, operator, 'Operator (all tenants)')));
  function update() {
    tenant.disabled = operator.checked;
    password.field.disabled = noPassword.checked;
    for (const part of password.parts) part.hidden = noPassword.checked;
    topicLabel.hidden = topic.disabled = action.value === 'none';
  }
  update();
  return {
    parts: [membership, ...password.parts, h('label', { class: 'check', hidden: byCertificate }, noPassword, 'No password (uses a certificate)'), h('label', {}, 'Permissions', action), topicLabel],
    read: () => ({
      ...noPassword.checked ? (first || byCertificate) && { login_method: 'certificate' } : { password: password.field.value },
      ...operator.checked ? { operator: true } : { tenant: tenant.value },
      read_only: action.value === 'subscribe',
      rules: action.value !== 'none' ? [{ allow: true, action: action.value, topic: topic.value }] : [],
    }),
  };
}
