// The Subscriptions page.

import { APIError, clientPath, every, getSubscriptions, send } from '../api.js';
import { ask, attempt } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { clientLink, isOwn } from '../facts.js';
import { ago, counted, visible } from '../format.js';
import { remember, to } from '../route.js';
import { pager, Table } from '../table.js';

const pageSize = 50;

/** @param {import('../main.js').View} view */
export function subscriptions({ root, query, signal, may }) {
  const field = (/** @type {string} */ name, /** @type {string} */ label) => h('input', {
    type: 'search', 'aria-label': label, placeholder: label, value: query.get(name) ?? '', autocapitalize: 'none', spellcheck: 'false', oninput: changed,
  });
  const search = field('search', 'Search filter or client ID');
  const topic = field('topic', 'Matching topic');
  const total = h('span', { class: 'quiet', role: 'status' });
  const table = new Table({ label: 'Subscriptions', key: (/** @type {API.Subscription} */ s) => `${s.client_id}\0${s.filter}\0${s.at}`, columns: columns(may, () => refresh()) });
  const pages = pager(() => refresh());
  put(root, h('h1', {}, 'Subscriptions'), h('div', { class: 'bar' }, search, topic, total), table.element, pages.element);

  function changed() {
    pages.reset();
    remember({ search: search.value, topic: topic.value });
    refresh();
  }

  const refresh = every(5000, signal, async () => {
    const asked = { search: search.value, topic: topic.value };
    try {
      const found = await getSubscriptions({ ...asked, cursor: pages.cursor, limit: pageSize }, signal);
      found.subscriptions.sort((/** @type {API.Subscription} */ a, /** @type {API.Subscription} */ b) => Number(isOwn(a.client_id)) - Number(isOwn(b.client_id)));
      table.update(found.subscriptions, asked.search || asked.topic ? 'No subscriptions match.'
        : [h('p', {}, 'No subscriptions. To create one, run:'), h('pre', {}, "linnet sub -t 'hello/#' -v")]);
      if (found.total !== undefined) say(total, counted(found.total, 'subscription'));
      pages.update(found.next, '');
    } catch (err) {
      if (!(err instanceof APIError) || err.status !== 422) throw err;
      table.update([], h('span', { class: 'bad' }, /[+#]/.test(asked.topic) ? 'A topic cannot contain + or #. To search for a filter, use the first field.' : visible(err.message)));
      say(total, '');
    }
  });
}

/**
 * @param {import('../main.js').View['may']} may
 * @param {() => void} changed
 */
function columns(may, changed) {
  const end = async (/** @type {API.Subscription} */ s) => {
    if (!await ask('Remove this subscription?', `${visible(s.client_id)} will no longer receive messages through ${visible(s.filter)}, and will not be notified.`, 'Unsubscribe')) return;
    await attempt(async () => {
      await send('POST', `${clientPath(s.client_id)}/unsubscribe`, { body: { filters: [s.filter] } });
      return 'Subscription removed.';
    });
    changed();
  };
  const options = (/** @type {API.Subscription} */ s) => [s.no_local && 'no local', s.retain_as_published && 'retain as published'].filter(Boolean).join(', ');
  /** @type {import('../table.js').Column<API.Subscription>[]} */
  const list = [
    {
      title: 'Filter', text: (s) => `${s.filter} ${s.denied}`,
      draw: (s) => [
        h('a', { class: 'id', href: may('read') && to(['topics'], { topic: s.filter.replace(/^\$share\/[^/]+\//, '') }) }, visible(s.filter)),
        s.denied && h('b', { class: 'bad' }, ' denied by the ACL'),
      ],
    },
    {
      title: 'Client', text: (s) => String(s.connected),
      draw: (s) => (s.inline ? h('span', { class: 'quiet' }, 'broker (internal)') : clientLink(s.client_id, s.connected)),
    },
    { title: 'QoS', kind: 'number wide', text: (s) => String(s.qos) },
    { title: 'Options', kind: 'wide', text: options },
    { title: 'Since', kind: 'number wide', text: (s) => ago(s.at) },
  ];
  const mayEnd = (/** @type {API.Subscription} */ s) => !s.inline && !isOwn(s.client_id);
  if (may('admin')) {
    list.push({ title: 'Actions', kind: 'number wide', text: (s) => String(mayEnd(s)), draw: (s) => mayEnd(s) && h('button', { type: 'button', class: 'plain', 'aria-label': `Unsubscribe ${visible(s.client_id)} from ${visible(s.filter)}`, onclick: () => end(s) }, 'Unsubscribe') });
  }
  return list;
}
