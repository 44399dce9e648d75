// The Consumer groups page: the lag of all groups, and the charts, workers and dead letters of one.

import { every, get, send } from '../api.js';
import { Chart } from '../chart.js';
import { askAndSave, attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { clientLink, drops, facts, gauge } from '../facts.js';
import { bytes, count, counted, duration, rate, visible } from '../format.js';
import { brief } from '../payload.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { TimeField } from '../time.js';
import { refusedCard } from './refused.js';

/** A login without the read scope gets no payload. @param {import('../decode.js').Payload} m */
const payloadOf = (m) => (m.payload || m.payload_base64 ? `: ${visible(brief(m))}` : '');

/** @param {API.ConsumerGroup} g */
function problem(g) {
  if (g.dead_letter_error) return `Cannot dead-letter messages: ${g.dead_letter_error}.`;
  if (g.other_subscriptions) return `Clients subscribe to ${visible(g.other_subscriptions.join(', '))}, but this group is ${visible(g.subscription)}. Correct one of the filters.`;
  if (g.most_failed) return `A message on ${visible(g.most_failed.topic)} has come back ${count(g.most_failed.attempts)} times${payloadOf(g.most_failed)}. It is dead-lettered only while other messages succeed, or if you skip it.`;
  if (g.denied > 0) return `No connected worker is allowed to receive ${counted(g.denied, 'message')}. Check the ACL.`;
  return g.workers.length === 0 ? `No worker is connected. Messages are kept until one subscribes to ${visible(g.subscription)} at QoS 1.` : '';
}

/**
 * Asks for a period, and replays it. The inputs then hold what is left.
 * @param {string} name
 * @param {TimeField} since
 * @param {TimeField} until
 */
function replay(name, since, until) {
  return askAndSave(`Replay into ${name}`, [
    h('p', {}, 'Enter a duration before now, such as 6h, or a local time. A message history must cover the group’s filter.'),
    h('label', {}, 'Since', since.input), h('label', {}, 'Until', until.input),
  ], async () => {
    const found = await send('POST', `consumers/${encodeURIComponent(name)}/replay/preview`, { query: { from: since.value, to: until.value } });
    if (!found.oldest) throw new Error('The history has no messages for this group in that period.');
    const done = await send('POST', `consumers/${encodeURIComponent(name)}/replay`, { query: { from: found.oldest, to: found.to } });
    [since.value, until.value] = done.next ? [done.next, done.to] : ['1h', ''];
    if (!done.next) return `${counted(done.messages, 'message')} replayed.`;
    throw new Error(`The replay stopped after ${counted(done.messages, 'message')}, because the queue is three quarters full. The form now has the rest of the period. Replay it once the workers have caught up.`);
  }, 'Replay');
}

/**
 * @param {string} name
 * @param {API.ConsumerGroup['most_failed']} m
 */
async function skip(name, m) {
  if (!m) return '';
  await send('POST', `consumers/${encodeURIComponent(name)}/skip`, { query: { id: m.id } });
  return 'The message is dead-lettered as soon as no worker has it.';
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
    const g = chosen ? found.find((one) => one.name === chosen) : found[0];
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
  const risk = h('p', { class: 'warn', hidden: true }, 'A worker that fails can lose all queued QoS 0 messages. To prevent that, turn on upgrade_qos in the group’s editor.');
  const since = new TimeField({ value: '1h', required: true });
  const until = new TimeField({ placeholder: 'now' });
  /** @type {API.ConsumerGroup['most_failed']} */
  let mostFailed;
  const skipButton = h('button', { type: 'button', hidden: true, onclick: () => attempt(() => skip(name, mostFailed)).then(refresh) }, 'Skip message');
  const actions = [
    skipButton,
    h('button', { type: 'button', onclick: () => replay(name, since, until).then(refresh) }, 'Replay'),
    h('a', { class: 'button', href: to(['edit-consumer', name]), 'aria-label': `Edit: ${name}` }, 'Edit'),
  ];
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
          h('div', { class: 'bar' }, h('h2', {}, visible(name)), view.may('admin') && actions),
          warning, risk, state.element),
        h('section', { class: 'card' }, h('h2', {}, 'Workers'), workers.element),
        charts.map((c) => c.element)),
      dead.element),
    /** @param {API.ConsumerGroup} g */
    async update(g) {
      warning.textContent = problem(g);
      warning.hidden = !warning.textContent;
      risk.hidden = !g.qos0_at_risk;
      mostFailed = g.most_failed;
      skipButton.hidden = !mostFailed;
      state.update([
        !!g.tenant && ['Tenant', g.tenant],
        ['Order', g.order === 'none' ? 'none' : `by ${g.order}`],
        ['Lag', counted(g.messages, 'message')],
        ['Size', gauge('Size', g.bytes, g.maximum_bytes, bytes)],
        g.messages > 0 && ['Oldest message', gauge('Oldest message', g.oldest_seconds, g.maximum_age_seconds ?? 0, duration)],
        ['Completed', count(g.completed)],
        g.replayed > 0 && ['Replayed', count(g.replayed)],
        g.failing > 0 && ['Failing', count(g.failing)],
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
