// The Retained page: lists and deletes retained messages.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { ago, bytes, counted, date, visible } from '../format.js';
import { oneLine, size } from '../payload.js';
import { remember, to } from '../route.js';
import { parseSearch } from '../search.js';
import { pager, Table } from '../table.js';

const pageSize = 50;

/**
 * Fetches a page of messages. The broker limits how many it scans per request, so it can
 * return an empty page with a cursor.
 * @param {API.Query<'GET', 'retained'>} query
 * @param {AbortSignal} [signal]
 * @returns {Promise<API.RetainedPage>}
 */
async function find(query, signal) {
  const found = await get('retained', query, signal);
  return found.messages.length === 0 && found.next ? find({ ...query, cursor: found.next }, signal) : found;
}

/** @param {import('../main.js').View} view */
export function retained({ root, query, signal, may }) {
  const filter = h('input', { type: 'search', 'aria-label': 'Search retained messages', placeholder: 'Name, value or filter', value: query.get('filter') ?? '', autocapitalize: 'none', spellcheck: 'false' });
  const wrong = h('p', { class: 'bad', role: 'alert' });
  const all = h('button', { type: 'button', class: 'danger', onclick: () => attempt(clear).then(search) }, 'Delete all matching');
  const table = new Table({ label: 'Retained messages', key: (/** @type {API.Received} */ m) => m.topic, columns: columns(may('admin'), () => refresh()) });
  const pages = pager(() => refresh());
  put(root, h('h1', {}, 'Retained messages'),
    h('form', { class: 'bar', onsubmit: search, oninput: search }, filter, h('button', {}, 'Search'), may('admin') && all),
    wrong, table.element, pages.element,
    h('p', { class: 'quiet' }, 'For messages that are scheduled to be published later, see ', h('a', { href: to(['delayed']) }, 'delayed messages'), '.'));

  function search() {
    pages.reset();
    remember({ filter: filter.value });
    refresh();
  }

  const refresh = every(5000, signal, async () => {
    const wanted = filter.value;
    try {
      const found = await find({ ...parseSearch(wanted), cursor: pages.cursor, limit: pageSize }, signal);
      if (wanted !== filter.value) return;
      table.update(found.messages, wanted ? 'No retained messages match this search.'
        : [h('p', {}, 'No retained messages. To create one, publish with the retain flag:'), h('pre', {}, 'linnet pub -t hello/world -m hi -r')]);
      all.hidden = Boolean(parseSearch(wanted).search); // deleting takes a filter
      pages.update(found.next, '');
      wrong.textContent = '';
    } catch (err) {
      if (!signal.aborted) wrong.textContent = err instanceof Error ? err.message : String(err);
    }
  });

  async function clear() {
    const { deleted } = await send('DELETE', 'retained', { query: { filter: filter.value || '#' } });
    return deleted ? `${counted(deleted, 'retained message')} deleted.` : 'There is nothing to delete.';
  }
}

/**
 * @param {boolean} admin
 * @param {() => void} changed
 * @returns {import('../table.js').Column<API.Received>[]}
 */
function columns(admin, changed) {
  const remove = (/** @type {string} */ topic) => attempt(async () => {
    await send('DELETE', 'retained/message', { query: { topic } });
    return 'Deleted.';
  }).then(changed);
  /** @type {import('../table.js').Column<API.Received>[]} */
  const list = [
    { title: 'Topic', kind: 'word', text: (m) => m.topic, draw: (m) => h('a', { class: 'id', href: to(['topics'], { topic: m.topic }) }, visible(m.topic)) },
    { title: 'Message', kind: 'fill', text: (m) => m.payload ?? m.payload_base64 ?? '', draw: oneLine },
    { title: 'Published', kind: 'word wide', text: (m) => ago(m.published_at), draw: (m) => h('span', { title: date(m.published_at) }, ago(m.published_at) || '–') },
    { title: 'Size', kind: 'number wide', text: (m) => bytes(size(m)) },
    { title: 'Publisher', kind: 'word wide', text: (m) => (m.publisher ? visible(m.publisher) : '–') },
    { title: 'Expires', kind: 'word wide', text: (m) => (m.expires_at ? date(m.expires_at) : 'never') },
  ];
  if (admin) list.push({ title: 'Actions', kind: 'number', text: () => 'x', draw: (m) => h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${m.topic}`, onclick: () => remove(m.topic) }, 'Delete') });
  return list;
}
