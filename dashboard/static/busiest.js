// The table of the busiest topics.

import { every, get } from './api.js';
import { h } from './dom.js';
import { bytes, rate, ratesSettled, visible } from './format.js';
import { to } from './route.js';
import { Table } from './table.js';

/** @typedef {{topic: string, received_rate: number, routed_rate: number, received_bytes_rate: number}} Row */

/** @param {AbortSignal} signal */
export function busiestTopics(signal) {
  let sort = 'received';
  const table = new Table(/** @type {import('./table.js').Options<Row>} */ ({
    label: 'Busiest topics', key: (t) => t.topic, sorted: sort,
    onSort: (chosen) => {
      sort = chosen;
      refresh();
    },
    columns: [
      { title: 'Topic', kind: 'fill', text: (t) => t.topic, draw: (t) => h('a', { class: 'id', href: to(['topics'], { topic: t.topic }) }, visible(t.topic)) },
      { title: 'In/s', sort: 'received', kind: 'number', text: (t) => rate(t.received_rate) },
      { title: 'Out/s', sort: 'routed', kind: 'number wide', text: (t) => rate(t.routed_rate) },
      { title: 'Bytes/s', sort: 'bytes', kind: 'number', text: (t) => bytes(t.received_bytes_rate) },
    ],
  }));
  const refresh = every(2000, signal, async () => {
    const found = await get('topics/busiest', { limit: 8, sort }, signal);
    if (ratesSettled(found)) table.update(found.topics, 'No messages are being published.');
    else table.update([], 'Measuring…');
  });
  return table;
}
