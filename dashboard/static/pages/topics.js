// The Topics page: the topic tree with last values, message rates and subscriptions.

import { every, get } from '../api.js';
import { h, put } from '../dom.js';
import { count, counted, rate, visible } from '../format.js';
import { oneLine } from '../payload.js';
import { remember } from '../route.js';
import { Table } from '../table.js';
import { watchTopic } from '../topic.js';

/**
 * A level of the tree, combining data from subscriptions and retained messages with
 * recent traffic.
 * @typedef {object} Level
 * @property {string} name
 * @property {string} path
 * @property {number} depth
 * @property {boolean} more whether the level has children
 * @property {boolean} retained
 * @property {number} subscriptions
 * @property {number} rate
 * @property {number} topics
 * @property {{payload?: string, payload_base64?: string} | undefined} value
 */

/** @typedef {{known: any[], busy: any[]}} Branch */

const pageSize = 200;
const deepest = 24; // limit on auto-expanded levels: each needs a request, and a topic can have thousands

/** @param {import('../main.js').View} view */
export function topics({ root, query, signal, may }) {
  /** @type {Map<string, Branch>} the expanded branches, by prefix */
  const open = new Map([['', none()]]);
  let selected = query.get('topic') ?? '';
  openTo(selected);
  const search = h('input', { type: 'search', 'aria-label': 'Topic or filter', placeholder: 'Topic, or a filter such as home/+/temperature', value: selected, autocapitalize: 'none', spellcheck: 'false' });
  const note = h('p', { class: 'quiet', role: 'status' });
  const detail = h('section', { class: 'detail beside', 'aria-label': 'Selected topic' });
  const back = h('button', { type: 'button', class: 'back', onclick: leave }, '← All topics');
  const table = new Table({ label: 'Topics', key: (/** @type {Level} */ l) => l.path, columns: columns() });
  const both = h('div', { class: 'split' }, h('div', {}, table.element, note), detail);
  put(root, h('h1', {}, 'Topics'),
    h('form', {
      class: 'bar', onsubmit: (/** @type {Event} */ event) => {
        event.preventDefault();
        select(search.value);
      },
    }, search, h('button', {}, 'Open')),
    both);

  /** @type {AbortController | undefined} */
  let watching;
  /** @param {string} topic */
  function select(topic) {
    selected = topic;
    search.value = topic;
    remember({ topic });
    openTo(topic);
    draw();
    refresh();
    watching?.abort();
    watching = new AbortController();
    put(detail, topic ? [back, watchTopic(topic, AbortSignal.any([watching.signal, signal]), may)]
      : h('p', { class: 'card quiet' }, 'Select a topic to see its live messages and subscribers.'));
    both.classList.toggle('opened', topic !== '');
    detail.scrollTop = 0;
    if (!back.checkVisibility()) return;
    scrollTo(0, 0); // on a phone, the topic replaces the tree
    back.focus({ preventScroll: true });
  }

  /** Returns to the topic's row in the tree. */
  function leave() {
    const row = table.rows.get(selected.replace(/\/#$/, ''))?.row;
    select('');
    row?.scrollIntoView({ block: 'center' });
    /** @type {HTMLElement | null | undefined} */ (row?.querySelector('.link'))?.focus();
  }

  /** @param {string} topic */
  function openTo(topic) {
    if (/[+#]/.test(topic)) return;
    for (let at = topic.indexOf('/'), depth = 0; at >= 0 && depth < deepest; at = topic.indexOf('/', at + 1), depth++) {
      const prefix = topic.slice(0, at + 1);
      if (!open.has(prefix)) open.set(prefix, none());
    }
  }

  /** @param {Level} level */
  function toggle(level) {
    const prefix = `${level.path}/`;
    if (open.has(prefix)) {
      for (const other of [...open.keys()]) if (other.startsWith(prefix)) open.delete(other);
    } else {
      open.set(prefix, none());
    }
    draw();
    refresh();
  }

  /** @param {Level} level */
  function isChosen({ path }) {
    return selected === path || selected === `${path}/#`;
  }

  /** @returns {import('../table.js').Column<Level>[]} */
  function columns() {
    return [
      {
        title: 'Topic', text: (l) => `${l.path} ${l.more} ${l.retained} ${open.has(`${l.path}/`)} ${isChosen(l)}`,
        draw: (l) => {
          const isOpen = open.has(`${l.path}/`);
          const name = h('span', { class: 'branch' },
            l.more ? h('button', { type: 'button', class: 'plain', 'aria-expanded': String(isOpen), 'aria-label': `${isOpen ? 'Collapse' : 'Expand'} ${visible(l.path)}`, onclick: () => toggle(l) }, isOpen ? '▾' : '▸') : h('span', { class: 'leaf' }),
            h('button', { type: 'button', class: 'link id', 'aria-pressed': String(isChosen(l)), onclick: () => select(l.value || l.retained || !l.more ? l.path : `${l.path}/#`) }, visible(l.name)),
            l.retained && h('abbr', { title: 'has a retained message' }, 'R'));
          name.style.setProperty('--depth', String(Math.min(l.depth, 12)));
          return name;
        },
      },
      { title: 'Last message', kind: 'fill wide', text: (l) => l.value?.payload ?? l.value?.payload_base64 ?? ` ${l.topics}`, draw: (l) => (l.value ? oneLine({ ...l.value, topic: l.path }) : h('span', { class: 'quiet' }, l.topics ? counted(l.topics, 'active topic') : '')) },
      { title: 'Messages/s', kind: 'number', text: (l) => (l.rate ? rate(l.rate) : '–') },
      { title: 'Subscribers', kind: 'number wide', text: (l) => { // exclude this page's own subscription
        const others = l.subscriptions - (l.path === selected ? 1 : 0);
        return others > 0 ? count(others) : '';
      } },
    ];
  }

  function draw() {
    /** @type {Level[]} */
    const rows = [];
    const add = (/** @type {string} */ prefix, /** @type {number} */ depth) => {
      const branch = open.get(prefix);
      if (!branch) return;
      for (const level of join(branch, depth)) {
        rows.push(level);
        add(`${level.path}/`, depth + 1);
      }
    };
    add('', 0);
    table.update(rows, h('p', {}, 'No topics yet. To publish a message, run:'), h('pre', {}, 'linnet pub -t hello/world -m hi -r'));
  }

  const refresh = every(2000, signal, async () => {
    let sampled = 1;
    let cut = 0;
    await Promise.all([...open].map(async ([prefix, branch]) => {
      const [known, busy] = await Promise.all([
        get('topics', { prefix, limit: pageSize }, signal), get('topics/values', { prefix, limit: pageSize }, signal),
      ]);
      branch.known = known.levels;
      branch.busy = busy.levels;
      sampled = busy.sampled_of;
      cut += busy.left_out + (known.next ? 1 : 0);
      if (busy.full) cut++;
    }));
    draw();
    note.textContent = [
      sampled > 1 && `Sampling 1 in ${sampled} messages, so values may be stale and rates are estimates.`,
      cut > 0 && `Some topics are not shown. Each branch lists only the first ${pageSize} topics and the ${pageSize} busiest. To open another topic, enter its name above.`,
    ].filter(Boolean).join(' ');
  });
  select(selected);
}

/** @returns {Branch} */
const none = () => ({ known: [], busy: [] });

/**
 * Merges the known and the active levels of a branch by name.
 * @param {Branch} branch
 * @param {number} depth
 * @returns {Level[]}
 */
function join(branch, depth) {
  /** @type {Map<string, Level>} */
  const levels = new Map();
  for (const l of branch.known) {
    levels.set(l.name, { name: l.name, path: l.path, depth, more: l.more, retained: l.retained, subscriptions: l.subscriptions, rate: 0, topics: 0, value: undefined });
  }
  for (const l of branch.busy) {
    const level = levels.get(l.name) ?? { name: l.name, path: l.path, depth, more: false, retained: false, subscriptions: 0, rate: 0, topics: 0, value: undefined };
    level.rate = l.received_rate;
    level.value = l.value;
    level.topics = l.topics;
    level.more ||= l.topics > (l.value ? 1 : 0);
    levels.set(l.name, level);
  }
  return [...levels.values()].sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}
