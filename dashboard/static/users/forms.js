// The fields of users, groups, roles and the settings.

import { h } from '../dom.js';
import { date } from '../format.js';
import { to } from '../route.js';
import { aclEditor } from './acl.js';
import { checkbox, choiceField, expiryField, textField } from './fields.js';
import { groupSetting, linksEditor } from './links.js';
import { tenancy, withTenants } from '../tenants/tenancy.js';

/** @typedef {import('./database.js').Entry} Entry */

/** @param {Entry} entry @param {...import('../dom.js').Child} more */
const details = (entry, ...more) => h('section', { class: 'card' },
  h('div', { class: 'form' }, h('label', {}, 'Display name', textField(entry, 'display_name')), h('label', {}, 'Description', textField(entry, 'description'))), ...more);

/** @type {Record<import('./database.js').Kind | 'settings', (entry: Entry, password: HTMLElement[]) => HTMLElement[]>} */
export const forms = {
  user: (user, password) => [
    details(user,
      h('div', { class: 'form' },
        h('label', {}, 'Required client ID', textField(user, 'client_id', { placeholder: 'Any' })), h('label', {}, 'Expires (local time)', expiryField(user)),
        h('label', {}, 'Login method', choiceField(user, 'login_method', [['', user.login_method ? 'Unchanged' : 'Default'], ['any', 'Any'], ['password', 'Password only'], ['certificate', 'Certificate only']]))),
      withTenants(h('div', { class: 'form' }, h('label', {}, 'Tenant', textField(user, 'tenant')), checkbox(user, 'operator', 'Operator (all tenants)'))),
      h('div', { class: 'form' }, password),
      h('p', { class: 'quiet' }, user.has_password ? 'Changing the password disconnects the clients that logged in with the old one.'
        : 'This user has no password, and must be authenticated by a certificate or by another backend.'),
      user.old_password_until && h('p', { class: 'quiet' }, `The previous password is valid until ${date(user.old_password_until)}, or until the password is changed again.`),
      h('div', { class: 'form' }, checkbox(user, 'disabled', 'Disabled'), checkbox(user, 'read_only', 'Read-only (cannot publish)'))),
    aclEditor(user), ...tenancy.own ? [] : [linksEditor(user, 'role'), linksEditor(user, 'group')],
  ],
  group: (group) => [
    details(group, h('p', {}, h('a', { href: to(['users', 'users'], { group: group.name }) }, 'Members of this group'))),
    linksEditor(group, 'role'),
  ],
  role: (role) => [
    details(role, checkbox(role, 'deny_wildcards', 'Deny subscriptions with wildcards'),
      h('p', { class: 'hint' }, h('a', { href: to(['users', 'users'], { role: role.name }) }, 'Users with this role'), ' · ',
        h('a', { href: to(['users', 'groups'], { role: role.name }) }, 'Groups with this role'))),
    aclEditor(role),
  ],
  settings: (settings) => [
    h('section', { class: 'card' }, h('h2', {}, 'If no rule matches'),
      h('p', { class: 'quiet' }, 'These defaults apply to the database’s users and to anonymous clients. To get messages, a client must be allowed to subscribe and to receive.'),
      h('div', { class: 'stack' }, /** @type {const} */ (['publish', 'subscribe', 'receive', 'unsubscribe']).map((action) => checkbox(settings.defaults ??= /** @type {API.DatabaseDefaults} */ ({}), action, `Allow ${action}`)))),
    groupSetting(settings, 'anonymous_group', 'Anonymous group', 'Its roles apply to clients without a username.'),
    groupSetting(settings, 'common_group', 'Common group', 'Its roles apply to every client, after the client’s other rules.'),
    withTenants(groupSetting(settings, 'enforced_group', 'Enforced group', 'Its roles apply to tenants’ users, before their own rules.')),
  ],
};
