// Dead-letter queues: inspect, resend or delete the messages that targets rejected.

import { get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { facts } from '../facts.js';
import { ago, bytes, count, counted, cut, date, visible } from '../format.js';
import { brief, PayloadView } from '../payload.js';
import { pager, Table } from '../table.js';

/** @param {API.Refused} r */
const subject = (r) => (r.message ? visible(r.message.topic) : `(${r.event})`);

/**
 * The dead-letter queue of one bridge.
 * @param {import('../main.js').View} view
 * @param {string} name
 * @param {() => void} refresh
 */
export function refusedCard({ may, signal }, name, refresh) {
  const path = /** @type {const} */ (`bridges/${encodeURIComponent(name)}/refused`);
  const title = `Dead-letter queue: ${name}`;
  const amount = h('p', { class: 'quiet' });
  const pages = pager(refresh);

  /** @param {API.Query<'DELETE', typeof path>} query */
  const resend = (query) => attempt(async () => {
    const { messages } = await send('POST', `${path}/resend`, { query }).finally(refresh);
    return `${counted(messages, 'message')} requeued.`;
  });
  /** @param {API.Query<'DELETE', typeof path>} query */
  const remove = (query) => attempt(async () => `${counted((await send('DELETE', path, { query }).finally(refresh)).messages, 'message')} deleted.`);

  const detail = h('div');
  /** @param {API.Refused} r */
  const show = (r) => attempt(async () => {
    const whole = await get(`${path}/${r.id}`, {}, signal);
    const payload = new PayloadView();
    if (whole.message) payload.update({ ...whole.message, decode_at: whole.at });
    /** @param {() => unknown} f */
    const closing = (f) => () => {
      put(detail);
      return f();
    };
    const close = h('button', { type: 'button', onclick: () => put(detail) }, 'Close');
    put(detail,
      h('div', { class: 'bar' }, h('h2', {}, `Message ${r.id}`), may('admin') && [
        h('button', { type: 'button', onclick: closing(() => resend({ id: r.id })) }, 'Resend'),
        h('button', { type: 'button', onclick: closing(() => remove({ id: r.id })) }, 'Delete')], close),
      facts([['Topic', subject(r)], ['Client', visible(r.client_id)], ['Rejected', date(r.refused_at)], ['Reason', r.reason]]).element,
      whole.message && payload.element);
    close.focus();
  });

  /** @type {Table<API.Refused>} */
  const table = new Table({
    label: title, key: (r) => String(r.id),
    columns: [
      { title: 'ID', kind: 'word', text: (r) => String(r.id), draw: (r) => h('button', { type: 'button', onclick: () => show(r) }, `Show ${r.id}`) },
      { title: 'Rejected', kind: 'word wide', text: (r) => ago(r.refused_at) },
      { title: 'Topic', text: (r) => cut(subject(r), 60) },
      { title: 'Payload', kind: 'wide', text: (r) => (r.message ? cut(brief(r.message), 40) : '') },
      { title: 'Reason', text: (r) => cut(r.reason, 160) },
    ],
  });
  const resendAll = h('button', { type: 'button', onclick: () => resend({ all: true }) }, 'Resend all');
  const all = h('div', { class: 'actions' }, resendAll,
    h('button', { type: 'button', onclick: () => remove({ all: true }) }, 'Delete all'));
  return {
    element: h('section', { class: 'card', 'aria-label': title },
      h('div', { class: 'bar' }, h('h2', {}, title), may('admin') && all), amount, detail, may('read') && [pages.element, table.element]),
    /** @param {API.RefusedCount} c */
    async update(c) {
      all.hidden = c.messages === 0;
      amount.textContent = `${counted(c.messages, 'message')} stored, ${bytes(c.bytes)}.${c.discarded ? ` ${count(c.discarded)} with QoS 0 discarded because the queue was full.` : ''}`;
      resendAll.hidden = Boolean(c.removed);
      if (c.removed) amount.append(' This bridge or rule was removed. To resend the messages, add it again.');
      if (!may('read')) return;
      const page = await get(path, { cursor: pages.cursor, limit: 10, preview: true }, signal);
      table.update(page.messages, 'No messages.');
      pages.update(page.next, '');
    },
  };
}
