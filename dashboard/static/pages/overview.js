// The Overview page: health, current statistics and charts.

import { every, get } from '../api.js';
import { busiestTopics } from '../busiest.js';
import { Chart } from '../chart.js';
import { h, put, say } from '../dom.js';
import { clientLink, statusColumn } from '../facts.js';
import { ago, bytes, count, counted, duration, rate, visible } from '../format.js';
import { integrations } from '../integrations.js';
import { internalSessions, isInternal } from '../internal.js';
import { remember, to, toClient } from '../route.js';
import { perMinute, smoothed } from '../smooth.js';
import { Table } from '../table.js';
import { shownPerName, verdict } from '../verdict.js';
import { connectCard } from './connect.js';

/** @typedef {{title: string, seconds: number, resolution: string}} Range */

/** @type {Record<string, Range>} */
const ranges = {
  '5m': { title: '5 minutes', seconds: 300, resolution: '1s' },
  '1h': { title: '1 hour', seconds: 3600, resolution: '1m' },
  '1d': { title: '1 day', seconds: 86400, resolution: '1m' },
  '30d': { title: '30 days', seconds: 30 * 86400, resolution: '1h' },
};

const rows = 5; // of each table
const longestPause = 5000; // the status must stay current, especially while the broker is slow

/** @param {import('../main.js').View} view */
export function overview(view) {
  const { root, query, signal } = view;
  const state = h('section', { class: 'state', 'aria-label': 'Status' }, 'Loading…');
  const figures = tiles();
  const charts = [
    new Chart('Messages per second', [
      { name: 'in', value: (p) => p.messages_received_rate }, { name: 'out', value: (p) => p.messages_sent_rate },
    ], rate),
    new Chart('Connected clients', [{ name: 'clients', value: connected }], count),
    new Chart('Refused connections', [{ name: 'refused', value: (p) => p.connections_refused ?? 0 }], count, { bars: true }),
    new Chart('Delivery latency', [
      { name: 'p99', value: (p) => p.hand_over.p99_seconds }, { name: 'median', value: (p) => p.hand_over.p50_seconds },
    ], duration),
    new Chart('Dropped messages', [{ name: 'dropped', value: lost }], count, { bars: true }),
    new Chart('Backlog', [{ name: 'queued', value: (p) => p.queued }, { name: 'in flight', value: (p) => p.inflight }], count),
  ];
  const secondary = [
    new Chart('Messages withheld by the ACL', [{ name: 'withheld', value: (p) => p.messages_withheld ?? 0 }], rate),
    new Chart('Memory', [{ name: 'memory', value: (p) => p.memory_bytes / 2 ** 20 }], (n) => `${count(n)} MiB`),
  ];
  const disk = new Chart('Free disk space', [{ name: 'free', value: (p) => (p.disk_free_bytes ?? 0) / 2 ** 30 }], (n) => bytes(n * 2 ** 30));
  let chosen = ranges[query.get('range') ?? ''] ? String(query.get('range')) : '5m';
  /** @type {API.Point[]} */
  let points = [];
  const buttons = Object.entries(ranges).map(([name, range]) => h('button', {
    type: 'button', 'aria-pressed': String(name === chosen), onclick: () => choose(name),
  }, range.title));
  /** @param {string} name */
  function choose(name) {
    chosen = name;
    points = [];
    remember({ range: name });
    Object.keys(ranges).forEach((key, i) => buttons[i]?.setAttribute('aria-pressed', String(key === name)));
    refresh();
  }
  const sum = h('span', { class: 'quiet' });
  const topics = busiestTopics(signal, rows);
  const guide = h('div');
  const busy = busiestClients();
  const troubled = clientsWithProblems(signal);
  put(root,
    h('h1', {}, 'Overview'), state, troubled, guide, figures.element,
    h('div', { class: 'halves thirds' },
      h('section', { class: 'card' }, h('h2', {}, 'Busiest clients'), busy.element),
      h('section', { class: 'card' }, h('h2', {}, 'Busiest topics'), topics.element), integrations(view, rows)),
    h('div', { class: 'bar' }, h('h2', {}, 'Trends'), sum, h('div', { class: 'choice', role: 'group', 'aria-label': 'Time range' }, buttons)),
    h('div', { class: 'charts' }, charts.map((c) => c.element)),
    h('details', {}, h('summary', {}, 'Memory, disk and withheld messages'), h('div', { class: 'charts' }, secondary.map((c) => c.element), disk.element)));

  const refresh = every(2000, signal, async () => {
    const range = ranges[chosen];
    if (!range) return;
    const name = chosen;
    const settled = points.slice(0, -1); // the last point may cover an unfinished hour
    const since = settled.at(-1)?.at ?? earlier(await get('stats', {}, signal), range.seconds);
    const series = await get('stats/series', { resolution: range.resolution, since }, signal);
    if (name !== chosen) return;
    points = [...settled, ...series.points];
    const from = Date.parse(points.at(-1)?.at ?? '') - range.seconds * 1000;
    points = points.filter((p) => Date.parse(p.at) >= from);
    const [averages, totals] = [smoothed(points), perMinute(points)];
    for (const chart of [...charts, ...secondary]) chart.update(chart.bars ? totals : averages);
    disk.update(points.filter((p) => p.disk_free_bytes));
    disk.element.hidden = disk.points.length === 0;
    say(sum, `${counted(points.reduce((n, p) => n + lost(p), 0), 'message')} dropped in this period`);
  }, longestPause);
  every(2000, signal, async () => {
    const stats = await get('stats', {}, signal);
    const [recent, health, alarms, store] = await Promise.all([
      get('stats/series', { since: earlier(stats, 60) }, signal), get('health', {}, signal), get('alarms', { per_kind: shownPerName }, signal), get('store', {}, signal),
    ]);
    figures.update(stats, recent.points);
    figures.room(store);
    put(state, verdict(health.reasons, alarms.alarms, alarms.omitted));
    const latest = recent.points.at(-1);
    if (!latest || guide.hidden) return;
    guide.hidden = !view.may('admin') || connected(latest) > 0 || !guide.hasChildNodes() && await hasFleet(signal);
    if (!guide.hidden && !guide.hasChildNodes()) put(guide, connectCard('Connect your first device', signal));
  }, longestPause);
  every(10_000, signal, async () => { // less often, since it scans all sessions
    const [offline, internal] = await Promise.all([get('clients', { connected: 'false', recent: true, sort: 'client_id', limit: 1 }, signal), internalSessions({ connected: 'false' }, signal)]);
    figures.setOffline(Math.max(0, (offline.total ?? 0) - internal.length));
  });
  every(60_000, signal, async () => {
    const stats = await get('stats', {}, signal);
    figures.compare(stats, (await get('stats/series', { resolution: '1m', since: earlier(stats, 3660) }, signal)).points[0]);
  });
  every(2000, signal, async () => {
    const found = await get('stats/clients', { limit: 100 }, signal);
    busy.update(found.clients.filter((c) => !isInternal(c.client)).slice(0, rows), found.seconds ? 'No clients are sending or receiving messages.' : 'Measuring…');
  });
}

