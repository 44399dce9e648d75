// The rule editor: edits, previews and saves one rule of the configuration file.

import { h } from '../dom.js';
import { tryDraft } from '../draft.js';
import { entryEditor, entryPage } from '../editor.js';

const list = { noun: 'Rule', key: 'rules', page: 'rules', title: 'Rules', deletion: 'messages queued for its targets will not be delivered' };

/** @param {string} filter */
const example = (filter) => `name: hot
filters: [${JSON.stringify(filter)}]
when: payload.temp > 30
to:
  - publish: alarms/\${topic[1]}
`;

/** @param {import('../main.js').View} view */
export const rule = (view) => entryPage(view, list, (file, written) => {
  const { query, signal } = view;
  const editor = entryEditor({ list, file, written, example: example(query.get('filter') ?? 'sensors/+/temp'), signal, changed: () => { trial.changed(); } });
  const trial = tryDraft(editor.text, signal);
  return h('div', { class: 'split even' }, editor.card({
    below: trial.mistakes,
    save: [
      h('button', { type: 'button', class: 'main', onclick: () => editor.save(written?.enabled ? {} : { enabled: true }) }, written?.enabled ? 'Save' : 'Save and enable'),
      !written?.enabled && h('button', { type: 'button', onclick: () => editor.save({ enabled: false }) }, 'Save as disabled'),
    ],
    hint: ['See the manual for ', h('a', { href: 'docs/rule-recipes.html', target: 'linnet-manual' }, 'recipes'), ' to paste here and for the ',
      h('a', { href: 'docs/rule-reference.html#expressions', target: 'linnet-manual' }, 'expression syntax'), '.'],
  }), trial.element);
});
