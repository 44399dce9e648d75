// A table that the broker searches and divides into pages.

import { every } from './api.js';
import { h } from './dom.js';
import { counted } from './format.js';
import { pager, Table } from './table.js';

const pageSize = 50;

/**
 * @template R
 * @param {import('./table.js').Options<R>} options
 * @param {{noun: string, empty: string, signal: AbortSignal}} about
 * @param {(query: {search: string, cursor: string, limit: number}) => Promise<{rows: R[], next?: string | undefined, total?: number | undefined}>} find
 */
export function listing(options, { noun, empty, signal }, find) {
  const table = new Table(options);
  const pages = pager(() => refresh());
  const search = h('input', {
    type: 'search', 'aria-label': `Search ${noun}s`, placeholder: 'Search', autocapitalize: 'none', spellcheck: 'false', oninput: () => {
      pages.reset();
      refresh();
    },
  });
  /** @type {() => void} */
  const refresh = every(5000, signal, async () => {
    const query = { search: search.value, cursor: pages.cursor, limit: pageSize };
    const { rows, next, total = 0 } = await find(query);
    if (query.search !== search.value || query.cursor !== pages.cursor) return;
    table.update(rows, query.cursor ? `No ${noun}s on this page.` : query.search ? `No ${noun}s match.` : empty);
    pages.update(next, total > rows.length ? `${counted(total, noun)} in total` : '');
  });
  return { search, parts: [table.element, pages.element], refresh };
}
