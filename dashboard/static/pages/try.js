// The Test client page: subscribe, publish, and see which subscriptions matched.

import { connection, getSubscriptions, reconnectDelay, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { count, counted, date, now, timeOfDay, visible } from '../format.js';
import { payloadFields } from '../forms/bytes.js';
import { gapItem, gapText } from '../messages.js';
import { oneLine, PayloadView } from '../payload.js';
import { to, toClient } from '../route.js';
import { Trial } from '../trial.js';
import { tenancy } from '../tenants/tenancy.js';

/** @typedef {(m: API.Received) => Promise<{delayed_until?: string}>} Publish */

const remembered = 10;
const shown = 100;

/** @type {API.Received[]} the messages that this login has published, newest first */
let history = [];
connection.addEventListener('logged-out', () => { history = []; });

/** @param {import('../main.js').View} view */
export function tryOut({ root, query, signal, may, updateMenu }) {
  const publishCard = (/** @type {Publish} */ publish) => (may('publish') ? publisher(query.get('topic') ?? '', publish, may('read'), updateMenu)
    : h('section', { class: 'card' }, h('h2', {}, 'Publish'), h('p', { class: 'quiet' }, 'Your login is read-only. Publishing requires the publish scope.')));
  if (tenancy.own) { // the test client's connection has access to all topics
    put(root, h('h1', {}, 'Test client'), may('read') && h('p', {}, 'To watch messages, open a topic or filter under ', h('a', { href: to(['topics'], { topic: '#' }) }, 'Topics'), '.'),
      publishCard((body) => send('POST', 'publish', { body })));
    return;
  }
  const received = receiver();
  /** @type {{since: number, reason: string} | undefined} while subscriptions are interrupted */
  let cut;
  const resume = () => signal.aborted || trial.resubscribe().then(() => {
    if (cut) received.gap(gapText(cut));
    cut = undefined;
  }, (err) => trial.socket && received.say(err.message)); // without a connection, it is tried again
  /** @type {Trial} */
  const trial = new Trial(received.add, (reason) => {
    if (signal.aborted || trial.subscriptions.size === 0) return;
    cut ??= { since: now(), reason };
    received.say(`Interrupted: ${reason}. Reconnecting…`);
    setTimeout(resume, reconnectDelay);
  });
  signal.addEventListener('abort', () => trial.close(), { once: true });
  put(root, h('h1', {}, 'Test client'),
    h('div', { class: 'halves' },
      h('section', { class: 'card' }, h('h2', {}, 'Subscribe'), subscriber(query.get('filter') ?? query.get('topic') ?? '#', trial, received), received.element),
      publishCard((publish) => trial.ask({ publish }))));
}

/** The received messages and active subscriptions. */
function receiver() {
  const state = h('p', { class: 'quiet', role: 'status' }, 'No subscriptions yet.');
  const filters = h('ul', { class: 'plain-list', 'aria-label': 'Subscriptions' });
  const list = h('ol', { class: 'history', 'aria-label': 'Received messages' });
  const payload = new PayloadView();
  payload.element.hidden = true;
  let total = 0;
  /** @type {HTMLElement[]} */
  let waiting = [];
  function draw() {
    list.prepend(...waiting.reverse());
    waiting = [];
    while (list.children.length > shown) list.lastChild?.remove();
    state.textContent = `${counted(total, 'message')} received${total > shown ? `; up to ${shown} of the latest are shown` : ''}.`;
  }
  return {
    element: h('div', {}, filters, state, list, payload.element),
    filters,
    /** @param {string} text */
    say(text) { state.textContent = text; },
    /** @param {string} text */
    gap(text) {
      waiting.push(gapItem(text));
      draw();
    },
    /** @param {API.Received & {skipped?: number}} m */
    add(m) {
      total += 1 + (m.skipped ?? 0);
      if (waiting.length === 0) requestAnimationFrame(draw);
      waiting = waiting.slice(-shown); // nothing is drawn while the page is hidden
      if (m.skipped) waiting.push(gapItem(`${counted(m.skipped, 'message')} skipped.`));
      waiting.push(h('li', {}, h('button', {
        type: 'button', class: 'plain', onclick: () => {
          payload.element.hidden = false;
          payload.update(m);
        },
      }, h('time', {}, timeOfDay(now())), h('span', { class: 'id' }, visible(m.topic)), oneLine(m), m.retain && h('small', {}, 'retained'))));
    },
  };
}

/**
 * A form with all subscription options.
 * @param {string} first the initial filter
 * @param {Trial} trial
 * @param {ReturnType<typeof receiver>} received
 */
function subscriber(first, trial, received) {
  const filter = h('input', { value: first, required: true, autocapitalize: 'none', spellcheck: 'false' });
  const qos = h('select', {}, [0, 1, 2].map((n) => h('option', { value: n }, String(n))));
  const handling = h('select', {}, ['Always send', 'Send if subscription is new', 'Do not send'].map((text, n) => h('option', { value: n }, text)));
  const noLocal = h('input', { type: 'checkbox' });
  const asPublished = h('input', { type: 'checkbox' });
  const submit = () => {
    const wanted = filter.value;
    return attempt(async () => {
      const done = await trial.subscribe({ filter: wanted, qos: Number(qos.value), retain_handling: Number(handling.value), no_local: noLocal.checked, retain_as_published: asPublished.checked });
      const end = h('button', { type: 'button', class: 'plain', 'aria-label': `Unsubscribe from ${wanted}`, onclick: () => attempt(async () => {
        await trial.unsubscribe(wanted);
        entry.remove();
      }) }, 'Unsubscribe');
      const entry = h('li', { 'data-filter': wanted }, h('span', { class: 'id' }, visible(wanted)), ` ${done.reason}`, end);
      for (const old of received.filters.children) if (old instanceof HTMLElement && old.dataset['filter'] === wanted) old.remove();
      received.filters.append(entry);
      received.say('Subscribed. Waiting for messages…');
    });
  };
  return h('form', { class: 'stack', onsubmit: submit }, h('label', {}, 'Topic filter', filter),
    h('div', { class: 'bar' }, h('label', { class: 'check' }, 'QoS', qos), h('button', { class: 'main' }, 'Subscribe')),
    h('details', {}, h('summary', {}, 'MQTT 5.0 options'), h('div', { class: 'form' },
      h('label', {}, 'Retained messages', handling), h('label', { class: 'check' }, noLocal, 'No Local'), h('label', { class: 'check' }, asPublished, 'Retain As Published'))));
}

/**
 * A form with all message properties.
 * @param {string} first the initial topic
 * @param {Publish} publish
 * @param {boolean} looks whether the login may see the matching subscriptions
 * @param {() => void} onDelayed
 */
function publisher(first, publish, looks, onDelayed) {
  const payload = payloadFields();
  const input = (/** @type {import('../dom.js').Attributes} */ attributes = {}) => h('input', { autocapitalize: 'none', spellcheck: 'false', ...attributes });
  const fields = {
    topic: input({ required: true, placeholder: 'home/kitchen/light' }),
    qos: h('select', {}, [0, 1, 2].map((n) => h('option', { value: n }, String(n)))),
    retain: input({ type: 'checkbox' }),
    expiry: input({ type: 'number', min: 0, max: 4294967295 }),
    contentType: input({ placeholder: 'application/json' }),
    responseTopic: input(),
    correlation: input(),
    format: input({ type: 'checkbox' }),
    user: h('textarea', { rows: 2, placeholder: 'name: value', spellcheck: 'false' }),
  };
  const outcome = h('div', { role: 'status' });
  const earlier = h('div', {});

  /** @param {API.Received} m */
  function load(m) {
    fields.topic.value = m.topic;
    payload.load(m);
    fields.qos.value = String(m.qos ?? 0);
    fields.retain.checked = m.retain ?? false;
    fields.expiry.value = String(m.message_expiry_interval ?? '');
    fields.contentType.value = m.content_type ?? '';
    fields.responseTopic.value = m.response_topic ?? '';
    fields.correlation.value = m.correlation_data ? new TextDecoder().decode(Uint8Array.from(atob(m.correlation_data), (c) => c.charCodeAt(0))) : '';
    fields.format.checked = m.payload_format_indicator === 1;
    fields.user.value = (m.user_properties ?? []).map((p) => `${p.key}: ${p.value}`).join('\n');
  }

  async function message() {
    /** @type {API.Received} */
    const m = { topic: fields.topic.value, ...await payload.read(), qos: Number(fields.qos.value), retain: fields.retain.checked };
    if (fields.expiry.value) m.message_expiry_interval = Number(fields.expiry.value);
    if (fields.contentType.value) m.content_type = fields.contentType.value;
    if (fields.responseTopic.value) m.response_topic = fields.responseTopic.value;
    if (fields.correlation.value) m.correlation_data = btoa(String.fromCharCode(...new TextEncoder().encode(fields.correlation.value)));
    if (fields.format.checked) m.payload_format_indicator = 1;
    const user = fields.user.value.split('\n').filter((line) => line.trim()).map((line) => {
      const [key = '', ...value] = line.split(':');
      return { key: key.trim(), value: value.join(':').trim() };
    });
    if (user.length > 0) m.user_properties = user;
    return m;
  }

  const submit = () => attempt(async () => {
    put(outcome);
    const m = await message();
    const { delayed_until: due } = await publish(m);
    history = [m, ...history.filter((old) => JSON.stringify(old) !== JSON.stringify(m))].slice(0, remembered);
    showEarlier();
    if (!due) return showOutcome(m);
    onDelayed();
    return put(outcome, h('p', {}, `Scheduled for ${date(due)}. `, looks && h('a', { href: to(['delayed']) }, 'Show delayed messages')));
  });

  /** @param {API.Received} m */
  async function showOutcome(m) {
    const published = `Published at ${timeOfDay(now())}.`;
    put(outcome, h('p', {}, published));
    if (!looks) return;
    const { total = 0, subscriptions } = await getSubscriptions({ topic: m.topic, limit: 10 });
    put(outcome, h('p', {}, `${published} `, total ? `${counted(total, 'subscription')} matched.` : 'No subscriptions match this topic.'),
      h('ul', { class: 'plain-list' }, subscriptions.filter((s) => !s.inline).map((s) => h('li', {},
        h('a', { class: 'id', href: toClient(s.client_id) }, visible(s.client_id)),
        !tenancy.own && [' · ', h('a', { href: to(['why'], { client: s.client_id, topic: m.topic, qos: m.qos }) }, 'Diagnose')]))),
      total > 10 && h('p', { class: 'quiet' }, `Showing the first 10 of ${count(total)}.`));
  }

  function showEarlier() {
    put(earlier, history.length > 0 && [h('h2', {}, 'Recently published'), h('ul', { class: 'history' }, history.map((m) => h('li', {},
      h('button', { type: 'button', class: 'plain', title: 'Load into the form', onclick: () => load(m) }, h('span', { class: 'id' }, visible(m.topic)), oneLine(m)))))]);
  }

  if (first) fields.topic.value = first; // without the payload and flags of another topic's message
  else if (history[0]) load(history[0]);
  showEarlier();
  return h('section', { class: 'card' }, h('h2', {}, 'Publish'),
    h('form', { class: 'stack', onsubmit: submit },
      h('label', {}, 'Topic', fields.topic), payload.parts,
      h('div', { class: 'bar' }, h('label', { class: 'check' }, 'QoS', fields.qos), h('label', { class: 'check' }, fields.retain, 'Retain'), h('button', { class: 'main' }, 'Publish')),
      h('details', {}, h('summary', {}, 'MQTT 5.0 properties'), h('div', { class: 'form' },
        h('label', {}, 'Message expiry (seconds)', fields.expiry), h('label', {}, 'Content type', fields.contentType),
        h('label', {}, 'Response topic', fields.responseTopic), h('label', {}, 'Correlation data', fields.correlation),
        h('label', {}, 'User properties (one per line)', fields.user), h('label', { class: 'check' }, fields.format, 'Payload is UTF-8')))),
    outcome, earlier);
}
