// The Server page: version, store, cluster, listeners and configuration.

import { APIError, every, get, send } from '../api.js';
import { ask, attempt, warn } from '../dialog.js';
import { h, put } from '../dom.js';
import { facts, gauge } from '../facts.js';
import { bytes, count, counted, date, duration, now, visible } from '../format.js';
import { to } from '../route.js';
import { Table } from '../table.js';

/** @type {Record<string, string>} labels for the API's node states */
const nodeStates = { leads: 'leader', follows: 'follower', silent: 'unreachable' };

/** @param {import('../main.js').View} view */
export function server(view) {
  const { root, may } = view;
  put(root, h('h1', {}, 'Server'),
    h('div', { class: 'halves' }, node(view), store(view)), machines(view), listeners(view),
    may('admin') && configuration(view));
}

/** @param {import('../main.js').View} view */
function node({ signal, may }) {
  const list = facts();
  const level = h('select', {
    'aria-label': 'Log level', disabled: !may('admin'), onchange: () => attempt(async () => {
      await send('PUT', 'log-level', { body: { level: level.value } });
      return `Log level set to ${level.value} until the next reload or restart.`;
    }),
  }, ['debug', 'info', 'warn', 'error'].map((name) => h('option', {}, name)));
  every(5000, signal, async () => {
    const [found, stats, health] = await Promise.all([get('node', {}, signal), get('stats', {}, signal), get('health', {}, signal)]);
    const concerns = [...health.reasons, ...health.warnings];
    list.update([
      ['Status', h('span', { class: !health.ready ? 'bad' : concerns.length > 0 ? 'warn' : 'good' }, concerns.length > 0 ? concerns.map((text) => h('div', {}, text)) : 'ready')],
      ['Version', [found.version, found.revision && h('span', { class: 'quiet' }, ` ${found.revision.slice(0, 10)}`)]],
      ['Started', `${date(found.started)} (up ${duration(stats.uptime_seconds)})`],
      ['Host', `${found.hostname}, ${found.platform}, ${counted(found.cpus, 'CPU')}`],
      ['Memory', `${bytes(stats.memory_bytes)}`],
      ['Memory budget', stats.memory_budget_bytes ? gauge('Memory budget', stats.held_bytes, stats.memory_budget_bytes, bytes) : 'none'],
      ['Process', `${found.pid}, ${found.go_version}`],
    ]);
  });
  const showLevel = async () => {
    try {
      level.value = (await get('log-level', {}, signal)).level;
    } catch (err) {
      if (err instanceof APIError && err.status === 501) level.hidden = true;
    }
  };
  showLevel();
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Broker'), h('label', { class: 'check' }, 'Log level', level)), list.element);
}

/** @param {import('../main.js').View} view */
function store({ signal }) {
  const list = facts();
  every(5000, signal, async () => {
    const s = await get('store', {}, signal);
    list.update(s.engine === 'none' ? [['Engine', 'none (data is lost on restart)']] : [
      ['Status', h('span', { class: s.up && !s.full ? 'good' : 'bad' }, s.full ? 'full: operations that need space are refused' : s.up ? 'healthy' : s.trouble || 'down')],
      ['Engine', s.engine],
      ['Size on disk', gauge('Store size', s.disk_bytes, s.maximum_bytes ?? 0, bytes)],
      !!s.queue_bytes && ['Queues on disk', `about ${bytes(s.queue_bytes)}`],
      s.history_bytes > 0 && ['Message history', `${bytes(s.history_bytes)} before compression`],
      s.backup_bytes > 0 && ['Backups', bytes(s.backup_bytes)],
      s.disk_free_bytes !== undefined && ['Free disk space', `${bytes(s.disk_free_bytes)} of ${bytes(s.disk_total_bytes ?? 0)}`],
      ['Durability', s.synced ? 'survives a host crash' : 'survives a process crash'],
      ['Written', `${bytes(s.written_bytes)} in ${count(s.commits)} writes`],
      (s.failed > 0 || s.refused > 0 || s.corruptions > 0) && ['Errors', h('span', { class: 'bad' }, `${count(s.failed)} failed, ${count(s.refused)} refused, ${count(s.corruptions)} unreadable`)],
    ]);
  });
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Store')), list.element);
}

/** @type {import('../table.js').Column<API.ClusterMachine | API.ClusterEdge>[]} the last columns for both data nodes and edge nodes */
const loadColumns = [
  { title: 'Clients', kind: 'number', text: ({ load }) => (load ? count(load.clients) : '') },
  { title: 'CPU cores', kind: 'number wide', text: ({ load }) => (load ? `${load.cpu_used_cores.toFixed(1)} of ${load.cpu_available_cores}` : '') },
  { title: 'Memory', kind: 'number wide', text: ({ load }) => (load ? bytes(load.memory_bytes) : '') },
  { title: 'Problems', kind: 'prose', text: (n) => n.problems.map(visible).join('; ') },
];

/** A table of the cluster's edge nodes. */
function edgeTable() {
  return new Table(/** @type {import('../table.js').Options<API.ClusterEdge>} */ ({
    label: 'Edge nodes', key: (e) => e.name,
    columns: [
      { title: 'Edge node', text: (e) => e.name, draw: (e) => h('span', { class: 'id' }, visible(e.name)) },
      { title: 'State', text: (e) => e.state, draw: (e) => h('span', { class: e.state === 'serving' ? 'good' : 'warn' }, e.state) },
      { title: 'Certificate', kind: 'wide', text: (e) => visible(e.certificate ?? '') },
      ...loadColumns,
    ],
  }));
}

/**
 * A card that lists the cluster's nodes. It is hidden for a standalone broker.
 * @param {import('../main.js').View} view
 */
