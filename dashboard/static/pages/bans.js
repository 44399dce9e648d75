// The Bans page.

import { get, send } from '../api.js';
import { askBan } from '../ban.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { date, visible } from '../format.js';
import { listing } from '../listing.js';
import { withTenants } from '../tenants/tenancy.js';

/** @param {import('../main.js').View} view */
export function bans({ root, signal, may }) {
  const lift = (/** @type {API.Ban} */ b) => attempt(async () => {
    await send('DELETE', 'bans', { query: { client_id: b.client_id, username: b.username, network: b.network, tenant: b.tenant } });
    list.refresh();
    return 'Ban removed.';
  });
  const who = (/** @type {API.Ban} */ b) => [b.client_id && `client ${visible(b.client_id)}`, b.username && `user ${visible(b.username)}`, b.network && `from ${b.network}`, b.tenant && `in tenant ${b.tenant}`].filter(Boolean).join(', ');
  const list = listing(/** @type {import('../table.js').Options<API.Ban>} */ ({
    label: 'Bans', key: who,
    columns: [
      { title: 'Banned', text: who },
      { title: 'Expires', text: (b) => (b.until ? date(b.until) : 'never') },
      { title: 'Reason', kind: 'wide', text: (b) => (b.reason ? visible(b.reason) : b.automatic ? 'automatic ban' : '') },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (b) => may('admin') && h('button', { type: 'button', class: 'plain', 'aria-label': `Remove ban: ${who(b)}`, onclick: () => lift(b) }, 'Remove') },
    ],
  }), { noun: 'ban', empty: 'No bans. A ban blocks a client ID, a user or a network from connecting.', signal }, async (query) => {
    const found = await get('bans', query, signal);
    return { ...found, rows: found.bans };
  });
  const add = () => {
    const kind = h('select', {}, [['client_id', 'Client ID'], ['username', 'User'], ['network', 'Address or network']].map(([value, text]) => h('option', { value }, text)));
    const name = h('input', { required: true, autocapitalize: 'none', spellcheck: 'false' });
    const tenant = h('input', { placeholder: 'All tenants', autocapitalize: 'none', spellcheck: 'false' });
    return askBan('Add ban', [h('label', {}, 'Ban by', kind), h('label', {}, 'Name or address', name), withTenants(h('label', {}, 'Tenant', tenant))], async (how) => {
      await send('POST', 'bans', { body: { [kind.value]: name.value, ...tenant.value && { tenant: tenant.value }, ...how } });
      list.refresh();
      return 'Ban added.';
    });
  };
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Bans'), may('admin') && h('button', { type: 'button', class: 'main', onclick: add }, 'Add ban')), h('div', { class: 'bar' }, list.search), list.parts);
}
