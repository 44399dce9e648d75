// Editors for references to roles and groups.

import { ask } from '../dialog.js';
import { h, put } from '../dom.js';
import { cut, visible } from '../format.js';
import { nameOf, toEntry } from './database.js';
import { edited, priorityField, verbatim } from './fields.js';
import { searcher, typingDelay } from './search.js';

/** @typedef {import('./database.js').Entry} Entry */

/** @param {import('./database.js').Kind} kind @param {string} name */
export const linkTo = (kind, name) => h('a', { class: 'id', href: toEntry(kind, name) }, visible(name));

/**
 * Asks for a role or group, and returns its name, or "" if the dialog is canceled.
 * @param {'role' | 'group'} kind
 */
export async function choose(kind) {
  const closed = new AbortController();
  const names = h('select', { required: true });
  const note = h('p', { class: 'quiet' });
  const { search, status } = searcher(kind, closed.signal, ({ items, next }) => {
    put(names, items.map(nameOf).map((value) => h('option', { value }, cut(visible(value), 200))));
    put(note, next ? `There are more ${kind}s. Search to narrow the list.` : items.length === 0 && `No ${kind}s found.`);
  });
  const text = h('input', { type: 'search', ...verbatim });
  text.addEventListener('input', () => {
    put(names); // so that Enter cannot select a result of the previous search
    search({ search: text.value }, typingDelay);
  });
  search({});
  const chosen = await ask(`Select a ${kind}`, [h('label', {}, 'Search', text), h('label', {}, 'Name', names), note, status], 'Select', 'main');
  closed.abort();
  return chosen ? names.value : '';
}

/**
 * Edits the roles or groups of an entry.
 * @param {Entry} entry
 * @param {'role' | 'group'} kind
 */
export function linksEditor(entry, kind) {
  const links = entry[`${kind}s`] ??= [];
  const list = h('ul', { class: 'plain-list links' });
  const add = h('button', {
    type: 'button', onclick: async () => {
      const name = await choose(kind);
      if (!name || links.some((l) => l.name === name)) return;
      links.push({ name });
      draw();
    },
  }, `Add ${kind}`);
  function draw() {
    put(list, links.length === 0 && h('li', { class: 'quiet' }, `No ${kind}s.`), links.map((link, i) => h('li', { class: 'inline' },
      linkTo(kind, link.name),
      h('label', { class: 'check' }, 'Priority', priorityField(link, { 'aria-label': `Priority of ${kind} ${link.name}` })),
      h('button', {
        type: 'button', class: 'plain', 'aria-label': `Remove ${kind} ${link.name}`, onclick: () => {
          links.splice(i, 1);
          draw();
          add.focus();
        },
      }, 'Remove'))));
    edited(list);
  }
  draw();
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, kind === 'role' ? 'Roles' : 'Groups'), add), list);
}

/**
 * Edits a setting that names a group.
 * @param {Entry} settings
 * @param {'anonymous_group' | 'common_group' | 'enforced_group'} key
 * @param {string} title
 * @param {string} help
 */
export function groupSetting(settings, key, title, help) {
  const value = h('p');
  const show = () => put(value, settings[key] ? linkTo('group', settings[key]) : 'None');
  const set = (/** @type {string} */ name) => {
    settings[key] = name;
    show();
    edited(value);
  };
  show();
  return h('section', { class: 'card' },
    h('div', { class: 'bar' }, h('h2', {}, title),
      h('button', { type: 'button', 'aria-label': `Select ${title.toLowerCase()}`, onclick: () => choose('group').then((name) => name && set(name)) }, 'Select'),
      h('button', { type: 'button', 'aria-label': `Clear ${title.toLowerCase()}`, onclick: () => set('') }, 'Clear')),
    h('p', { class: 'quiet' }, help), value);
}
