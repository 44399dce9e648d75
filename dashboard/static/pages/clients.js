// The Clients page: a searchable, sortable list of the clients that have a session or have logged in recently.

import { APIError, every, get } from '../api.js';
import { h, put } from '../dom.js';
import { clientLink, lostCount, statusColumn, whyLost } from '../facts.js';
import { ago, count, counted, duration, rate, visible } from '../format.js';
import { internalPrefix, internalSessions, isInternal } from '../internal.js';
import { remember, to } from '../route.js';
import { several } from '../several.js';
import { pager, Table } from '../table.js';
import { TimeField } from '../time.js';
import { tenancy, withTenants } from '../tenants/tenancy.js';

/** @typedef {API.Client & {rate?: number}} Client */

const pageSize = 50;
const withProblems = 'problem'; // a value of the State field

/**
 * A value that links to the list of clients with the same value.
 * @param {Record<string, string | undefined>} selection
 * @param {string | undefined} text
 */
const only = (selection, text) => (text ? h('a', { class: 'same', href: Object.values(selection).every(Boolean) && to(['clients'], selection) }, visible(text)) : '–');

/** @param {string} remote with a port; a Unix socket has no host */
const hostOf = (remote) => /^\[?(.*?)\]?:\d+$/.exec(remote)?.[1];

/** Only a connected client can be selected by its address. @param {Client} c */
const addressOf = ({ remote = '', last_remote: last = '' }) => only({ address: hostOf(remote) }, hostOf(remote || last) ?? (remote || last));

/** @type {import('../table.js').Column<Client>[]} */
const columns = [
  { title: 'Client', sort: 'client_id', kind: 'fill', text: (c) => String(c.connected), draw: (c) => clientLink(c.client_id, c.connected) },
  { title: 'User', kind: 'name wide', text: (c) => c.username, draw: (c) => only({ username: c.username }, c.username) },
  { title: 'Address', kind: 'name wide', text: (c) => `${c.remote} ${c.last_remote}`, draw: addressOf },
  { title: 'Listener', kind: 'name short wide', text: (c) => c.listener ?? '', draw: (c) => only({ listener: c.listener }, c.listener) },
  { title: 'Since', sort: 'connected_at', kind: 'word wide', text: (c) => ago(c.connected ? c.connected_at : c.disconnected_at) },
  { title: 'Last message', kind: 'word wide', text: (c) => ago(c.last_message_at) || (c.connected ? 'none' : '–') },
  statusColumn('Status'),
  { title: 'Queued', sort: 'queued', kind: 'number', text: (c) => count(c.queued) },
  {
    title: 'Dropped', sort: 'lost', kind: 'number wide', text: (c) => count(lostCount(c)),
    draw: (c) => [h('span', { title: whyLost(c).join('; ') }, count(lostCount(c)))],
  },
  { title: 'Latency', sort: 'delivery_time', kind: 'number wide', text: (c) => (c.delivery_seconds ? duration(c.delivery_seconds) : '–') },
  { title: 'Msg/s', sort: 'rate', kind: 'number wide', text: (c) => (c.rate === undefined ? '–' : rate(c.rate)) },
];

