// A topic's message history: its last messages, a chart of a numeric value, export and deletion.

import { every, get, send } from './api.js';
import { Chart, defaultField, offerFields } from './chart.js';
import { ask, attempt } from './dialog.js';
import { h, put } from './dom.js';
import { counted, fileName, reading, visible } from './format.js';
import { messageItems, previousOf } from './messages.js';
import { tenancy } from './tenants/tenancy.js';

/** @typedef {import('./messages.js').Message} Message */

const listed = 20;

const periods = [['1h', 'Last hour'], ['1d', 'Last day'], ['7d', 'Last week'], ['30d', 'Last 30 days'], ['', 'All']];

/**
 * An element that stays hidden unless a history has messages for the topic.
 * @param {string} topic
 * @param {AbortSignal} signal
 * @param {boolean} admin
 * @param {(m: Message, previous: Message | undefined) => void} choose called for a message that the user clicks
 * @param {(m: Message, previous: Message | undefined) => void} onLatest called with the last message
 * @param {string} plotted the field that the user has selected, or ""
 * @param {(field: string) => void} onField called when the user selects a field
 */
export function keptOf(topic, signal, admin, choose, onLatest, plotted, onField) {
  const period = h('select', { 'aria-label': 'Period', onchange: () => refresh() }, periods.map(([value, name]) => h('option', { value }, name)));
  const field = h('select', { 'aria-label': 'Field', onchange: () => refresh() });
  field.addEventListener('change', () => onField(field.value));
  offerFields(field, [], plotted);
  const state = h('p', { class: 'quiet' });
  const download = h('a', { class: 'button' }, 'Download CSV');
  const list = h('ol', { class: 'history', 'aria-label': 'Last messages in the history' });
  let listedTimes = '';
  /** @type {Chart<API.CurvePoint>} */
  const chart = new Chart('Value history', [{ name: 'mean', value: (p) => (p.minimum === p.maximum ? p.minimum : Number(p.mean.toPrecision(8))) }], reading, {
    values: true, columns: /** @type {const} */ (['minimum', 'maximum']).map((name) => ({ name, value: (p) => p[name] })),
  });
  const remove = async () => {
    if (!await ask('Delete this topic’s history?', `All messages in the history of ${visible(topic)} will be deleted. This cannot be undone.`, 'Delete')) return;
    await attempt(async () => `${counted((await send('DELETE', 'history', { query: { filter: topic } })).deleted, 'message')} deleted.`);
    refresh();
  };
  const element = h('div', { class: 'cards', hidden: true },
    h('section', { class: 'card' }, h('h2', {}, 'Message history'), state,
      h('div', { class: 'bar' }, period, field, download), list,
      admin && h('div', { class: 'actions end' }, h('button', { type: 'button', class: 'plain', onclick: remove }, 'Delete history'))),
    chart.element);

  /** @type {() => void} */
  const refresh = every(10_000, signal, async () => {
    if (element.hidden && !tenancy.own && (await get('histories', {}, signal)).histories.length === 0) return;
    const asked = { topic, from: period.value, field: field.value };
    const curve = await get('history/curve', asked, signal);
    if (asked.from !== period.value || asked.field !== field.value) return;
    if (element.hidden && curve.messages === 0 && (await get('history/curve', { topic, to: '1h', points: 2 }, signal)).messages === 0) return;
    element.hidden = false;
    offerFields(field, curve.fields, asked.field || defaultField([curve.field, ...curve.fields]));
    if (field.value !== curve.field) return refresh();
    chart.nameField(curve.field);
    state.textContent = `${counted(curve.messages, 'message')} in this period${curve.messages > 0 && curve.points.length === 0 ? ', with no numeric values to plot' : ''}.`;
    download.download = `${fileName('history', topic)}.csv`;
    download.href = `api/v1/history?${new URLSearchParams({ filter: topic, from: period.value, format: 'csv' })}`;
    chart.element.hidden = curve.points.length === 0;
    chart.update(curve.points);
    const messages = /** @type {Message[]} */ (await get('history', { filter: topic, last: listed }, signal));
    const times = messages.map((m) => m.at).join();
    if (times === listedTimes) return; // keep the focus
    listedTimes = times;
    for (const m of messages) if (m.at) m.decode_at = m.at;
    put(list, messageItems(messages, false, choose));
    const last = messages.at(-1);
    if (last) onLatest(last, previousOf(messages, last));
  });
  return element;
}
