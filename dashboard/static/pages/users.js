// The Users page: the users, groups, roles and defaults of the built-in user database.

import { every } from '../api.js';
import { h, put } from '../dom.js';
import { visible } from '../format.js';
import { to } from '../route.js';
import { hasDatabase } from '../users/database.js';
import { editor } from '../users/editor.js';
import { errorText } from '../users/fields.js';
import { list } from '../users/list.js';
import { transfer } from '../users/transfer.js';
import { tenancy } from '../tenants/tenancy.js';

const tabs = { users: 'Users', groups: 'Groups', roles: 'Roles', defaults: 'Defaults', transfer: 'Import and export' };

/** @param {import('../main.js').View} view */
export function users(view) {
  const { root, rest: [requested = 'users', name = ''], signal } = view;
  const tab = tenancy.own ? 'users' : requested;
  const kind = tab === 'groups' ? 'group' : tab === 'roles' ? 'role' : 'user';
  const heading = h('h1', {}, name ? [`Edit ${kind} `, h('span', { class: 'id' }, visible(name))] : tenancy.own ? 'Users' : 'User database');
  const navigation = h('nav', { class: 'tabs', 'aria-label': 'User database' },
    Object.entries(tabs).map(([key, title]) => h('a', { href: to(['users', key]), 'aria-current': key === tab && 'true' }, title)));
  function content() {
    if (tab === 'defaults') return editor('settings', '', signal);
    if (tab === 'transfer') return transfer(signal);
    return name ? editor(kind, name, signal) : list(kind, view);
  }
  const body = h('div');
  put(root, heading, body);
  const loaded = new AbortController();
  every(2000, AbortSignal.any([signal, loaded.signal]), () => hasDatabase().then((enabled) => {
    loaded.abort();
    if (enabled) put(body, !tenancy.own && navigation, content());
    else put(body, h('p', {}, 'The user database is not enabled. To enable it, set ', h('code', {}, 'access.user_database: true'), '. Manage a password file on the ', h('a', { href: to(['access']) }, 'Access page'), '.'));
  }, (err) => put(body, errorText(err))));
}