/**
 * Whether clients have connected more often than in a few first tests. They may be asleep or locked out now.
 * @param {AbortSignal} signal
 */
async function hasFleet(signal) {
  const { clients } = await get('connections/clients', { refused: 'false', limit: 10 }, signal);
  return clients.reduce((n, c) => n + c.connections, 0) >= 10;
}

/**
 * The time a number of seconds before the broker's response. It uses the broker's clock,
 * which may differ from the browser's.
 * @param {API.Stats} stats
 * @param {number} seconds
 */
const earlier = (stats, seconds) => new Date(Date.parse(stats.at) - seconds * 1000).toISOString();

/**
 * The dropped messages of a point, without those that the ACL withheld.
 * @param {API.Point} p
 */
const lost = (p) => p.messages_dropped - (p.messages_withheld ?? 0);

/** @param {API.Point} p */
const connected = (p) => Math.max(0, p.clients_connected - (p.clients_internal ?? 0));

/** The statistics tiles at the top. */
function tiles() {
  /** @type {Record<string, {value: HTMLElement, note: HTMLElement}>} */
  const all = {};
  const tile = (/** @type {string} */ name, /** @type {string} */ title, /** @type {string} */ href) => {
    const parts = { value: h('strong', {}, '–'), note: h('small', {}) };
    all[name] = parts;
    return h('a', { class: 'card tile', href }, h('span', {}, title), parts.value, parts.note);
  };
  const element = h('section', { class: 'tiles', 'aria-label': 'Current statistics' },
    tile('clients', 'Connected clients', to(['clients'], { connected: 'true' })),
    tile('refused', 'Refused connections', to(['history', 'refused'])),
    tile('in', 'Messages in', to(['clients'], { sort: 'rate' })),
    tile('out', 'Messages out', to(['clients'], { sort: 'rate' })),
    tile('waiting', 'Queued', to(['clients'], { sort: 'queued' })),
    tile('lost', 'Dropped', to(['dropped'])),
    tile('time', 'Delivery latency', to(['clients'], { sort: 'delivery_time' })),
    tile('disk', 'Free disk space', to(['server'])));
  /** @param {string} name @param {string} value @param {string} note @param {boolean} bad */
  const show = (name, value, note, bad = false) => {
    const parts = all[name];
    if (!parts) return;
    say(parts.value, value);
    parts.value.classList.toggle('warn', bad);
    say(parts.note, note);
  };
  /** @type {API.Point | undefined} */
  let hourAgo;
  let offline = 0;
  return {
    element,
    /** @param {number} n */
    setOffline(n) { offline = n; },
    /** @param {API.Stats} stats @param {API.Point | undefined} point */
    compare(stats, point) { hourAgo = point && Date.parse(stats.at) - Date.parse(point.at) > 3_000_000 ? point : undefined; },
    /** @param {API.StoreState} store */
    room(store) {
      const size = store.engine === 'none' ? 'no store configured' : `store: ${bytes(store.disk_bytes)}${store.maximum_bytes ? ` of ${bytes(store.maximum_bytes)}` : ''}`;
      show('disk', store.disk_free_bytes === undefined ? '–' : bytes(store.disk_free_bytes), size);
    },
    /** @param {API.Stats} stats @param {API.Point[]} minute */
    update(stats, minute) {
      const now = smoothed(minute).at(-1);
      if (!now) return;
      show('clients', count(connected(now)), `${count(offline)} offline${hourAgo ? ` · ${count(connected(hourAgo))} connected an hour ago` : ''}`);
      const refused = minute.reduce((n, p) => n + (p.connections_refused ?? 0), 0);
      show('refused', count(refused), 'in the last minute', refused > 0);
      show('in', `${rate(now.messages_received_rate)}/s`, `${bytes(now.bytes_received_rate)}/s`);
      show('out', `${rate(now.messages_sent_rate)}/s`, `${bytes(now.bytes_sent_rate)}/s`);
      show('waiting', count(stats.queued), `plus ${count(stats.inflight)} in flight`);
      const withheld = stats.messages_withheld ?? 0;
      show('lost', count(stats.messages_dropped - withheld), `in the last ${duration(stats.uptime_seconds)}${withheld ? ` · ${count(withheld)} withheld` : ''}`, minute.some((p) => lost(p) > 0));
      const measured = minute.filter((p) => p.hand_over.samples > 0);
      const slowest = Math.max(0, ...measured.map((p) => p.hand_over.p99_seconds));
      show('time', measured.length ? duration(slowest) : '–', measured.length ? 'p99, worst second of the last minute' : 'no samples in the last minute');
    },
  };
}

