// The detail view of a topic or filter: its live messages and its
// subscribers.

import { every, follow, get, getSubscriptions, send } from './api.js';
import { Chart, defaultField, offerFields } from './chart.js';
import { attempt } from './dialog.js';
import { diffView } from './diff.js';
import { h, put } from './dom.js';
import { clientLink } from './facts.js';
import { count, counted, date, now, reading, visible } from './format.js';
import { keptOf } from './kept.js';
import { gapText, messageItems, previousOf } from './messages.js';
import { PayloadView, readable } from './payload.js';
import { to } from './route.js';
import { hasWildcard } from './search.js';
import { tracer } from './trace.js';
import { tenancy } from './tenants/tenancy.js';

/** @typedef {import('./messages.js').Message} Message */

const remembered = 200;
const listed = 50;
const mostFields = 100;
const perSecond = 20;
const drawPause = 200; // in milliseconds
const longestInURL = 8000; // the length that every server and proxy should support: RFC 9110, 4.1

/**
 * @param {string} filter
 * @param {AbortSignal} signal
 * @param {import('./main.js').View['may']} may
 * @param {string} field to plot; "": the default
 * @param {(field: string) => void} onChoice called when the user selects another
 */
export function watchTopic(filter, signal, may, field, onChoice) {
  const many = hasWildcard(filter);
  const payload = new PayloadView();
  const changes = diffView();
  const chart = new Chart('Live values', [{ name: 'value', value: (p) => /** @type {any} */ (p).number }], reading, { values: true });
  chart.element.hidden = true;
  const fields = h('select', { 'aria-label': 'Field of the live chart', onchange: () => onField(fields.value) });
  chart.toggle.before(fields);
  const list = h('ol', { class: 'history', 'aria-label': 'Messages' });
  const state = h('p', { class: 'quiet', role: 'status' }, 'Waiting for messages…');
  const properties = h('p', { class: 'quiet' });
  const readers = h('div', {}, '…');
  /** @type {Message[]} */
  let messages = [];
  let skipped = 0;
  let received = 0;
  /** @type {{since: number, reason: string} | undefined} while the stream is interrupted */
  let cut;
  let gap = ''; // since the last message
  const interruption = h('p', { class: 'warn', role: 'status', hidden: true });
  const resume = h('button', {
    type: 'button', hidden: true, onclick: () => {
      resume.hidden = true;
      draw();
    },
  }, 'Show latest');
  const remove = h('button', { type: 'button', class: 'danger', hidden: true, onclick: () => clear() }, 'Delete retained message');
  /** @type {[Message, Message | undefined] | undefined} the last message in the history, and the one before it */
  let stored;

  /** @param {Message} m @param {Message | undefined} previous */
  function choose(m, previous) {
    resume.hidden = false;
    show(m, previous);
    payload.element.scrollIntoView({ block: 'nearest' });
  }

  /** @param {Message} m @param {Message | undefined} previous */
  function onStored(m, previous) {
    stored = [m, previous];
    draw();
  }

  /** @param {Message} m @param {Message | undefined} previous */
  function show(m, previous) {
    changes.update(previous, m);
    payload.element.hidden = false;
    payload.update(m);
    properties.textContent = [
      date(m.at), m.skipped && `after ${counted(m.skipped, 'skipped message')}`, many && visible(m.topic), `QoS ${m.qos ?? 0}`, m.retain && 'retained', m.publisher && `from ${visible(m.publisher)}`, m.content_type && visible(m.content_type),
      m.response_topic && `response topic ${visible(m.response_topic)}`, m.message_expiry_interval && `expires in ${m.message_expiry_interval} s`,
      ...(m.user_properties ?? []).map((p) => `${visible(p.key)}: ${visible(p.value)}`),
    ].filter(Boolean).join(' · ');
  }

  let asked = false;
  function draw() {
    asked = false;
    put(list, messageItems(messages.slice(-listed), many, choose));
    const last = messages.at(-1);
    if (resume.hidden) {
      if (stored && received === 0 && !(Date.parse(last?.at ?? '') > Date.parse(stored[0].at ?? ''))) show(...stored);
      else if (last) show(last, previousOf(messages, last));
    }
    state.textContent = received === 0 ? 'No messages since you opened this topic.'
      : `${counted(received, 'message')} since you opened this topic${skipped ? `, plus ${count(skipped)} skipped because of the high rate` : ''}.`;
    if (!many) drawChart();
  }

  /** @param {string} chosen the field that the user has selected, here or for the history's chart */
  function onField(chosen) {
    onChoice(field = chosen || field);
    drawChart();
  }

  function drawChart() {
    const live = messages.map((m) => ({ at: m.at, gap: m.gap, fields: numbersIn(m.retain ? '' : readable(m)) }));
    const plotted = field || firstField(live.find((m) => m.fields.size > 0)?.fields);
    const numbers = live.flatMap((m, i) => [{ at: live[i - 1]?.at, number: m.gap ? NaN : undefined }, { at: m.at, number: m.fields.get(plotted) }]).filter((p) => p.at && p.number !== undefined);
    const numeric = live.filter((m) => m.fields.size > 0);
    offerFields(fields, [...new Set(numeric.flatMap((m) => [...m.fields.keys()]))].slice(0, mostFields).sort(), plotted);
    chart.nameField(plotted);
    chart.element.hidden = numeric.length < 2;
    chart.update(/** @type {any} */ (numbers));
  }

  follow('messages', { filter, retained: !many, most: perSecond }, {
    ready: () => {
      if (cut) interruption.textContent = gap = gapText(cut);
      cut = undefined;
      draw();
    },
    message: (/** @type {Message} */ m) => {
      const last = messages.at(-1);
      if (m.retain && last && last.payload === m.payload && last.payload_base64 === m.payload_base64) return; // sent again after a gap
      m.at = m.published_at;
      m.gap = gap || (m.skipped ? `${counted(m.skipped, 'message')} skipped.` : undefined);
      gap = '';
      if (!m.retain) received++;
      skipped += m.skipped ?? 0;
      messages = [...messages.slice(1 - remembered), m];
      if (!asked) setTimeout(draw, drawPause);
      asked = true;
    },
    cut: ({ reason }) => {
      cut ??= { since: now(), reason };
      interruption.hidden = false;
      interruption.textContent = filter.length > longestInURL ? 'This topic is too long to open directly. Use a filter such as +/# to see its messages.' : `Interrupted: ${reason}. Reconnecting…`;
    },
  }, signal);

  every(5000, signal, async () => {
    const { total = 0, subscriptions } = await getSubscriptions({ [many ? 'filter' : 'topic']: filter, limit: 20 }, signal);
    const others = subscriptions.filter((s) => !s.inline);
    put(readers, others.length === 0 ? h('p', { class: 'quiet' }, many ? 'No subscriptions use this exact filter.' : 'No clients subscribe to this topic.')
      : h('ul', { class: 'plain-list' }, others.map((s) => h('li', {},
        clientLink(s.client_id, s.connected), ' via ', h('span', { class: 'id' }, visible(s.filter)), s.denied && h('b', { class: 'bad' }, ' denied by the ACL'),
        !many && !tenancy.own && [' · ', h('a', { href: to(['why'], { client: s.client_id, topic: filter }) }, 'Diagnose')]))),
    total > 20 && h('p', { class: 'quiet' }, 'Showing the first 20. ', h('a', { href: to(['subscriptions'], { [many ? 'search' : 'topic']: filter }) }, `See all ${count(total)}`)));
  });

  if (!many && may('admin') && filter.length <= longestInURL) {
    every(5000, signal, async () => {
      remove.hidden = (await get('retained', { filter, limit: 1 }, signal)).messages.length === 0;
    });
  }

  payload.element.hidden = true;
  const clear = () => attempt(async () => {
    await send('DELETE', 'retained/message', { query: { topic: filter } });
    remove.hidden = true;
    return 'Deleted.';
  });
  return h('div', { class: 'column' },
    h('section', { class: 'card' },
      h('h2', { class: 'id' }, visible(filter)), state, interruption, payload.element, properties, changes.element,
      h('div', { class: 'actions' }, resume,
        !many && may('publish') && h('a', { class: 'button', href: to(['try'], { topic: filter }) }, 'Publish to this topic'),
        may('admin') && !tenancy.own && h('a', { class: 'button', href: to(['rule'], { filter }) }, 'Create rule'),
        may('admin') && !tenancy.own && h('a', { class: 'button', href: to(['bridge'], { filter }) }, 'Forward'),
        may('admin') && !tenancy.own && h('a', { class: 'button', href: to(['edit-history'], { filter }) }, 'Record history'),
        remove)),
    chart.element,
    filter.length <= longestInURL && keptOf(filter, signal, may('admin'), choose, onStored, field, onField),
    h('section', { class: 'card' }, h('h2', {}, 'Subscribers'), readers),
    h('section', { class: 'card' }, h('h2', {}, 'Messages (newest first)', h('small', {}, ` up to ${listed}`)), list),
    tracer({ topic: filter }, signal, may('admin')));
}

/**
 * The numbers in a JSON payload, by the field names that the API uses for the curve of a history.
 * @param {string | undefined} payload
 * @returns {Map<string, number>}
 */
function numbersIn(payload) {
  const numbers = new Map();
  const visit = (/** @type {unknown} */ value, /** @type {string} */ path) => {
    if (Number.isFinite(value)) numbers.set(path || '.', value);
    else if (value && typeof value === 'object') for (const [name, inner] of Object.entries(value)) visit(inner, path ? `${path}.${name}` : name);
  };
  try {
    if (payload && payload.length <= 10_000) visit(JSON.parse(payload), '');
  } catch {
    // not JSON
  }
  return numbers;
}

/**
 * The field to plot for a topic without a history: a top-level number, or for Sparkplug the first numeric metric.
 * @param {Map<string, number>} [numbers]
 */
function firstField(numbers) {
  const fields = [...numbers?.keys() ?? []];
  return defaultField([...fields.filter((f) => f.startsWith('metrics.')), ...fields.filter((f) => !f.includes('.')), ...fields]);
}
