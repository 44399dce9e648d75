// The Accounts page: dashboard accounts, API keys and logins.

import { connection, every, get, request, send } from '../api.js';
import { ask, askAndSave, attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { visible } from '../format.js';
import { Table } from '../table.js';
import { withTenants } from '../tenants/tenancy.js';
import { newPassword } from '../users/account.js';
import { keys } from './keys.js';

const scopes = /** @type {const} */ ([['read', 'Read'], ['inspect', 'Read without payloads'], ['publish', 'Publish'], ['metrics', 'Metrics and health'], ['admin', 'Admin (full access)']]);

/** @param {string[]} selected */
function scopeBoxes(selected) {
  const boxes = scopes.map(([scope, text]) => ({ scope, text, box: h('input', { type: 'checkbox', checked: selected.includes(scope) }) }));
  return {
    parts: boxes.map(({ box, text }) => h('label', { class: 'check' }, box, text)),
    values() {
      const checked = boxes.filter(({ box }) => box.checked).map(({ scope }) => scope);
      if (checked.length === 0) throw new Error('Select at least one permission.');
      return checked;
    },
  };
}

const path = (/** @type {API.Account} */ a) => /** @type {const} */ (`config/accounts/${encodeURIComponent(a.name)}`);

function add() {
  const name = h('input', { required: true, autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false' });
  const tenant = h('input', { placeholder: 'All tenants', autocapitalize: 'none', spellcheck: 'false' });
  const password = newPassword();
  const permissions = scopeBoxes(['read']);
  return askAndSave('Add account', [h('label', {}, 'Username', name), ...password.parts, ...permissions.parts, withTenants(h('label', {}, 'Tenant', tenant))], async () => {
    await send('POST', 'config/accounts', { body: { name: name.value, password: password.field.value, scopes: permissions.values(), ...tenant.value && { tenant: tenant.value } } });
    return `${visible(name.value)} can now log in.`;
  });
}

/** @param {API.Account} account */
function edit(account) {
  const password = newPassword();
  password.field.required = false;
  password.field.placeholder = 'Unchanged';
  const permissions = scopeBoxes(account.scopes);
  return askAndSave(`Edit ${visible(account.name)}`, [...password.parts, ...permissions.parts], async () => {
    await send('PATCH', path(account), { body: { scopes: permissions.values(), ...password.field.value && { password: password.field.value } } });
    return 'Saved.';
  });
}

/** @param {API.Account} account */
async function remove(account) {
  await attempt(async () => {
    const [list, { accounts: all }] = await Promise.all([get('keys'), get('config/accounts')]);
    const owned = list.keys.filter((k) => k.account === account.name);
    const others = new Set(['admin', ...all.filter((a) => !a.tenant && a.name !== account.name).map((a) => a.name)]);
    const keysTo = h('select', {}, h('option', { value: '' }, 'Revoke them'), [...others].map((name) => h('option', { value: name }, `Hand them over to ${visible(name)}`)));
    const removeNow = async () => {
      await send('DELETE', path(account), { query: { keys_to: keysTo.value || undefined } });
      return 'Deleted.';
    };
    if (owned.length === 0) return removeNow();
    await askAndSave(`Delete ${visible(account.name)}`, [h('p', {}, `The account owns these API keys: ${owned.map((k) => visible(k.name)).join(', ')}.`), h('label', {}, 'Its API keys', keysTo)], removeNow, 'Continue');
    return undefined;
  });
}

/** @param {() => void} changed */
function accountCard(changed) {
  const button = h('button', { type: 'button', hidden: true, onclick: () => add().then(changed) }, 'Add account');
  const table = new Table(/** @type {import('../table.js').Options<API.Account>} */ ({
    label: 'Dashboard accounts', key: (a) => a.name,
    columns: [
      { title: 'Name', text: (a) => visible(a.name) },
      { title: 'Scopes', text: (a) => a.scopes.join(', ') + (a.tenant ? ` (tenant ${a.tenant})` : '') },
      { title: 'Source', kind: 'wide', text: (a) => a.source },
      {
        title: 'Actions', kind: 'number', text: (a) => `${button.hidden} ${a.scopes}`, draw: (a) => !button.hidden && [
          a.source === 'stored' && h('button', { type: 'button', class: 'plain', 'aria-label': `Edit ${a.name}`, onclick: () => edit(a).then(changed) }, 'Edit'),
          h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${a.name}`, onclick: () => remove(a).then(changed) }, 'Delete'),
        ],
      },
    ],
  }));
  return {
    element: h('section', { class: 'card', hidden: true }, h('div', { class: 'bar' }, h('h2', {}, 'Dashboard accounts'), button), table.element),
    /** @param {API.Account[]} list @param {boolean} changeable */
    update(list, changeable) {
      button.hidden = !changeable;
      table.update(list, 'No named accounts. Give each colleague one, so that the audit log shows who changed what.');
    },
  };
}

function logins() {
  const end = async () => {
    if (!await ask('Log out all users?', 'Every browser, including this one, will have to log in again. API keys remain valid.', 'Log out all users')) return;
    await attempt(async () => {
      await request('DELETE', 'login?everybody=true');
      connection.dispatchEvent(new Event('logged-out'));
    });
  };
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Logins'), h('button', { type: 'button', class: 'danger', onclick: end }, 'Log out all users')),
    h('p', { class: 'quiet' }, 'A login expires after 12 hours of inactivity, or after 7 days at most.'));
}

/** @param {import('../main.js').View} view */
export function accounts(view) {
  const card = accountCard(() => refresh());
  /** @type {() => void} */
  const refresh = every(10_000, view.signal, async () => {
    const [named, settings] = await Promise.all([get('config/accounts', {}, view.signal), get('config/settings', {}, view.signal)]);
    card.update(named.accounts, settings.runtime_changes);
    card.element.hidden = false; // an embedded broker has no named accounts
  });
  put(view.root, h('h1', {}, 'Accounts and API keys'), card.element, keys(view), logins());
}