/**
 * The card of the known clients that keep failing. It is hidden while there are none.
 * @param {AbortSignal} signal
 */
function clientsWithProblems(signal) {
  const table = new Table(/** @type {import('../table.js').Options<API.Client>} */ ({
    label: 'Clients with problems', key: (c) => c.client_id,
    columns: [
      { title: 'Client', text: (c) => String(c.connected), draw: (c) => clientLink(c.client_id, c.connected) },
      statusColumn('Problem'),
      { title: 'Last', kind: 'word wide', text: (c) => ago(c.problem?.at) },
    ],
  }));
  const all = h('a', { href: to(['clients'], { problem: 'true' }) });
  const card = h('section', { class: 'card attention', hidden: true }, h('div', { class: 'bar' }, h('h2', {}, 'Clients with problems'), all), table.element);
  every(5000, signal, async () => {
    const found = await get('clients', { problem: true, limit: rows }, signal);
    table.update(found.clients);
    say(all, `Show all ${count(found.total ?? 0)}`);
    card.hidden = found.clients.length === 0;
  });
  return card;
}

function busiestClients() {
  return new Table(/** @type {import('../table.js').Options<API.BusyClient>} */ ({
    label: 'Busiest clients', key: (c) => c.client.client_id,
    columns: [
      { title: 'Client', kind: 'fill', text: (c) => visible(c.client.client_id), draw: (c) => h('a', { class: 'id', title: visible(c.client.client_id), href: toClient(c.client.client_id) }, visible(c.client.client_id)) },
      { title: 'Sent/s', kind: 'number', text: (c) => rate(c.received_rate) },
      { title: 'Recv/s', kind: 'number', text: (c) => rate(c.sent_rate) },
    ],
  }));
}