/** @param {import('../main.js').View} view */
export function clients({ root, query, signal, may }) {
  const shown = columns.filter((c) => !tenancy.own || c.sort !== 'rate');
  let sort = shown.some((c) => c.sort === query.get('sort')) ? String(query.get('sort')) : 'client_id';
  const select = () => {
    chosen.select(selection());
    changed();
  };
  const fields = selectors(query, signal, select);
  const silent = new TimeField({ type: 'search', 'aria-label': 'Silent since', placeholder: 'Silent for', title: 'A duration such as 2h, or a local time', value: query.get('silent') ?? '' });
  silent.input.addEventListener('input', select);
  /** @returns {Record<string, string>} */
  const selection = () => ({
    ...Object.fromEntries(Object.entries(fields).map(([name, field]) => (field.value === withProblems && name === 'connected' ? ['problem', 'true'] : [name, field.value]))),
    silent: silent.value || silent.input.value, // the broker explains what is invalid
  });
  const chosen = several(signal, () => refresh());
  chosen.select(selection());
  const table = new Table({
    label: 'Clients', columns: may('admin') ? [chosen.column, ...shown] : shown, sorted: sort, key: (c) => c.client_id,
    onSort: (by) => {
      sort = by;
      changed();
    },
  });
  table.element.classList.add('dense');
  const pages = pager(() => refresh());
  const total = h('span', { class: 'quiet', role: 'status' });
  const elsewhere = h('p', { hidden: true });
  const troubled = h('p', { class: 'warn problems', hidden: true });
  const internal = h('a', { href: to(['clients'], { search: internalPrefix }), hidden: true });
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Clients'), may('admin') && !tenancy.own && h('a', { class: 'button main', href: to(['connect']) }, 'Connect a device')),
    h('div', { class: 'bar selectors' }, Object.values(fields), silent.input, total, internal), troubled, elsewhere, table.element, pages.element, chosen.element);

  function changed() {
    pages.reset();
    remember({ ...selection(), sort });
    refresh();
  }

  const refresh = every(3000, signal, async () => {
    const selected = selection();
    const narrowed = 'problem' in selected || Object.values(selected).some((value) => value !== '' && value !== 'true');
    const busiest = tenancy.own ? { clients: [], seconds: 0 } : await get('stats/clients', { limit: 100 }, signal);
    /** @type {Map<string, number>} */
    const rates = new Map(busiest.clients.map((c) => [c.client.client_id, c.received_rate + c.sent_rate]));
    if (sort === 'rate' && !narrowed) { // rates are known only for the busiest clients
      show(busiest.clients.map((c) => c.client).filter((c) => !isInternal(c)), rates, busiest.seconds > 0, 0);
      total.textContent = 'Top 100 connected clients by message rate';
      pages.update('', '');
      return;
    }
    try {
      const omitted = 'problem' in selected || selected['search']?.startsWith(internalPrefix) ? 0 : (await internalSessions(selected, signal)).length;
      const found = await get('clients', { ...selected, recent: true, sort: sort === 'rate' ? 'client_id' : sort, cursor: pages.cursor, limit: Math.min(1000, pageSize + omitted) }, signal);
      if (JSON.stringify(selection()) !== JSON.stringify(selected)) return;
      const matching = Math.max(0, (found.total ?? 0) - omitted);
      show(found.clients.filter((c) => !omitted || !isInternal(c)), rates, busiest.seconds > 0, matching);
      total.textContent = counted(matching, 'client');
      internal.hidden = omitted === 0;
      internal.textContent = `Show ${count(omitted)} internal`;
      pages.update(found.next, '');
      await showProblems(Object.values(selected).some(Boolean));
      await showRefused(selected['search'] || selected['username'] || selected['address'] || '');
    } catch (err) {
      if (!(err instanceof APIError) || err.status !== 422) throw err;
      table.update([], visible(err.message)); // a partially typed address or time
      chosen.update(0);
      total.textContent = '';
    }
  });

  /** Names the worst problems, which may be on a later page. @param {boolean} filtered */
  async function showProblems(filtered) {
    const found = filtered ? undefined : await get('clients', { problem: true, limit: 3 }, signal);
    const text = `${counted(found?.total ?? 0, 'client')} with problems`;
    const names = `: ${found?.clients.map((c) => `${visible(c.client_id)} (${c.status})`).join(', ')}`;
    troubled.hidden = !found?.total;
    if (found && troubled.textContent !== text + names) put(troubled, h('a', { href: to(['clients'], { problem: 'true' }) }, text), names);
  }

  /** @param {string} search may be for a client that is missing because it was refused */
  async function showRefused(search) {
    const found = search && !tenancy.own ? (await get('connections/clients', { search, refused: true, limit: 1 }, signal)).total : 0;
    elsewhere.hidden = found === 0;
    put(elsewhere, h('a', { href: to(['history', 'refused'], { search }) }, `${counted(found, 'refused client')} match${found === 1 ? 'es' : ''} this search.`));
  }

  /**
   * @param {Client[]} list
   * @param {Map<string, number>} rates
   * @param {boolean} known whether rates have been measured yet
   * @param {number} matching on all pages; 0: not known
   */
  function show(list, rates, known, matching) {
    for (const c of list) {
      const found = rates.get(c.client_id);
      // If the list of busiest clients is not full, all other clients are idle.
      if (found !== undefined) c.rate = found;
      else if (known && rates.size < 100) c.rate = 0;
    }
    table.update(list, ...nobody(Object.values(selection()).some(Boolean)));
    chosen.update(matching);
  }
}

/**
 * The filter fields, keyed by their API parameter names.
 * @param {URLSearchParams} query
 * @param {AbortSignal} signal
 * @param {() => void} changed
 */
function selectors(query, signal, changed) {
  const input = (/** @type {string} */ name, /** @type {string} */ label, /** @type {string} */ placeholder) => h('input', {
    type: 'search', 'aria-label': label, placeholder, value: query.get(name) ?? '', autocapitalize: 'none', spellcheck: 'false', oninput: changed,
  });
  const option = (/** @type {string} */ value, text = value) => h('option', { value }, text);
  const named = query.get('listener') ?? '';
  const listener = h('select', { 'aria-label': 'Listener', hidden: Boolean(tenancy.own) && !named, onchange: changed }, option('', 'All listeners'), named !== '' && option(named));
  listener.value = named;
  if (!tenancy.own) get('node', {}, signal).then((node) => {
    listener.append(...node.listeners.filter((l) => l.id !== named && !['memory', 'http', 'https'].includes(l.protocol)).map((l) => option(l.id)));
  }, () => {}); // the frame reports an unreachable broker
  const connected = h('select', { 'aria-label': 'State', onchange: changed }, option('', 'All states'), option('true', 'Connected'), option('false', 'Offline'), option(withProblems, 'With problems'));
  connected.value = query.has('problem') ? withProblems : query.get('connected') ?? '';
  return {
    search: input('search', 'Search clients', 'Search client ID or user'), username: input('username', 'User', 'User'),
    address: input('address', 'Address or network', 'Address or network'), tenant: withTenants(input('tenant', 'Tenant', 'Tenant')), listener, connected,
  };
}

/** @param {boolean} selected */
function nobody(selected) {
  if (selected) return ['No clients match. An address or a listener selects only connected clients.'];
  return [h('p', {}, 'No clients have connected yet. To connect one, run:'), h('pre', {}, "linnet sub -t 'hello/#' -v")];
}
