// The MQTT users page: the built-in user database, and the password file.

import { every, get } from '../api.js';
import { h, put } from '../dom.js';
import { visible } from '../format.js';
import { to } from '../route.js';
import { add } from '../users/add.js';
import { hasDatabase } from '../users/database.js';
import { editor } from '../users/editor.js';
import { errorText } from '../users/fields.js';
import { list } from '../users/list.js';
import { lockouts } from '../users/lockouts.js';
import { passwordFile } from '../users/passwords.js';
import { transfer } from '../users/transfer.js';
import { tenancy } from '../tenants/tenancy.js';

const tabs = { users: 'Users', groups: 'Groups', roles: 'Roles', certificates: 'Certificates', defaults: 'Defaults', transfer: 'Import and export' };
const tenantTabs = { users: tabs.users, certificates: tabs.certificates };

/** @param {import('../main.js').View} view */
export function users(view) {
  const { root, rest: [requested = 'users', name = ''], signal } = view;
  const tab = tenancy.own && !(requested in tenantTabs) ? 'users' : requested;
  const kind = tab === 'groups' ? 'group' : tab === 'roles' ? 'role' : 'user';
  const heading = h('h1', {}, name ? [`Edit ${kind} `, h('span', { class: 'id' }, visible(name))] : 'MQTT users');
  let file = false;
  const navigation = () => h('nav', { class: 'tabs', 'aria-label': 'User database' },
    Object.entries(tenancy.own ? tenantTabs : { ...tabs, ...file && { file: 'Password file' } }).map(([key, title]) => h('a', { href: to(['users', key]), 'aria-current': key === tab && 'true' }, title)));
  function content() {
    if (tab === 'defaults') return editor('settings', '', signal);
    if (tab === 'file' && file) return passwordFile(view);
    if (tab === 'certificates') return lockouts(signal);
    if (tab === 'transfer') return transfer(signal);
    return name ? editor(kind, name, signal) : list(kind, view);
  }
  const body = h('div');
  put(root, heading, !name && !tenancy.own && h('p', { class: 'quiet' }, 'Devices and apps connect as these users. To let a colleague use this dashboard, ', h('a', { href: to(['accounts']) }, 'add an account'), '.'), body);
  const show = () => put(body, navigation(), content());
  const loaded = new AbortController();
  every(2000, AbortSignal.any([signal, loaded.signal]), () => hasDatabase().then(async (enabled) => {
    file = !tenancy.own && await hasPasswordFile(enabled);
    loaded.abort();
    if (enabled || tab === 'certificates') show(); // a restore may have removed the database
    else if (tenancy.own) put(body, h('p', {}, 'The user database is not enabled.'));
    else if (file) put(body, passwordFile(view), h('p', { class: 'quiet hint' }, 'To edit permissions here too, run ', h('code', {}, 'linnet users convert'), '.'));
    else put(body, setup(show));
  }, (err) => put(body, errorText(err))));
}

const hasPasswordFile = (/** @type {boolean} */ database) => (database // the users route also lists the database
  ? get('config').then(({ config }) => Boolean(/** @type {Record<string, string>} */ (config)['access.password_file']))
  : get('users', { limit: 1 }).then(() => true, () => false));

/** Explains how to enable the database. @param {() => void} onEnabled */
function setup(onEnabled) {
  const addFirst = async () => {
    if (await add('user', true)) onEnabled();
  };
  return [
    h('p', {}, 'The user database is not enabled. If the broker has no authentication yet, add a user to enable it. That user can connect from the network, and you can then import more users from a CSV file or a Mosquitto password file.'),
    h('p', {}, h('button', { class: 'main', onclick: addFirst }, 'Add the first user')),
    h('p', {}, 'With other authentication backends, set ', h('code', {}, 'access.user_database: true'), ' and reload.'),
  ];
}