function machines({ signal, may }) {
  const table = new Table(/** @type {import('../table.js').Options<API.ClusterMachine>} */ ({
    label: 'Nodes', key: (m) => m.address,
    columns: [
      { title: 'Node', text: (m) => m.address, draw: (m) => h('span', { class: 'id' }, m.address) },
      { title: 'State', text: (m) => m.state, draw: (m) => h('span', { class: m.state === 'leads' || m.state === 'follows' ? 'good' : 'bad' }, nodeStates[m.state] ?? m.state) },
      { title: 'Lag', kind: 'number', text: (m) => count(m.behind_entries) },
      { title: 'Free disk space', kind: 'number wide', text: (m) => (m.free_bytes ? bytes(m.free_bytes) : '') },
      ...loadColumns,
    ],
  }));
  const transfer = h('button', {
    type: 'button', hidden: !may('admin'), onclick: async () => {
      if (!await ask('Transfer leadership to another node?', 'Clients will be disconnected, unless another node keeps their connections. New connections wait until the new leader is ready.', 'Transfer')) return;
      await attempt(async () => `Transferring leadership to ${(await send('POST', 'cluster/transfer')).machine}.`);
    },
  }, 'Transfer leadership');
  const concerns = h('p', { class: 'warn' });
  const edges = edgeTable();
  const shedding = h('p', {}, 'The leader is asking load balancers to send it no clients.');
  const revoked = h('p');
  const card = h('section', { class: 'card', hidden: true }, h('div', { class: 'bar' }, h('h2', {}, 'Cluster'), transfer),
    concerns, shedding, table.element, edges.element, revoked);
  every(5000, signal, async () => {
    const found = await get('cluster', {}, signal);
    card.hidden = !found.clustered;
    concerns.textContent = found.problems.join('; ');
    table.update(found.machines, '');
    shedding.hidden = !found.shedding;
    edges.element.hidden = !found.edges;
    edges.update(found.edges ?? [], '');
    revoked.hidden = !found.revoked;
    revoked.textContent = `Revoked edge certificates: ${(found.revoked ?? []).map(visible).join(', ')}`;
  });
  return card;
}

/** @param {import('../main.js').View} view */
function listeners({ signal, may }) {
  const soon = 30 * 86400;
  /** @type {API.ConfigListener[]} */
  let configured = [];
  const access = { title: 'Who may connect', kind: 'wide', text: (/** @type {API.Listener} */ l) => configured.find((c) => c.id === l.id)?.access ?? '–' };
  const missing = (/** @type {API.Listener} */ l) => (['tls', 'wss', 'https', 'quic', 'coaps'].includes(l.protocol) ? 'not available' : 'not encrypted');
  const left = (/** @type {API.Listener} */ l) => (Date.parse(l.certificate_expires ?? '') - now()) / 1000;
  const table = new Table(/** @type {import('../table.js').Options<API.Listener>} */ ({
    label: 'Listeners', key: (l) => l.id,
    columns: [
      { title: 'Listener', text: (l) => l.id }, { title: 'Protocol', kind: 'wide', text: (l) => l.protocol }, { title: 'Address', text: (l) => l.address, draw: (l) => h('span', { class: 'id' }, l.address) },
      ...may('admin') ? [access] : [],
      {
        title: 'Certificate', text: (l) => (l.certificate_expires ? `${left(l) < 0 ? 'expired' : 'valid until'} ${date(l.certificate_expires)}` : missing(l)),
        draw: (l) => (l.certificate_expires ? h('span', { class: left(l) < 0 ? 'bad' : left(l) < soon ? 'warn' : 'good' }, `${left(l) < 0 ? 'expired' : 'valid until'} ${date(l.certificate_expires)}`) : h('span', { class: 'quiet' }, missing(l))),
      },
    ],
  }));
  every(30_000, signal, async () => {
    if (may('admin')) configured = await get('config/listeners', {}, signal).then((list) => list.listeners, () => []); // an embedded broker has no such route
    table.update((await get('node', {}, signal)).listeners.filter((/** @type {API.Listener} */ l) => l.protocol !== 'memory'), 'No listeners.');
  });
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Listeners'), may('admin') && h('a', { class: 'button', href: to(['settings', 'listeners']) }, 'Change listeners and TLS')), table.element);
}

/** @param {import('../main.js').View} view */
function configuration({ signal }) {
  const text = h('pre', { tabindex: '0' });
  const show = async () => { text.textContent = JSON.stringify((await get('config', {}, signal)).config, null, 2); };
  const outcome = h('div', { role: 'status' });
  const reload = async () => {
    put(outcome);
    try {
      const done = await send('POST', 'reload');
      done.warnings?.forEach(warn);
      const differs = await get('config/differences').then((list) => list.differences.length + list.overridden.length > 0, () => false); // an embedded broker has no files
      put(outcome, h('p', {}, done.changed.length > 0 ? `Applied: ${done.changed.join(', ')}.` : 'No settings changed.'),
        differs && h('p', { class: 'warn' }, 'The files and the run-time changes disagree; see ', h('a', { href: to(['settings', 'differences']) }, 'Differences'), '.'),
        done.waiting_for_restart.length > 0 && h('p', { class: 'warn' }, `These settings require a restart: ${done.waiting_for_restart.join(', ')}.`));
    } catch (err) {
      put(outcome, h('pre', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
    }
    if (text.textContent) await attempt(show);
  };
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Configuration'), h('button', { type: 'button', onclick: reload }, 'Reload configuration')), outcome,
    h('details', { ontoggle: () => text.textContent || attempt(show) }, h('summary', {}, 'Active configuration (secrets hidden)'), text));
}
