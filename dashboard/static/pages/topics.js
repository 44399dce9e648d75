// The Topics page: the topic tree or a search, next to the selected topic.

import { every, get } from '../api.js';
import { h, put, say } from '../dom.js';
import { counted } from '../format.js';
import { remember } from '../route.js';
import { parseSearch } from '../search.js';
import { watchTopic } from '../topic.js';
import { Tree } from '../tree.js';

const mostMatches = 200;
const typingPause = 250; // in milliseconds

/** @param {import('../main.js').View} view */
export function topics({ root, query, signal, may }) {
  const tree = new Tree((topic) => select(topic), () => refresh());
  let typing = 0;
  let searching = new AbortController();
  const search = h('input', {
    type: 'search', 'aria-label': 'Search topics', placeholder: 'Name, value or filter', value: query.get('search') ?? '', autocapitalize: 'none', spellcheck: 'false',
    oninput: () => {
      clearTimeout(typing);
      typing = setTimeout(find, typingPause);
    },
  });
  const watch = h('button', { type: 'button', disabled: !search.value, onclick: () => select(search.value) }, 'Open as topic');
  const note = h('span', { class: 'quiet', role: 'status' });
  const detail = h('section', { class: 'detail beside', 'aria-label': 'Selected topic' });
  const back = h('button', { type: 'button', class: 'back', onclick: leave }, '← All topics');
  const both = h('div', { class: 'split browser' }, tree.table.element, detail);
  put(root, h('h1', {}, 'Topics'),
    h('form', { class: 'bar', role: 'search', onsubmit: find }, search, watch, note),
    both);

  function find() {
    if (signal.aborted) return;
    clearTimeout(typing);
    searching.abort();
    searching = new AbortController();
    watch.disabled = !search.value;
    say(note, search.value && 'Searching…');
    if (back.checkVisibility()) select(''); // on a phone, the topic would hide the results
    rememberAll();
    refresh();
  }

  /** @type {AbortController | undefined} */
  let watching;
  let field = '';
  /** @param {string} [chosen] the field of the selected topic's charts */
  function rememberAll(chosen = field) {
    remember({ topic: tree.selected, search: search.value, field: field = chosen });
  }

  /** @param {string} topic @param {string} [plotted] */
  function select(topic, plotted = '') {
    tree.select(topic);
    rememberAll(plotted);
    if (watching) tree.draw(); // at first, nothing is loaded
    refresh();
    watching?.abort();
    watching = new AbortController();
    put(detail, topic ? [back, watchTopic(topic, AbortSignal.any([watching.signal, signal]), may, plotted, rememberAll)] : null);
    both.classList.toggle('opened', topic !== '');
    detail.scrollTop = 0;
    if (!back.checkVisibility()) return;
    scrollTo(0, 0); // on a phone, the topic replaces the tree
    back.focus({ preventScroll: true });
  }

  /** Returns to the topic's row in the tree. */
  function leave() {
    const row = tree.table.rows.get(tree.selected.replace(/\/#$/, ''))?.row;
    select('');
    row?.scrollIntoView({ block: 'center' });
    /** @type {HTMLElement | null | undefined} */ (row?.querySelector('.link'))?.focus();
  }

  /** @param {string} text */
  async function load(text) {
    if (!text) return { notes: await tree.load(signal) };
    const found = await get('topics/search', { ...parseSearch(text), limit: mostMatches }, AbortSignal.any([searching.signal, signal]));
    const total = found.truncated ? `More than ${mostMatches} topics match. Narrow the search to see the others.` : `${counted(found.topics.length, 'topic')} found.`;
    return { matches: found.topics, notes: [total, ...found.warnings ?? []] };
  }

  let shown = ''; // the search whose results are in the table
  const refresh = every(2000, signal, async () => {
    const text = search.value;
    try {
      const { matches, notes } = await load(text);
      if (text !== search.value) return;
      shown = text;
      tree.matches = matches;
      tree.draw();
      say(note, notes.join(' '));
    } catch (err) {
      if (text !== search.value || (err instanceof DOMException && err.name === 'AbortError')) return;
      if (text !== shown) {
        tree.matches = text ? [] : undefined;
        tree.draw();
      }
      for (const branch of tree.open.values()) branch.cursors = []; // they may be from before a restart
      say(note, err instanceof Error ? err.message : String(err));
    }
  });
  select(query.get('topic') ?? '', query.get('field') ?? '');
}
