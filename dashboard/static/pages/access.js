// The Access page: ACL test, refused clients, bans, users and API keys.

import { APIError, every, get, getClient, send } from '../api.js';
import { askBan } from '../ban.js';
import { ask, attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { date, visible } from '../format.js';
import { pastList, refusals } from '../past.js';
import { remember, to } from '../route.js';
import { Table } from '../table.js';
import { endSessions, newPassword } from '../users/account.js';
import { hasDatabase } from '../users/database.js';
import { withTenants } from '../tenants/tenancy.js';

/** @typedef {{client_id?: string, username?: string, network?: string, tenant?: string, until?: string, reason?: string, automatic?: boolean}} Ban */
/** @typedef {{rule: string, text: string, decision: string, why: string}} Step */

/** @param {import('../main.js').View} view */
export function access(view) {
  const { root, may } = view;
  put(root, h('h1', {}, 'Access'),
    may('admin') ? explain(view) : h('p', { class: 'card quiet' }, 'Testing the ACL and managing users and API keys require the admin scope.'),
    refused(view), bans(view), may('admin') && users(view), may('admin') && keys(view));
}

/** @param {import('../main.js').View} view */
function explain({ query, signal }) {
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
        found.unlike_members && h('p', { class: 'warn' }, `Clients on member ${found.unlike_members.join(', ')} may get a different result, because the access settings there differ or cannot be compared.`),
        h('ol', { class: 'findings' }, found.steps.map((/** @type {Step} */ s) => h('li', {}, h('b', { class: 'id' }, visible(s.rule)), h('span', {}, s.text && h('code', {}, visible(s.text)), ' ', visible(s.why)), h('span', {}, s.decision === 'pass' ? 'skipped' : s.decision)))));
    } catch (err) {
      if (!signal.aborted) put(answer, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
    }
  }
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    find();
  };
  if (query.get('action')) find();
  return h('section', { class: 'card' }, h('h2', {}, 'Test the ACL'),
    h('p', { class: 'quiet' }, 'If you leave the username, address or listener empty, it is filled in from the client’s session.'),
    h('form', { class: 'form', onsubmit: submit }, h('label', {}, 'Client ID', client), h('label', {}, 'Username', username),
      h('label', {}, 'Action', action), h('label', {}, 'Topic or filter', topic), h('label', {}, 'Address', remote), h('label', {}, 'Listener', listener), h('button', { class: 'main' }, 'Check access')), answer);
}

/** @param {import('../main.js').View} view */
function refused({ signal }) {
  const list = pastList(refusals, { signal, rows: 8 });
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Refused clients'), list.field), list.parts);
}

/** @param {import('../main.js').View} view */
function bans({ signal, may }) {
  const lift = (/** @type {Ban} */ b) => attempt(async () => {
    await send('DELETE', 'bans', { query: { client_id: b.client_id, username: b.username, network: b.network, tenant: b.tenant } });
    refresh();
    return 'Ban removed.';
  });
  const who = (/** @type {Ban} */ b) => [b.client_id && `client ${visible(b.client_id)}`, b.username && `user ${visible(b.username)}`, b.network && `from ${b.network}`, b.tenant && `in tenant ${b.tenant}`].filter(Boolean).join(', ');
  const table = new Table(/** @type {import('../table.js').Options<Ban>} */ ({
    label: 'Bans', key: who,
    columns: [
      { title: 'Banned', text: who },
      { title: 'Expires', text: (b) => (b.until ? date(b.until) : 'never') },
      { title: 'Reason', kind: 'wide', text: (b) => (b.reason ? visible(b.reason) : b.automatic ? 'automatic ban' : '') },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (b) => may('admin') && h('button', { type: 'button', class: 'plain', 'aria-label': `Remove ban: ${who(b)}`, onclick: () => lift(b) }, 'Remove') },
    ],
  }));
  const refresh = every(10_000, signal, async () => {
    table.update((await get('bans', {}, signal)).bans, 'No bans. A ban blocks a client ID, a user or a network from connecting.');
  });
  const add = async () => {
    const kind = h('select', {}, [['client_id', 'Client ID'], ['username', 'User'], ['network', 'Address or network']].map(([value, text]) => h('option', { value }, text)));
    const name = h('input', { required: true, autocapitalize: 'none', spellcheck: 'false' });
    const tenant = h('input', { placeholder: 'All tenants', autocapitalize: 'none', spellcheck: 'false' });
    const how = await askBan('Add ban', h('label', {}, 'Ban by', kind), h('label', {}, 'Name or address', name), withTenants(h('label', {}, 'Tenant', tenant)));
    if (!how) return;
    attempt(async () => {
      await send('POST', 'bans', { body: { [kind.value]: name.value, ...tenant.value && { tenant: tenant.value }, ...how } });
      refresh();
      return 'Ban added.';
    });
  };
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Bans'), may('admin') && h('button', { type: 'button', onclick: add }, 'Add ban')), table.element);
}

