// The Connection log page: disconnects, refused clients, dropped messages, past alarms, changes and failed logins.

import { h, put } from '../dom.js';
import { dropCards, droppedMessages } from '../drops.js';
import { alarms, changes, ends, pastList, refusals, failedLogins } from '../past.js';
import { remember, to } from '../route.js';

/** @type {{name: string, kind: import('../past.js').Kind<any>, admin?: boolean}[]} */
const lists = [
  { name: 'connections', kind: ends }, { name: 'refused', kind: refusals }, { name: 'drops', kind: droppedMessages }, { name: 'alarms', kind: alarms },
  { name: 'changes', kind: changes, admin: true }, { name: 'logins', kind: failedLogins, admin: true },
];

/** @param {import('../main.js').View} view */
export function past({ root, rest, query, signal, may }) {
  const offered = lists.filter((l) => !l.admin || may('admin'));
  const kind = offered.find((l) => l.name === rest[0])?.kind ?? ends;
  const tabs = h('nav', { class: 'tabs', 'aria-label': 'Logs' });
  /** @param {string} search is carried over to the other tabs */
  const drawTabs = (search) => put(tabs, offered.map((l) => h('a', { href: to(['history', l.name], { search }), 'aria-current': l.kind === kind && 'true' }, l.kind.label)));
  const list = pastList(kind, {
    signal, rows: 50, search: query.get('search') ?? '', onSearch: (search) => {
      remember({ search });
      drawTabs(search);
    },
  });
  drawTabs(list.field.value);
  put(root, h('h1', {}, 'Connection log'), tabs, kind === droppedMessages && dropCards(signal), h('div', { class: 'bar' }, list.field), list.parts);
}
