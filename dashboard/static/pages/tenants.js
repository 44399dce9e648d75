// The Tenants page: all tenants with their usage, and the dialog that creates one.

import { every, get, send } from '../api.js';
import { askAndSave } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { count, counted } from '../format.js';
import { remember, to } from '../route.js';
import { pager, Table } from '../table.js';
import { amount, nearlyFull, quotaFields, share } from '../tenants/quotas.js';
import { verbatim } from '../users/fields.js';

/** @typedef {import('../tenants/quotas.js').Tenant} Tenant */
/** @typedef {import('../table.js').Column<Tenant>} Column */

/** @param {string} title @param {string} quota @param {'number' | 'number wide'} kind @returns {Column} */
const usage = (title, quota, kind = 'number wide') => ({
  title, kind, text: (t) => `${t.usage[quota]} ${t.limits[quota]}`,
  draw: (t) => [
    h('span', { class: share(t, quota) >= nearlyFull && 'bad' }, amount(quota, t.usage[quota])),
    Boolean(t.limits[quota]) && h('small', {}, ` of ${amount(quota, t.limits[quota])}`),
  ],
});

/** @type {Column[]} */
const columns = [
  { title: 'Tenant', text: (t) => t.name, draw: (t) => h('a', { class: 'id', href: to(['tenant', t.name]) }, t.name) },
  { title: 'Status', text: (t) => t.state, draw: (t) => h('span', { class: t.state !== 'active' && 'warn' }, t.state) },
  usage('Connections', 'connections', 'number'), usage('Sessions', 'sessions'), usage('Queued', 'queued_bytes'), usage('Retained', 'retained_bytes'), usage('Messages', 'messages'),
  { title: 'Refused', kind: 'number wide', text: (t) => count(Object.values(t.refused).reduce((a, b) => a + b, 0)) },
];

/** @param {import('../main.js').View} view */
export function tenants({ root, query, signal, may }) {
  let defaults = {};
  const search = h('input', {
    type: 'search', 'aria-label': 'Search tenants', placeholder: 'Name', value: query.get('search'), ...verbatim, oninput: changed,
  });
  const add = h('button', { type: 'button', class: 'main', hidden: true, onclick: () => create(defaults) }, 'Create tenant');
  const total = h('span', { class: 'quiet', role: 'status' });
  const table = new Table({ label: 'Tenants', key: (t) => t.name, columns });
  const pages = pager(() => refresh());
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Tenants'), add), h('div', { class: 'bar' }, search, total), table.element, pages.element);

  function changed() {
    pages.reset();
    remember({ search: search.value });
    refresh();
  }

  const refresh = every(3000, signal, async () => {
    const found = await get('tenants', { search: search.value, cursor: pages.cursor, limit: 50 }, signal);
    defaults = found.default_quota ?? {};
    add.hidden = !found.enabled || !may('admin');
    const empty = search.value ? 'No matching tenants.' : 'No tenants yet. A tenant has its own topics, client IDs and quotas.';
    table.update(found.tenants, found.enabled ? empty : ['Tenants are not enabled. To enable them, set ', h('code', {}, 'tenants.enabled: true'), '.']);
    say(total, counted(found.total, 'tenant'));
    pages.update(found.next, '');
  });
}

/** Asks for a new tenant and creates it. @param {Record<string, number>} defaults */
async function create(defaults) {
  const name = h('input', { required: true, ...verbatim });
  const quotas = quotaFields({}, defaults);
  const fields = h('div', { class: 'stack' }, h('label', {}, 'Name', name, h('small', {}, 'The first level of the tenant’s topics. It cannot be changed later.')),
    h('details', {}, h('summary', {}, 'Quotas'), quotas.element));
  const save = async () => { await send('POST', 'tenants', { body: { name: name.value, quota: quotas.changes() } }); };
  if (await askAndSave('Create tenant', fields, save, 'Create')) location.hash = to(['tenant', name.value]);
}