/** @param {import('../main.js').View} view */
function users(view) {
  const card = h('section', { class: 'card' }, h('h2', {}, 'Users'));
  const loaded = new AbortController();
  every(2000, AbortSignal.any([view.signal, loaded.signal]), async () => {
    const database = await hasDatabase();
    // Without a password file, the users route would list the entire database.
    const file = !database || (await get('config', {}, view.signal)).config['access.password_file'];
    loaded.abort();
    const link = database && h('p', {}, file && 'These users are in the password file. ', 'Manage the user database on the ', h('a', { href: to(['users']) }, 'Users page'), '.');
    put(card, file ? passwordFile(view, link) : [h('h2', {}, 'Users'), link]);
  });
  return card;
}

/**
 * @param {import('../main.js').View} view
 * @param {import('../dom.js').Part} note
 */
function passwordFile({ signal }, note) {
  /** @typedef {{username: string, hash: string, read_only?: boolean, etag?: string}} User */
  /**
   * Changes a user, unless the user was modified after the row was drawn.
   * @param {'PUT' | 'DELETE'} method @param {User} user @param {string} below @param {unknown} [body]
   */
  const edit = (method, user, below, body) => send(method, `users/${encodeURIComponent(user.username)}${below}`, { body, headers: { 'If-Match': user.etag ?? '*' } }).finally(refresh);
  const remove = async (/** @type {User} */ user) => {
    if (!await ask('Delete this user?', `${visible(user.username)} will be disconnected and will no longer be able to log in.`, 'Delete')) return;
    attempt(async () => {
      await edit('DELETE', user, '');
      return await endSessions(user.username) ?? 'Deleted.';
    });
  };
  const table = new Table(/** @type {import('../table.js').Options<User>} */ ({
    label: 'Users', key: (u) => u.username,
    columns: [
      { title: 'User', text: (u) => visible(u.username) }, { title: 'Password hash', kind: 'wide', text: (u) => u.hash },
      { title: 'Read-only', kind: 'wide', text: (u) => u.read_only ? 'yes' : 'no' },
      {
        title: 'Actions', kind: 'number', text: (u) => u.etag ?? 'x', draw: (u) => [
          h('button', { type: 'button', class: 'plain', 'aria-label': `Change password for ${u.username}`, onclick: () => change(u) }, 'Change password'),
          h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${u.username}`, onclick: () => remove(u) }, 'Delete'),
        ],
      },
    ],
  }));
  const change = async (/** @type {User} */ user) => {
    const password = newPassword();
    const text = h('div', { class: 'stack' }, h('p', {}, 'Clients that logged in with the old password will be disconnected.'), password.parts);
    if (!await ask(`Change the password for ${visible(user.username)}`, text, 'Save', 'main')) return;
    attempt(async () => {
      await edit('PUT', user, '/password', { password: password.field.value });
      return `${visible(user.username)} can log in with the new password.`;
    });
  };
  const add = async () => {
    /** @type {HTMLInputElement} */
    const name = h('input', {
      required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false',
      oninput: () => name.setCustomValidity(table.rows.has(name.value) ? 'This user already exists.' : ''),
    });
    const password = newPassword();
    const readOnly = h('input', { type: 'checkbox' });
    const fields = h('div', { class: 'stack' }, h('label', {}, 'Username', name), password.parts, h('label', { class: 'check' }, readOnly, 'Read-only (cannot publish)'),
      h('p', { class: 'quiet' }, 'If the broker has an ACL, the user can access only the topics that it allows.'));
    if (!await ask('Add user', fields, 'Add', 'main')) return;
    attempt(async () => {
      await send('POST', 'users', { body: { username: name.value, password: password.field.value, read_only: readOnly.checked } });
      refresh();
      return `User ${visible(name.value)} added.`;
    });
  };
  const button = h('button', { type: 'button', hidden: true, onclick: add }, 'Add user');
  /** @type {() => void} */
  const refresh = every(10_000, signal, async () => {
    try {
      table.update((await get('users', {}, signal)).users, 'The password file is empty.');
      button.hidden = false;
    } catch (err) {
      if (!(err instanceof APIError) || err.status !== 501) throw err;
      table.update([], h('p', {}, 'The broker has no password file. Create one, and start the broker with it:'), h('pre', {}, 'linnet passwd add users alice\nlinnet serve --password-file users'));
    }
  });
  return [h('div', { class: 'bar' }, h('h2', {}, 'Users'), button), note, table.element];
}

/** @param {import('../main.js').View} view */
function keys({ signal }) {
  /** @typedef {{id: string, name: string, scopes: string[], tenant?: string, created: string, expires?: string, last_used?: string}} Key */
  const revoke = async (/** @type {Key} */ k) => {
    if (!await ask('Revoke this API key?', `Programs and browsers that use ${visible(k.name)} will lose access.`, 'Revoke')) return;
    attempt(async () => {
      await send('DELETE', `keys/${encodeURIComponent(k.id)}`);
      refresh();
      return 'Revoked.';
    });
  };
  const table = new Table(/** @type {import('../table.js').Options<Key>} */ ({
    label: 'API keys', key: (k) => k.id,
    columns: [
      { title: 'Name', text: (k) => visible(k.name) }, { title: 'Scopes', text: (k) => k.scopes.join(', ') + (k.tenant ? ` (tenant ${k.tenant})` : '') }, { title: 'Created', kind: 'wide', text: (k) => date(k.created) },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (k) => h('button', { type: 'button', class: 'plain', 'aria-label': `Revoke ${k.name}`, onclick: () => revoke(k) }, 'Revoke') },
    ],
  }));
  const refresh = every(10_000, signal, async () => table.update((await get('keys', {}, signal)).keys, 'No API keys. Create one for a program or for a read-only login.'));
  const name = h('input', { 'aria-label': 'Key name', placeholder: 'Name', required: true });
  const scope = h('select', { 'aria-label': 'Key permissions' }, [['read', 'Read-only'], ['inspect', 'Read-only, no payloads'], ['metrics', 'Metrics and health'], ['read publish', 'Read and publish'], ['publish', 'Publish only'], ['admin', 'Admin']].map(([value, text]) => h('option', { value }, text)));
  const tenant = withTenants(h('input', { 'aria-label': 'Confine to tenant', placeholder: 'Tenant (empty: all)', autocapitalize: 'none', spellcheck: 'false' }));
  const token = h('p', { role: 'status' });
  const make = (/** @type {Event} */ event) => {
    event.preventDefault();
    attempt(async () => {
      const made = await send('POST', 'keys', { body: { name: name.value, scopes: scope.value.split(' '), tenant: tenant.value || undefined } });
      put(token, 'Copy the key now. It will not be shown again: ', h('code', {}, made.token));
      name.value = '';
      refresh();
    });
  };
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'API keys'), h('form', { class: 'inline', onsubmit: make }, name, scope, tenant, h('button', {}, 'Create key'))), token, table.element);
}
