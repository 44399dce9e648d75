// The checkboxes of a table. The selection survives updates and paging.

import { h } from './dom.js';
import { visible } from './format.js';

/**
 * @template R
 * @param {(row: R) => string | undefined} idOf undefined: the row cannot be selected
 * @param {() => void} changed
 * @param {(row: R) => string | undefined} [nameOf] for screen readers
 */
export function selection(idOf, changed, nameOf = idOf) {
  /** @type {Set<string>} */
  const chosen = new Set();
  /** @type {Map<string, HTMLInputElement>} of the rows that are shown */
  const boxes = new Map();
  const page = h('input', { type: 'checkbox', 'aria-label': 'Select all on this page', onchange: () => choose([...boxes.keys()], page.checked) });

  /** @param {string[]} ids @param {boolean} yes */
  function choose(ids, yes) {
    for (const id of ids) {
      if (yes) chosen.add(id);
      else chosen.delete(id);
    }
    for (const [id, box] of boxes) box.checked = chosen.has(id);
    const here = [...boxes.values()].filter((box) => box.checked).length;
    page.checked = here > 0 && here === boxes.size;
    page.indeterminate = here > 0 && here < boxes.size;
    changed();
  }

  return {
    chosen,
    choose,
    clear: () => choose([...chosen], false),
    /** @type {import('./table.js').Column<R>} */
    column: {
      title: page, kind: 'box', text: (row) => idOf(row) ?? '',
      draw: (row) => {
        const id = idOf(row);
        if (id === undefined) return null;
        const box = h('input', { type: 'checkbox', 'aria-label': `Select ${visible(nameOf(row))}`, onchange: () => choose([id], box.checked) });
        boxes.set(id, box);
        return box;
      },
    },
    /** Call after the table was updated. */
    update() {
      for (const [id, box] of boxes) if (!box.closest('tbody')) boxes.delete(id);
      choose([], true);
    },
  };
}
