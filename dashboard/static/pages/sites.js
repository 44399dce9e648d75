// The Sites page: the other brokers whose bridges connect to this one.

import { every, get, send } from '../api.js';
import { ask, attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { ago, count, counted, date, duration, rate, visible } from '../format.js';
import { to } from '../route.js';
import { pager, Table } from '../table.js';

/** @param {import('../main.js').View} view */
export function sites({ root, signal, may }) {
  const offline = h('input', {
    type: 'checkbox', onchange: () => {
      pages.reset();
      refresh();
    },
  });
  const table = new Table({ label: 'Sites', key: (/** @type {API.Site} */ s) => s.client_id, columns: columns(may('admin'), () => refresh()) });
  const pages = pager(() => refresh());
  put(root, h('h1', {}, 'Sites'), h('div', { class: 'bar' }, h('label', { class: 'check' }, offline, 'Offline only')), table.element, pages.element);

  const refresh = every(2000, signal, async () => {
    const found = await get('sites', { offline: offline.checked, cursor: pages.cursor, limit: 50 }, signal);
    table.update(found.sites, found.total > 0 ? 'No site is offline.' : 'No other broker has connected with a bridge.');
    pages.update(found.next, found.total > 0 ? `${counted(found.total, 'site')}, ${count(found.offline)} offline` : '');
  });
}

/**
 * How fast a backlog is being forwarded.
 * @param {{backlog_rate?: number, remaining_seconds?: number}} p
 */
export const progress = (p) => `${rate(p.backlog_rate ?? 0)}/s, ${p.remaining_seconds ? `${duration(p.remaining_seconds)} left` : 'not shrinking'}`;

/** @param {API.Site} site */
function backlog({ connected, report }) {
  if (!report) return '–';
  return connected && report.backlog_rate ? `${count(report.queued)} (${progress(report)})` : count(report.queued);
}

/**
 * @param {boolean} admin
 * @param {() => void} changed
 * @returns {import('../table.js').Column<API.Site>[]}
 */
function columns(admin, changed) {
  const retire = async (/** @type {API.Site} */ s) => {
    if (!await ask('Retire the site?', `${visible(s.client_id)} leaves this list, and its alarm ends. Its session and user stay, and it is listed again if it returns.`, 'Retire site')) return;
    await attempt(async () => {
      await send('DELETE', `sites/${encodeURIComponent(s.client_id)}`);
      return 'Retired.';
    });
    changed();
  };
  const state = (/** @type {API.Site} */ s) => (s.connected ? 'connected' : 'offline');
  /** @type {import('../table.js').Column<API.Site>[]} */
  const list = [
    { title: 'Site', kind: 'word', text: (s) => s.client_id, draw: (s) => h('a', { class: 'id', href: to(['client', s.client_id]) }, visible(s.client_id)) },
    { title: 'Status', kind: 'word', text: state, draw: (s) => h('span', { class: s.connected ? '' : 'bad' }, state(s)) },
    { title: 'Since', kind: 'word', text: (s) => date(s.since) },
    { title: 'Queued', kind: 'number', text: backlog },
    { title: 'Alarms', text: (s) => (s.report ? s.report.alarms?.join(', ') ?? 'none' : '–') },
    { title: 'Reported', kind: 'word wide', text: (s) => (s.report ? ago(s.report.at) : '–') },
  ];
  if (admin) list.push({ title: 'Actions', kind: 'number', text: state, draw: (s) => (s.connected ? '' : h('button', { type: 'button', class: 'plain', 'aria-label': `Retire ${s.client_id}`, onclick: () => retire(s) }, 'Retire')) });
  return list;
}
