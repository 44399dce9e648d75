// The Delayed page: lists and deletes pending messages published to $delayed/.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { counted, date, visible } from '../format.js';
import { oneLine } from '../payload.js';
import { remember, to } from '../route.js';
import { pager, Table } from '../table.js';

/** @param {import('../main.js').View} view */
export function delayed({ root, query, signal, may }) {
  const filter = h('input', { type: 'search', 'aria-label': 'Topic filter', placeholder: 'Topic filter, such as home/+/light', value: query.get('filter') ?? '', autocapitalize: 'none', spellcheck: 'false' });
  const username = h('input', { type: 'search', 'aria-label': 'Username', placeholder: 'Username', value: query.get('username') ?? '', autocapitalize: 'none', spellcheck: 'false' });
  const publisher = h('input', { type: 'search', 'aria-label': 'Client ID', placeholder: 'Client ID', value: query.get('publisher') ?? '', autocapitalize: 'none', spellcheck: 'false' });
  const selection = () => ({ filter: filter.value, username: username.value, publisher: publisher.value });
  const wrong = h('p', { class: 'bad', role: 'alert' });
  const table = new Table({ label: 'Delayed messages', key: (/** @type {API.Delayed} */ m) => String(m.id), columns: columns(may('admin'), () => refresh()) });
  const pages = pager(() => refresh());
  put(root, h('h1', {}, 'Delayed messages'),
    h('form', { class: 'bar', onsubmit: search, oninput: search }, filter, username, publisher, h('button', {}, 'Search')),
    wrong, table.element, pages.element);

  function search() {
    pages.reset();
    remember(selection());
    refresh();
  }

  const refresh = every(2000, signal, async () => {
    const wanted = selection();
    try {
      const found = await get('delayed', { ...wanted, cursor: pages.cursor, limit: 50 }, signal);
      if (JSON.stringify(wanted) !== JSON.stringify(selection())) return;
      table.update(found.messages, Object.values(wanted).some(Boolean) ? 'No delayed messages match.'
        : [h('p', {}, 'No delayed messages are pending. To publish a message to hello/world in one minute, run:'), h('pre', {}, "linnet pub -t '$delayed/60/hello/world' -m hi")]);
      pages.update(found.next, found.total > 0 ? `${counted(found.total, 'message')} in total` : '');
      wrong.textContent = '';
    } catch (err) {
      if (!signal.aborted) wrong.textContent = err instanceof Error ? err.message : String(err);
    }
  });
}

/**
 * @param {boolean} admin
 * @param {() => void} changed
 * @returns {import('../table.js').Column<API.Delayed>[]}
 */
function columns(admin, changed) {
  const remove = (/** @type {API.Delayed} */ m) => attempt(async () => {
    await send('DELETE', `delayed/${m.id}`);
    return 'Deleted.';
  }).then(changed);
  /** @type {import('../table.js').Column<API.Delayed>[]} */
  const list = [
    { title: 'Due', kind: 'word', text: (m) => date(m.due) },
    { title: 'Topic', kind: 'word', text: (m) => m.topic, draw: (m) => h('a', { class: 'id', href: to(['topics'], { topic: m.topic }) }, visible(m.topic)) },
    { title: 'Message', kind: 'fill', text: (m) => m.payload ?? m.payload_base64 ?? '', draw: oneLine },
    { title: 'Publisher', kind: 'word wide', text: (m) => (m.publisher ? visible(m.publisher) : '–') },
  ];
  if (admin) list.push({ title: 'Actions', kind: 'number', text: () => 'x', draw: (m) => h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${m.topic}`, onclick: () => remove(m) }, 'Delete') });
  return list;
}
