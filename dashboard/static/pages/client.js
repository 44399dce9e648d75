// The page of one client: its connection, queue, subscriptions, live trace and
// previous connections.

import { APIError, clientPath, every, get, getClient, send } from '../api.js';
import { askBan } from '../ban.js';
import { ask, attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { dropCards } from '../drops.js';
import { clientStatus, facts, gauge, lostCount, statusText, whyLost } from '../facts.js';
import { ago, bytes, count, counted, date, duration, visible } from '../format.js';
import { internalPrefix } from '../internal.js';
import { listing } from '../listing.js';
import { reasonText } from '../past.js';
import { queueCard } from '../queue.js';
import { askRate } from '../rate.js';
import { retire } from '../retire.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { tracer } from '../trace.js';
import { tenancy } from '../tenants/tenancy.js';

const lastConnections = 10;

/** @param {import('../main.js').View} view */
export function client({ root, rest, signal, may }) {
  const id = rest[0] ?? '';
  const state = h('p', { class: 'bar', role: 'status' });
  const about = facts();
  const queue = facts();
  const subscriptions = subscriptionsCard(id, signal, may('admin'));
  const ended = endedTable();
  const reasons = reasonTable();
  const tally = h('section', { class: 'card', hidden: true }, h('h2', {}, 'Disconnect and refusal reasons'), reasons.element);
  const disconnecting = disconnectButton(id);
  const actions = may('admin') ? buttons(id, disconnecting) : null;
  const forgetting = may('admin') ? forgetButton(id) : null;
  const retiring = may('admin') && !tenancy.own && h('button', { type: 'button', class: 'danger', onclick: () => attempt(() => retire(id)) }, 'Retire');
  const cause = h('p', { class: 'alarm output' });
  const pages = h('div', { hidden: true },
    h('div', { class: 'halves' },
      h('section', { class: 'card' }, h('h2', {}, 'Connection'), about.element),
      h('section', { class: 'card' }, h('h2', {}, 'Messages'), queue.element)),
    subscriptions,
    !id.startsWith(internalPrefix) && queueCard(id, signal, may('admin')),
    tracer({ client_id: id }, signal, may('admin')));
  put(root,
    h('p', {}, h('a', { href: to(['clients']) }, 'Clients')),
    h('h1', { class: 'id' }, visible(id)), state, cause, pages,
    !tenancy.own && dropCards(signal, id), tally, !tenancy.own && h('section', { class: 'card' }, h('h2', {}, 'Previous connections', h('small', {}, ` the last ${lastConnections}`)), ended.element));

  every(2000, signal, async () => {
    let found;
    try {
      found = await getClient(id, signal);
    } catch (err) {
      if (!(err instanceof APIError) || ![404, 503].includes(err.status)) throw err;
      pages.hidden = true;
      put(cause);
      put(state, err.status === 503 ? `Cannot locate this client: ${visible(err.message)}. ` : 'No session has this client ID. Either the client never connected successfully, or its session has ended. ',
        h('a', { href: to(['clients'], { search: id }) }, 'Search for similar client IDs'));
      return;
    }
    pages.hidden = Boolean(found.session_ended);
    disconnecting.hidden = !found.connected;
    put(state, h('span', {}, h('span', { class: found.connected ? 'dot on' : 'dot' }), found.connected ? `connected ${ago(found.connected_at)}` : `offline, ${found.only_refused ? 'refused' : 'disconnected'} ${ago(found.disconnected_at)}`,
      found.session_ended && ', without a session', found.last_message_at && `; last message ${ago(found.last_message_at)}`),
    !tenancy.own && h('a', { class: 'button', href: to(['why'], { client: id }) }, 'Diagnose delivery'), found.session_ended ? forgetting : actions, retiring);
    put(cause, clientStatus(found), (found.problem || found.disconnect_reason) && ` – ${statusText(found)}`, found.last_remote && ` (last address ${found.last_remote})`);
    about.update(connectionFacts(found));
    queue.update(messageFacts(found));
  });
  if (tenancy.own) return;
  every(5000, signal, async () => {
    const [connections, connectionSummaries] = await Promise.all([
      get('connections/ended', { client_id: id, limit: lastConnections }, signal), get('connections/clients', { client_id: id }, signal),
    ]);
    ended.update(connections.connections, 'No previous connections recorded.');
    reasons.update(connectionSummaries.clients[0]?.reasons ?? []);
    tally.hidden = connectionSummaries.clients.length === 0;
  });
}

/** @param {API.Client} c @returns {import('../facts.js').Fact[]} */
function connectionFacts(c) {
  return [
    ['User', c.username ? visible(c.username) : 'none'],
    Boolean(c.principal?.certificate_serial) && ['Certificate serial', c.principal?.certificate_serial ?? ''],
    c.connected && ['Address', `${c.remote} on listener ${c.listener}`],
    ['Protocol', `MQTT ${c.protocol}`],
    c.connected ? ['Connected', date(c.connected_at)] : ['Disconnected', date(c.disconnected_at)],
    c.connected && ['Keep Alive', c.keep_alive ? duration(c.keep_alive) : 'none'],
    ['Session', c.session_expiry_interval === null ? 'never expires' : c.session_expiry_interval ? `expires ${duration(c.session_expiry_interval)} after disconnect` : 'ends on disconnect'],
    !c.connected && Boolean(c.expires_at) && ['Expires', date(c.expires_at)],
    ['Will', c.will ? willText(c.will) : 'none'],
    ['Durability', { fsync: 'synced to disk', os: 'written to the OS, not synced', none: 'in memory, stored asynchronously', memory: 'in memory only' }[c.durability] ?? c.durability],
  ];
}

const noMessageLimit = 2 ** 31 - 1;

/** @param {API.Client} c @returns {import('../facts.js').Fact[]} */
function messageFacts(c) {
  return [
    !c.connected && c.inflight > 0 && ['Undelivered', `${count(c.queued + c.inflight)}, queued or in flight`],
    ['Queued', gauge('Queued messages', c.queued, c.queued_maximum < noMessageLimit ? c.queued_maximum : 0, count)],
    c.queued > 0 && ['Queue size', c.queue_full ? `${bytes(c.queued_bytes)}; full, so the session ends after these messages`
      : gauge('Queue size', c.queued_bytes, c.queued_bytes_maximum, bytes)],
    ['In flight', gauge('In-flight messages', c.inflight, c.inflight_maximum, count)],
    ['Dropped', h('span', { class: lostCount(c) ? 'bad' : '' }, whyLost(c).join('; ') || '0')],
    Boolean(c.withheld) && ['Withheld by the ACL', count(c.withheld ?? 0)],
    c.connected && ['Ack latency', c.delivery_seconds ? duration(c.delivery_seconds) : 'not measured yet'],
    c.connected && ['Sent by the client', `${counted(c.messages_received, 'message')}, ${bytes(c.bytes_received)}`],
    c.connected && ['Sent to the client', `${counted(c.messages_sent, 'message')}, ${bytes(c.bytes_sent)}`],
    c.pending_bytes > 0 && ['Send buffer', bytes(c.pending_bytes)],
  ];
}

/** @param {NonNullable<API.Client['will']>} w */
const willText = (w) => `${visible(w.topic)} (${bytes(w.payload_bytes)}, QoS ${w.qos}${w.retain ? ', retained' : ''}${w.delay_seconds ? `, delayed by ${duration(w.delay_seconds)}` : ''})`;

/** @param {string} id */
function forgetButton(id) {
  const forget = () => attempt(async () => {
    await send('POST', `${clientPath(id)}/forget`);
    return 'Client removed from the list.';
  });
  return h('button', { type: 'button', onclick: forget }, 'Forget');
}

/** @param {string} id */
function disconnectButton(id) {
  const disconnect = () => attempt(async () => {
    await send('POST', `${clientPath(id)}/disconnect`, { body: {} });
    return 'Disconnected. The client may reconnect automatically.';
  });
  return h('button', { type: 'button', onclick: disconnect }, 'Disconnect');
}

/** @param {string} id @param {HTMLElement} disconnect */
function buttons(id, disconnect) {
  const remove = () => attempt(async () => {
    await send('DELETE', clientPath(id));
    return 'Session deleted.';
  });
  const ban = () => askBan('Ban this client?', [h('p', {}, `${visible(id)} cannot connect until the ban ends. Bans are listed on the Bans page.`)], async (how) => {
    await send('POST', 'bans', { body: { client_id: id, ...how } });
    return 'Client banned.';
  });
  return h('span', { class: 'actions' },
    !tenancy.own && h('button', { type: 'button', onclick: () => attempt(() => askRate(id)) }, 'Limit rate'),
    disconnect,
    h('button', { type: 'button', class: 'danger', onclick: remove }, 'Delete session'),
    !tenancy.own && h('button', { type: 'button', class: 'danger', onclick: ban }, 'Ban'));
}

/**
 * @param {string} id
 * @param {AbortSignal} signal
 * @param {boolean} admin
 */
function subscriptionsCard(id, signal, admin) {
  const end = async (/** @type {string} */ filter) => {
    if (!await ask('Remove this subscription?', `${visible(id)} will stop receiving messages for ${visible(filter)}, and is not notified.`, 'Unsubscribe')) return;
    await attempt(async () => {
      await send('POST', `${clientPath(id)}/unsubscribe`, { body: { filters: [filter] } });
      list.refresh();
      return `Unsubscribed from ${filter}.`;
    });
  };
  const filter = h('input', { 'aria-label': 'Topic filter', placeholder: 'home/#', required: true });
  const add = () => attempt(async () => {
    const { results } = await send('POST', `${clientPath(id)}/subscribe`, { body: { subscriptions: [{ filter: filter.value, qos: 1 }] } });
    if (!results[0]?.ok) throw new Error(`Refused: ${results[0]?.reason}.`);
    list.refresh();
    return `Subscribed to ${filter.value}.`;
  });
  /** @type {import('../table.js').Column<API.Subscription>[]} */
  const columns = [
    { title: 'Filter', text: (s) => s.filter, draw: (s) => h('span', { class: 'id' }, visible(s.filter)) },
    { title: 'QoS', kind: 'number', text: (s) => String(s.qos) },
    { title: 'Since', kind: 'wide', text: (s) => ago(s.at) },
  ];
  if (admin) {
    columns.push({ title: 'Actions', kind: 'number', text: () => 'x', draw: (s) => h('button', { type: 'button', class: 'plain', 'aria-label': `Unsubscribe from ${s.filter}`, onclick: () => end(s.filter) }, 'Unsubscribe') });
  }
  const list = listing({ label: 'Subscriptions', key: (s) => s.filter, columns }, { noun: 'subscription', empty: 'This client has no subscriptions, so it receives no messages.', signal }, async (query) => {
    const found = await get('subscriptions', { ...query, client_id: id }, signal);
    return { ...found, rows: found.subscriptions };
  });
  return h('section', { class: 'card' },
    h('div', { class: 'bar' }, h('h2', {}, 'Subscriptions'), list.search, admin && h('form', { class: 'inline', onsubmit: add }, filter, h('button', {}, 'Add subscription'))), list.parts);
}

function reasonTable() {
  return new Table(/** @type {import('../table.js').Options<API.ReasonStats>} */ ({
    label: 'Reasons', key: (r) => `${r.refused} ${r.first}`,
    columns: [
      { title: 'Reason', text: reasonText, draw: (r) => [r.refused && h('b', { class: 'bad' }, 'Refused: '), reasonText(r)] },
      { title: 'Count', kind: 'number', text: (r) => count(r.count) },
      { title: 'First', kind: 'word wide', text: (r) => date(r.first) }, { title: 'Last', text: (r) => date(r.last) },
      { title: 'User', kind: 'word wide', text: (r) => (r.username ? visible(r.username) : '–') },
    ],
  }));
}

function endedTable() {
  return new Table(/** @type {import('../table.js').Options<API.Connection>} */ ({
    label: 'Previous connections', key: (e) => e.at,
    columns: [
      { title: 'Disconnected', text: (e) => date(e.at) },
      { title: 'Duration', kind: 'number', text: (e) => (e.connected_at ? duration((Date.parse(e.at) - Date.parse(e.connected_at)) / 1000) : 'refused') },
      { title: 'Reason', text: (e) => visible(e.reason || 'the client disconnected') },
      { title: 'Address', kind: 'wide', text: (e) => e.remote ?? '' },
    ],
  }));
}
