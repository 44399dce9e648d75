// The Consumer groups page: the lag of all groups, and the charts, workers and dead letters of one.

import { every, get } from '../api.js';
import { Chart } from '../chart.js';
import { h, put } from '../dom.js';
import { clientLink, drops, facts, gauge } from '../facts.js';
import { bytes, count, counted, duration, rate, visible } from '../format.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { refusedCard } from './refused.js';

/** @param {API.ConsumerGroup} g */
function problem(g) {
  if (g.dead_letter_error) return `Cannot dead-letter messages: ${g.dead_letter_error}.`;
  if (g.denied > 0) return `No connected worker is allowed to receive ${counted(g.denied, 'message')}. Check the ACL.`;
  return g.workers.length === 0 ? `No worker is connected. Messages are kept until one subscribes to ${visible(g.subscription)} at QoS 1.` : '';
}

/** @param {import('../main.js').View} view */
export function consumers(view) {
  const { root, signal, may, rest: [chosen = ''] } = view;
  const none = h('section', { class: 'state', 'aria-label': 'Status', hidden: true },
    h('p', {}, 'No consumer groups are declared. A consumer group is a shared subscription with its own queue, so a back end can be down, slow or redeployed without missing a message.'));
  /** @type {Table<API.ConsumerGroup>} */
  const table = new Table({
    label: 'Consumer groups', key: (g) => g.session,
    columns: [
      { title: 'Group', text: (g) => g.name, draw: (g) => h('a', { href: to(['consumers', g.name]) }, visible(g.name)) },
      { title: 'Subscription', kind: 'wide', text: (g) => visible(g.subscription) },
      { title: 'Workers', kind: 'number', text: (g) => count(g.workers.length) },
      { title: 'Lag', kind: 'number', text: (g) => count(g.messages) },
      { title: 'Oldest', kind: 'number wide', text: (g) => (g.messages ? duration(g.oldest_seconds) : '') },
      { title: 'In per second', kind: 'number wide', text: (g) => rate(g.received_per_second) },
      { title: 'Out per second', kind: 'number wide', text: (g) => rate(g.completed_per_second) },
    ],
  });
  const list = h('section', { class: 'card', hidden: true }, table.element);
  const below = h('div');
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Consumer groups'), may('admin') && h('a', { class: 'button main', href: to(['edit-consumer']) }, 'Create group')), none, list, below);
  /** @type {ReturnType<typeof details> | undefined} */
  let shown;
  /** @type {() => void} */
  const refresh = every(2000, signal, async () => {
    const found = (await get('consumers', {}, signal)).consumers;
    none.hidden = found.length > 0;
    list.hidden = found.length === 0;
    table.update(found);
    const g = found.find((one) => one.name === chosen) ?? found[0];
    if (g?.name !== shown?.name) {
      shown = g && details(view, g.name, () => refresh());
      put(below, shown?.element);
    }
    if (g) await shown?.update(g);
  });
}

/**
 * @param {import('../main.js').View} view
 * @param {string} name
 * @param {() => void} refresh
 */
function details(view, name, refresh) {
  const warning = h('p', { class: 'warn' });
  const state = facts();
  /** @type {Chart<API.ConsumerPoint>[]} */
  const charts = [
    new Chart('Lag', [{ name: 'messages', value: (/** @type {API.ConsumerPoint} */ p) => p.messages }], count),
    new Chart('Messages per second', [
      { name: 'received', value: (/** @type {API.ConsumerPoint} */ p) => p.received_per_second },
      { name: 'completed', value: (/** @type {API.ConsumerPoint} */ p) => p.completed_per_second }], rate),
  ];
  /** @type {Table<API.ConsumerWorker>} */
  const workers = new Table({
    label: 'Workers', key: (w) => w.client_id,
    columns: [
      { title: 'Worker', text: (w) => w.client_id, draw: (w) => clientLink(w.client_id) },
      { title: 'QoS', kind: 'number wide', text: (w) => String(w.qos) },
      { title: 'In flight', kind: 'number', text: (w) => count(w.inflight) },
      { title: 'Completed', kind: 'number', text: (w) => count(w.completed) },
      { title: 'Stalled for', kind: 'number wide', text: (w) => (w.stalled_seconds ? duration(w.stalled_seconds) : '') },
    ],
  });
  const queue = `consumers:${name}`;
  const dead = refusedCard(view, queue, refresh);
  dead.element.hidden = true;
  return {
    name,
    element: h('div', {},
      h('div', { class: 'halves' },
        h('section', { class: 'card', 'aria-label': `Group ${name}` },
          h('div', { class: 'bar' }, h('h2', {}, visible(name)), view.may('admin') && h('a', { class: 'button', href: to(['edit-consumer', name]), 'aria-label': `Edit: ${name}` }, 'Edit')),
          warning, state.element),
        h('section', { class: 'card' }, h('h2', {}, 'Workers'), workers.element),
        charts.map((c) => c.element)),
      dead.element),
    /** @param {API.ConsumerGroup} g */
    async update(g) {
      warning.textContent = problem(g);
      warning.hidden = !warning.textContent;
      state.update([
        !!g.tenant && ['Tenant', g.tenant],
        ['Order', g.order === 'none' ? 'none' : `by ${g.order}`],
        ['Lag', counted(g.messages, 'message')],
        ['Size', gauge('Size', g.bytes, g.maximum_bytes, bytes)],
        g.messages > 0 && ['Oldest message', gauge('Oldest message', g.oldest_seconds, g.maximum_age_seconds ?? 0, duration)],
        ['Completed', count(g.completed)],
        g.redelivered > 0 && ['Redelivered', count(g.redelivered)],
        g.timeouts > 0 && ['Workers timed out', count(g.timeouts)],
        g.dead_lettered > 0 && ['Dead-lettered', count(g.dead_lettered)],
        ...drops({ ...g.dropped, refused: 0 }),
      ]);
      workers.update(g.workers, 'No workers are connected.');
      const { points } = await get(`consumers/${encodeURIComponent(name)}/series`, {}, view.signal);
      for (const chart of charts) chart.update(points);
      const letters = (await get('refused', {}, view.signal)).bridges.find((c) => c.name === queue);
      dead.element.hidden = !letters;
      if (letters) await dead.update(letters);
    },
  };
}
