// The message history of a topic or filter for a period: its messages, a chart of a numeric value, export and deletion.

import { APIError, every, get, send } from './api.js';
import { Chart, defaultField, offerFields } from './chart.js';
import { attempt } from './dialog.js';
import { h, put, say } from './dom.js';
import { counted, fileName, now, reading } from './format.js';
import { messageItems, previousOf } from './messages.js';
import { hasWildcard } from './search.js';
import { pager } from './table.js';
import { tenancy } from './tenants/tenancy.js';
import { TimeField } from './time.js';

/** @typedef {import('./messages.js').Message} Message */

const pageSize = 20;

/** @type {[value: string, name: string, hours: number][]} */
const periods = [['1h', 'Last hour', 1], ['1d', 'Last day', 24], ['7d', 'Last week', 7 * 24], ['30d', 'Last 30 days', 30 * 24], ['', 'All', Infinity]];

/** The controls for a period. @param {() => void} changed */
function periodFields(changed) {
  const [from, to] = [new TimeField({ placeholder: 'The oldest message', onchange: changed }), new TimeField({ placeholder: 'Now', onchange: changed })];
  const custom = h('div', { class: 'form', hidden: true }, h('label', {}, 'From', from.input), h('label', {}, 'To', to.input));
  const select = h('select', {
    'aria-label': 'Period', onchange: () => {
      custom.hidden = select.value !== 'custom';
      changed();
    },
  }, periods.map(([value, name]) => h('option', { value }, name)), h('option', { value: 'custom' }, 'Custom…'));
  return {
    select,
    custom,
    read: () => (custom.hidden ? { from: select.value, to: '' } : { from: from.value, to: to.value }),
    problem: () => (custom.hidden ? '' : from.input.validationMessage || to.input.validationMessage),
    isEmpty: () => !custom.hidden && to.time <= from.time,
    /** Selects the shortest period that includes a time. @param {string} time */
    include(time) { select.selectedIndex = periods.findIndex(([, , hours]) => now() - Date.parse(time) < hours * 3_600_000); },
  };
}

/**
 * A page of messages. Pages go back in time, but each is oldest first.
 * @param {API.Query<'GET', 'history/messages'>} query
 * @param {AbortSignal} signal
 */
async function readPage(query, signal) {
  const { messages, next } = await get('history/messages', query, signal);
  return { next, messages: messages.toReversed().map((m) => /** @type {Message} */ ({ ...m, decode_at: m.at })) };
}

/**
 * An element that stays hidden unless a history has messages for the filter.
 * @param {string} filter
 * @param {AbortSignal} signal
 * @param {boolean} admin
 * @param {(m: Message, previous: Message | undefined) => void} choose called for a message that the user clicks
 * @param {(m: Message, previous: Message | undefined) => void} onLatest called with the last message
 * @param {string} plotted the field that the user has selected, or ""
 * @param {(field: string) => void} onField called when the user selects a field
 */
export function keptOf(filter, signal, admin, choose, onLatest, plotted, onField) {
  const many = hasWildcard(filter);
  const restart = () => {
    pages.reset();
    refresh();
  };
  const period = periodFields(restart);
  const field = h('select', { 'aria-label': 'Field', onchange: () => refresh() });
  field.addEventListener('change', () => onField(field.value));
  offerFields(field, [], plotted);
  const state = h('p', { class: 'quiet', role: 'status' });
  const download = h('a', { class: 'button' }, 'Download CSV');
  const list = h('ol', { class: 'history', 'aria-label': 'Messages in the history' });
  const pages = pager(() => refresh());
  let listedTimes = '';
  /** @type {Chart<API.CurvePoint>} */
  const chart = new Chart('Value history', [{ name: 'mean', value: (p) => (p.minimum === p.maximum ? p.minimum : Number(p.mean.toPrecision(8))) }], reading, {
    values: true, columns: /** @type {const} */ (['minimum', 'maximum']).map((name) => ({ name, value: (p) => p[name] })),
  });
  chart.element.hidden = true;
  const remove = () => attempt(async () => `${counted((await send('DELETE', 'history', { query: { filter } })).deleted, 'message')} deleted.`).then(restart);
  const element = h('div', { class: 'cards', hidden: true },
    h('section', { class: 'card' }, h('h2', {}, 'Message history'),
      h('div', { class: 'bar' }, period.select, field, download), period.custom, state, list, pages.element,
      admin && h('div', { class: 'actions end' }, h('button', { type: 'button', class: 'plain', onclick: remove }, 'Delete history'))),
    chart.element);

  /** Shows the element once there are messages. */
  async function discover() {
    if (!tenancy.own && (await get('histories', {}, signal)).histories.length === 0) return;
    const { messages } = await readPage({ filter, limit: 2 }, signal);
    const last = messages.at(-1);
    if (!last?.at) return;
    period.include(last.at);
    onLatest(last, previousOf(messages, last));
    element.hidden = false;
  }

  async function load() {
    const [{ from, to }, { cursor }, asked] = [period.read(), pages, field.value];
    const [page, curve] = await Promise.all([
      readPage({ filter, from, to, cursor, limit: pageSize }, signal), !many && get('history/curve', { topic: filter, from, to, field: asked }, signal),
    ]);
    if (cursor !== pages.cursor || asked !== field.value) return;
    download.download = `${fileName('history', filter)}.csv`;
    download.href = `api/v1/history?${new URLSearchParams({ filter, from, to, format: 'csv' })}`;
    const times = page.messages.map((m) => m.at).join();
    if (times !== listedTimes) put(list, messageItems(page.messages, many, choose)); // redrawing would move the focus
    listedTimes = times;
    pages.update(page.next, '');
    if (curve) showCurve(curve);
    else say(state, page.messages.length > 0 ? 'Newest first.' : 'No messages in this period.');
    if (page.messages.length === 0 && period.isEmpty()) say(state, 'The period is empty, because To is not after From. For a whole day, enter the next date in To.');
  }

  /** @param {API.Curve} curve */
  function showCurve(curve) {
    offerFields(field, curve.fields, field.value || defaultField([curve.field, ...curve.fields]));
    say(state, `${counted(curve.messages, 'message')} in this period${curve.messages > 0 && curve.points.length === 0 ? ', with no numeric values to plot' : ''}.`);
    if (field.value && field.value !== curve.field) return refresh();
    chart.nameField(curve.field);
    chart.element.hidden = curve.points.length === 0;
    return chart.update(curve.points);
  }

  /** @type {() => void} */
  const refresh = every(10_000, signal, async () => {
    if (element.hidden) await discover();
    if (element.hidden) return;
    const problem = period.problem() || await load().catch((err) => {
      if (!(err instanceof APIError) || err.status !== 422) throw err;
      return err.message;
    });
    download.hidden = list.hidden = Boolean(problem);
    if (problem) say(state, problem);
  });
  return element;
}
