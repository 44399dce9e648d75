// The rule editor: edits, previews and saves one rule of the configuration file.

import { request } from '../api.js';
import { h } from '../dom.js';
import { tryDraft } from '../forms/rule.js';
import { entryEditor, entryPage } from '../editor.js';
import { to } from '../route.js';

/** @type {import('../editor.js').List} */
const list = { noun: 'Rule', key: 'rules', page: 'rules', title: 'Rules', selected: (name) => to(['rules'], { rule: name }) };

/** @param {string} filter */
const example = (filter) => `name: hot
filters: [${JSON.stringify(filter)}]
when: payload.temp > 30
to:
  - publish: alarms/\${topic[1]}
  - alarm: it is too hot at \${topic}
`;

/**
 * A menu of the manual's recipes.
 * @param {ReturnType<typeof entryEditor>} editor
 * @param {URLSearchParams} query may name a recipe to start with, and a filter to use in it
 */
function recipeMenu({ replace, restored }, query) {
  const menu = h('select', {}, h('option', { value: '' }, 'Select a recipe…'));
  const filter = query.get('filter');
  async function choose() {
    const text = filter ? menu.value.replace(/^filters: .*/m, () => `filters: [${JSON.stringify(filter)}]`) : menu.value;
    if (text && !await replace(text)) menu.value = '';
  }
  menu.addEventListener('change', choose);
  request('GET', 'docs/rule-recipes.json').then((/** @type {{group: string, title: string, text: string}[]} */ all) => {
    for (const label of new Set(all.map((r) => r.group))) menu.append(h('optgroup', { label }, all.filter((r) => r.group === label).map((r) => h('option', { value: r.text }, r.title))));
    if (restored) return;
    menu.value = all.find((r) => r.text.startsWith(`name: ${query.get('recipe')}\n`))?.text ?? '';
    choose();
  }, () => { menu.disabled = true; });
  return h('p', {}, h('label', {}, 'Recipe', menu));
}

/** @param {import('../main.js').View} view */
export const rule = (view) => entryPage(view, list, (file, written) => {
  const { query, signal } = view;
  const editor = entryEditor({
    list, file, written, example: example(query.get('filter') ?? 'sensors/+/temp'), signal, changed: () => { trial.changed(); },
  });
  const trial = tryDraft(editor.text, signal);
  return h('div', { class: 'split even' }, editor.card({
    above: !written && recipeMenu(editor, query),
    below: trial.mistakes,
    hint: ['To be notified, add ', h('code', {}, '- {alarm: "TEXT"}'), ' under ', h('code', {}, 'to'), '; the alarm lasts until a message no longer meets the condition. ',
      'To call a URL or write to a database, ', h('a', { href: to(['bridge']) }, 'create a bridge'), ' without filters, and add ', h('code', {}, '- bridge: NAME'), ' under ', h('code', {}, 'to'), '. ',
      'See the manual for ', h('a', { href: 'docs/rule-recipes.html', target: 'linnet-manual' }, 'recipes'), ' with sample traffic, and for the ',
      h('a', { href: 'docs/rule-reference.html#expressions', target: 'linnet-manual' }, 'expression syntax'), '.'],
  }, written?.enabled ? undefined : [['Save and enable', { enabled: true }], ['Save as disabled', { enabled: false }]]), trial.element);
});
