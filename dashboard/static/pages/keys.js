// The card for API keys.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { date, visible } from '../format.js';
import { Table } from '../table.js';
import { withTenants } from '../tenants/tenancy.js';

/** @param {import('../main.js').View} view */
export function keys({ signal }) {
  const revoke = (/** @type {API.Key} */ k) => attempt(async () => {
    await send('DELETE', `keys/${encodeURIComponent(k.id)}`);
    refresh();
    return 'Revoked.';
  });
  const table = new Table(/** @type {import('../table.js').Options<API.Key>} */ ({
    label: 'API keys', key: (k) => k.id,
    columns: [
      { title: 'Name', text: (k) => visible(k.name) }, { title: 'ID', kind: 'word', text: (k) => k.id },
      { title: 'Scopes', text: (k) => (k.scopes ?? []).join(', ') + (k.tenant ? ` (tenant ${k.tenant})` : '') }, { title: 'Created', kind: 'wide', text: (k) => date(k.created) },
      { title: 'Creator', kind: 'wide', text: (k) => visible(k.creator ?? '') }, { title: 'Account', kind: 'wide', text: (k) => visible(k.account ?? '') },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (k) => h('button', { type: 'button', class: 'plain', 'aria-label': `Revoke ${k.name}`, onclick: () => revoke(k) }, 'Revoke') },
    ],
  }));
  const refresh = every(10_000, signal, async () => table.update((await get('keys', {}, signal)).keys, 'No API keys. Create one for a program such as Prometheus.'));
  const name = h('input', { 'aria-label': 'Key name', placeholder: 'Name', required: true });
  const scope = h('select', { 'aria-label': 'Key permissions' }, [['read', 'Read-only'], ['inspect', 'Read-only, no payloads'], ['metrics', 'Metrics and health'], ['read publish', 'Read and publish'], ['publish', 'Publish only'], ['certificates', 'Issue device certificates'], ['admin', 'Admin']].map(([value, text]) => h('option', { value }, text)));
  const tenant = withTenants(h('input', { 'aria-label': 'Confine to tenant', placeholder: 'Tenant (empty: all)', autocapitalize: 'none', spellcheck: 'false' }));
  const token = h('p', { role: 'status' });
  const make = () => attempt(async () => {
    const made = await send('POST', 'keys', { body: { name: name.value, scopes: scope.value.split(' '), tenant: tenant.value || undefined } });
    put(token, 'Copy the key now. It will not be shown again: ', h('code', {}, made.token));
    name.value = '';
    refresh();
  });
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'API keys'), h('form', { class: 'inline', onsubmit: make }, name, scope, tenant, h('button', {}, 'Create key'))), token, table.element,
    h('p', { class: 'quiet' }, 'Prometheus scrapes ', h('span', { class: 'id' }, new URL('metrics', location.href).href), ' with a “Metrics and health” key as its bearer token.'));
}
