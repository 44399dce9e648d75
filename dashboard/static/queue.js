// The messages that a client has not acknowledged, and the controls that withdraw them.

import { APIError, clientPath, every, get, send } from './api.js';
import { attempt } from './dialog.js';
import { h, say } from './dom.js';
import { ago, bytes, count, counted, duration, visible } from './format.js';
import { brief } from './payload.js';
import { selection } from './selection.js';
import { Table, pager } from './table.js';

/**
 * @param {string} id the client ID
 * @param {AbortSignal} signal
 * @param {boolean} mayPurge
 */
export function queueCard(id, signal, mayPurge) {
  const withdraw = h('button', {
    type: 'button', class: 'danger', hidden: true, onclick: () => attempt(async () => {
      const result = await send('POST', `${clientPath(id)}/purge`, { body: { ids: [...boxes.chosen], sent: true } });
      boxes.clear();
      await refresh();
      return describePurge(result, true);
    }),
  });
  /** @type {ReturnType<typeof selection<API.QueuedMessage>>} */
  const boxes = selection((/** @type {API.QueuedMessage} */ m) => m.id, () => {
    withdraw.hidden = boxes.chosen.size === 0;
    say(withdraw, `Withdraw ${counted(boxes.chosen.size, 'message')}`);
  }, (m) => `${m.topic} ${brief(m)}`);
  const table = messageTable(mayPurge ? [boxes.column] : []);
  const pages = pager(() => attempt(refresh));
  /** @returns {Promise<void>} */
  async function refresh() {
    const { cursor } = pages;
    try {
      const page = await get(`${clientPath(id)}/queue`, { cursor, limit: 20 }, signal);
      table.update(page.messages.map((m, row) => ({ ...m, row })), cursor || page.next ? 'No messages on this page.' : 'No messages are queued.');
      boxes.update();
      pages.update(page.next, '');
    } catch (err) {
      if (!(err instanceof APIError) || ![404, 422, 503].includes(err.status)) throw err;
      table.update([], `Cannot list the queue: ${visible(err.message)}`);
    }
  }
  every(5000, signal, refresh);
  return h('section', { class: 'card queue' },
    h('div', { class: 'bar' }, h('h2', {}, 'Queued messages'), withdraw, mayPurge && purgeForm(id, refresh)), table.element, pages.element);
}

/** @param {import('./table.js').Column<API.QueuedMessage>[]} first columns */
function messageTable(first) {
  return new Table(/** @type {import('./table.js').Options<API.QueuedMessage & {row: number}>} */ ({
    label: 'Queued messages', key: (m) => String(m.row),
    columns: [
      ...first,
      { title: 'Topic', text: (m) => m.topic, draw: (m) => h('span', { class: 'id' }, visible(m.topic)) },
      { title: 'Payload', text: (m) => (m.payload || m.payload_base64 ? brief(m) : bytes(m.payload_bytes)) },
      { title: 'QoS', kind: 'number', text: (m) => String(m.qos ?? 0) },
      { title: 'State', text: (m) => (m.sent ? 'sent' : 'queued') },
      { title: 'Age', text: (m) => (m.queued_at ? ago(m.queued_at) : '–') },
      { title: 'Expires', text: (m) => expiryText(m.message_expiry_interval) },
    ],
  }));
}

/** @param {number | undefined} seconds */
function expiryText(seconds) {
  if (seconds === undefined) return 'never';
  return seconds ? `in ${duration(seconds)}` : 'expired';
}

/**
 * @param {string} id
 * @param {() => Promise<void>} refresh
 */
function purgeForm(id, refresh) {
  const input = h('input', { 'aria-label': 'Topics to purge', placeholder: 'All topics' });
  const withSent = h('input', { type: 'checkbox' });
  const everywhere = h('input', { type: 'checkbox', onchange: () => { input.required = everywhere.checked; } });
  const purge = () => attempt(async () => {
    const [filter, sent] = [input.value, withSent.checked];
    const result = everywhere.checked
      ? await send('POST', 'queues/purge', { body: { filter, sent } })
      : await send('POST', `${clientPath(id)}/purge`, { body: filter ? { filter, sent } : { sent } });
    await refresh();
    return describePurge(result, sent);
  });
  return h('form', { class: 'inline', onsubmit: purge }, input,
    h('label', { class: 'check' }, withSent, 'Also sent messages'), h('label', { class: 'check' }, everywhere, 'From all clients'), h('button', { class: 'danger' }, 'Purge'));
}

/**
 * @param {API.PurgeResult} result
 * @param {boolean} withSent
 */
function describePurge({ removed, sent, shared, retained, may_have_arrived: mayHaveArrived, in_bridges: inBridges, delayed }, withSent) {
  return [
    withSent
      ? `${counted(removed + mayHaveArrived, 'message')} removed, of which ${count(mayHaveArrived)} may have arrived.`
      : `${counted(removed, 'message')} removed, ${count(sent)} already sent.`,
    sent && (withSent
      ? `${counted(sent, 'sent message')} not removed: the client is connected, the QoS is 2, or a rule, bridge or delay may publish another copy.`
      : '“Also sent messages” removes those with QoS 1 while the client is offline.'),
    shared && `${counted(shared, 'message')} of shared subscriptions not removed.`,
    retained && `${counted(retained, 'retained message')} not removed; delete those on the Retained page first.`,
    inBridges && `${counted(inBridges, 'message')} in the queues of MQTT bridges not removed, and still to be forwarded.`,
    delayed && `${counted(delayed, 'delayed message')} not removed; delete those, and purge again.`,
  ].filter(Boolean).join(' ');
}
