// Lists of past events, which the broker persists across restarts.

import { every, get } from './api.js';
import { describeChange } from './audit.js';
import { h, say } from './dom.js';
import { clientLink } from './facts.js';
import { ago, alarmText, count, date, duration, localTimes, visible } from './format.js';
import { to } from './route.js';
import { Table } from './table.js';

/**
 * @template R
 * @typedef {object} Kind
 * @property {string} label
 * @property {string} hint placeholder of the search field
 * @property {string} empty
 * @property {(row: R) => string} key
 * @property {import('./table.js').Column<R>[]} columns
 * @property {(search: string, limit: number, signal: AbortSignal) => Promise<R[]>} find
 */

const most = 1000;

/**
 * A searchable list with a "Show more" button.
 * @template R
 * @param {Kind<R>} kind
 * @param {{signal: AbortSignal, rows: number, search?: string, onSearch?: (text: string) => void}} how
 */
export function pastList(kind, { signal, rows, search = '', onSearch }) {
  let limit = rows;
  const table = new Table(kind);
  const field = h('input', {
    type: 'search', 'aria-label': `Search ${kind.label.toLowerCase()}`, placeholder: kind.hint, value: search, autocapitalize: 'none', spellcheck: 'false',
    oninput: () => {
      limit = rows;
      onSearch?.(field.value);
      refresh();
    },
  });
  const more = h('button', {
    type: 'button', onclick: () => {
      limit = Math.min(most - 1, 4 * limit);
      refresh();
    },
  });
  const below = h('div', { class: 'pager', hidden: true }, more);
  const refresh = every(5000, signal, async () => {
    const found = await kind.find(field.value, limit + 1, signal);
    table.update(found.slice(0, limit), field.value ? 'No results match this search.' : kind.empty);
    below.hidden = found.length <= limit;
    more.disabled = limit === most - 1;
    say(more, more.disabled ? 'Search to find older entries' : 'Show more');
  });
  return { field, parts: [table.element, below] };
}

/**
 * A column with a relative time, and the date as its tooltip.
 * @template R
 * @param {string} title
 * @param {(row: R) => string | undefined} time
 * @returns {import('./table.js').Column<R>}
 */
const when = (title, time) => ({ title, kind: 'word', text: (r) => ago(time(r)), draw: (r) => h('time', { datetime: time(r), title: date(time(r)) }, ago(time(r))) });

/** @param {API.ReasonStats} r */
export const reasonText = (r) => visible(localTimes(r.reason || 'the client disconnected'));

/**
 * A short label that links to the client's page. Without a client ID there is no such page.
 * @param {API.ClientSummary} v
 * @param {API.ReasonStats} r
 */
const reasonLabel = (v, r) => (v.client_id && r.label ? h('a', { class: 'same', href: to(['client', v.client_id]), title: reasonText(r) }, r.label) : reasonText(r));

/**
 * A list with one row per client, regardless of the number of attempts.
 * @param {boolean} refused
 * @returns {Kind<API.ClientSummary>}
 */
function connectionSummaries(refused) {
  const last = (/** @type {API.ClientSummary} */ v) => v.reasons[0];
  return {
    label: refused ? 'Refused clients' : 'Disconnects', hint: 'Client, user, address or reason', key: (v) => v.client_id,
    empty: refused ? 'No clients have been refused.' : 'No clients have disconnected.',
    columns: [
      { title: 'Client', text: (v) => v.client_id, draw: (v) => (v.client_id ? clientLink(v.client_id) : 'no client ID') },
      {
        title: 'Reason', kind: 'prose', text: (v) => v.reasons.map((r) => `${r.count} ${r.reason}`).join(),
        draw: (v) => v.reasons.map((r, i) => h('div', { class: i > 0 ? 'quiet' : '' }, reasonLabel(v, r), (v.reasons.length > 1 || r.count > 1) && h('span', { class: v.reasons.length === 1 && 'narrow' }, ` (${count(r.count)})`))),
      },
      { title: 'Count', kind: 'number wide', text: (v) => count(refused ? v.refusals : v.connections) },
      when('Last', (/** @type {API.ClientSummary} */ v) => last(v)?.last),
      { title: 'User', kind: 'name wide', text: (v) => (last(v)?.username ? visible(last(v)?.username) : '–') },
      { title: 'Address', kind: 'word wide', text: (v) => last(v)?.remote ?? '–' },
    ],
    find: async (search, limit, signal) => (await get('connections/clients', { search, refused: String(refused), limit }, signal)).clients,
  };
}

export const [refusals, ends] = [connectionSummaries(true), connectionSummaries(false)];

/**
 * Filters a short list to the rows that contain a string in any value.
 * @template {object} R
 * @param {R[]} list
 * @param {string} search
 */
const having = (list, search) => list.filter((row) => Object.values(row).join('\n').toLowerCase().includes(search.toLowerCase()));

/** @type {Kind<API.Alarm>} */
export const alarms = {
  label: 'Past alarms', hint: 'Search alarms', empty: 'No past alarms.', key: (a) => a.since + a.name + a.subject,
  columns: [
    when('Cleared', (/** @type {API.Alarm} */ a) => a.ended),
    { title: 'Duration', kind: 'number wide', text: alarmDuration },
    { title: 'Alarm', kind: 'fill', text: (a) => alarmText(a) + (a.end_reason ? ` (${a.end_reason})` : '') },
  ],
  find: async (search, limit, signal) => (await get('alarms', { search, per_kind: limit }, signal)).past,
};

/** @type {Kind<API.Change>} */
export const changes = {
  label: 'Changes', hint: 'Account, name or value', empty: 'No changes have been made through the dashboard or the API.', key: (c) => c.at + c.from + c.path,
  columns: [
    when('Time', (/** @type {API.Change} */ c) => c.at), { title: 'Change', kind: 'fill', text: (c) => c.path, draw: describeChange },
    { title: 'Address', kind: 'word wide', text: (c) => c.from },
  ],
  find: async (search, limit, signal) => (await get('changes', { search, limit, published: search ? '' : 'false' }, signal)).changes,
};

/** @type {Kind<API.FailedLogin>} */
export const failedLogins = {
  label: 'Failed logins', hint: 'User or address', empty: 'No failed logins to the dashboard or the API.', key: (s) => s.at + s.from,
  columns: [
    when('Time', (/** @type {API.FailedLogin} */ s) => s.at), { title: 'User', kind: 'word', text: (s) => visible(s.name ?? '–') },
    { title: 'Address', text: (s) => s.from }, { title: 'Request', kind: 'word wide', text: (s) => `${s.method} ${visible(s.path)}` },
  ],
  find: async (search, limit, signal) => having((await get('logins/refused', { limit: search ? most : limit }, signal)).refused, search),
};

/** An alarm ends before its start if the clock was set back. @param {API.Alarm} a */
function alarmDuration(a) {
  const seconds = (Date.parse(a.ended ?? '') - Date.parse(a.since)) / 1000;
  return seconds < 0 ? 'unknown' : duration(seconds);
}
