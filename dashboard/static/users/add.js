// The dialogs that add users, groups and roles.

import { ask } from '../dialog.js';
import { h, put } from '../dom.js';
import { newPassword } from './account.js';
import { create } from './database.js';
import { errorText, verbatim } from './fields.js';
import { tenancy, withTenants } from '../tenants/tenancy.js';

/**
 * Asks for a new entry and creates it. After an error, the dialog reopens with the same input.
 * @param {import('./database.js').Kind} kind
 * @returns {Promise<string>} its name, or "" if the dialog is canceled
 */
export async function add(kind) {
  const name = h('input', { required: true, ...verbatim });
  const user = kind === 'user' ? userFields() : undefined;
  const suffix = tenancy.own && `@${tenancy.own}`; // the API requires it
  const problem = h('div', { role: 'alert' });
  const fields = h('div', { class: 'stack' }, h('label', {}, user ? 'Username' : 'Name', name, suffix && h('small', {}, `${suffix} is appended to it.`)), user?.parts, problem);
  while (await ask(`Add ${kind}`, fields, 'Add', 'main')) {
    if (!name.value.endsWith(suffix)) name.value += suffix;
    try {
      await create(kind, user ? { username: name.value, ...user.read() } : { name: name.value });
      return name.value;
    } catch (err) {
      put(problem, errorText(err));
    }
  }
  return '';
}

/** The credentials and permissions of a new user. read_only grants nothing, so the user also gets a rule. */
function userFields() {
  const password = newPassword();
  const noPassword = h('input', { type: 'checkbox', onchange: update });
  const topic = h('input', { required: true, value: '#', ...verbatim });
  const action = h('select', { onchange: update },
    [['subscribe', 'Read-only: subscribe'], ['all', 'Publish and subscribe'], ['publish', 'Publish only'], ['', 'None yet']].map(([value, text]) => h('option', { value }, text)));
  const topicLabel = h('label', {}, 'Topic filter', topic, h('small', {}, '# matches all topics except those that begin with $.'));
  const tenant = h('input', verbatim);
  const operator = h('input', { type: 'checkbox', onchange: update });
  const membership = withTenants(h('div', { class: 'stack' }, h('label', {}, 'Tenant', tenant), h('label', { class: 'check' }, operator, 'Operator (all tenants)')));
  function update() {
    tenant.disabled = operator.checked;
    password.field.disabled = noPassword.checked;
    for (const part of password.parts) part.hidden = noPassword.checked;
    topicLabel.hidden = topic.disabled = action.value === '';
  }
  return {
    parts: [membership, ...password.parts, h('label', { class: 'check' }, noPassword, 'No password (uses a certificate)'), h('label', {}, 'Permissions', action), topicLabel],
    read: () => ({
      ...!noPassword.checked && { password: password.field.value },
      ...operator.checked ? { operator: true } : { tenant: tenant.value },
      read_only: action.value === 'subscribe',
      rules: action.value ? [{ allow: true, action: action.value, topic: topic.value }] : [],
    }),
  };
}
