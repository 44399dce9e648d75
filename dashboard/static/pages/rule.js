// The rule editor: edits, previews and saves one rule of the configuration file.

import { APIError, get, send } from '../api.js';
import { ask, notice } from '../dialog.js';
import { h, put } from '../dom.js';
import { tryDraft } from '../draft.js';
import { visible } from '../format.js';
import { to } from '../route.js';

/** @typedef {import('../types.js').WrittenRule} WrittenRule */
/** @typedef {import('../types.js').WrittenRules} WrittenRules */

/** @param {string} filter */
const example = (filter) => `name: hot
filters: [${JSON.stringify(filter)}]
when: payload.temp > 30
to:
  - publish: alarms/\${topic[1]}
`;

/** @param {import('../main.js').View} view */
export async function rule(view) {
  const { root, rest: [name = ''], signal } = view;
  const heading = [h('p', {}, h('a', { href: to(['rules']) }, 'Rules')), h('h1', {}, name ? `Rule: ${visible(name)}` : 'New rule')];
  put(root, heading);
  try {
    /** @type {WrittenRules} */
    const file = await get('config/rules', {}, signal);
    const written = file.rules.find((r) => r.name === name);
    put(root, heading, name && !written ? h('p', {}, file.read_only ?? 'The configuration file has no rule with this name.') : editor(view, file, written));
  } catch (err) {
    if (!signal.aborted) put(root, heading, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
  }
}

/**
 * @param {import('../main.js').View} view
 * @param {WrittenRules} file
 * @param {WrittenRule | undefined} written undefined: a new rule
 */
function editor({ query, signal }, file, written) {
  const path = written ? `config/rules/${encodeURIComponent(written.name)}` : 'config/rules';
  const place = `draft ${location.pathname}${path}`; // the draft survives navigation and an expired login
  /** @type {{text: string, etag: string}} */
  const draft = JSON.parse(sessionStorage.getItem(place) ?? 'null') ?? { text: written?.text ?? example(query.get('filter') ?? 'sensors/+/temp'), etag: written?.etag ?? '' };
  const keep = () => sessionStorage.setItem(place, JSON.stringify(draft));
  const text = h('textarea', {
    class: 'code', rows: 12, spellcheck: 'false', autocapitalize: 'none', 'aria-label': 'Rule YAML', oninput: () => {
      draft.text = text.value;
      keep();
      trial.changed();
    },
  }, draft.text);
  const trial = tryDraft(() => text.value, signal);
  const wrong = h('div', { role: 'alert' });

  /** @param {string} [done] the success message */
  function leave(done) {
    sessionStorage.removeItem(place);
    if (done) notice(done);
    if (!signal.aborted) location.hash = to(['rules']);
  }

  /** @param {'POST' | 'PATCH' | 'DELETE'} method @param {object} [body] */
  async function change(method, body) {
    buttons.disabled = true;
    try {
      /** @type {WrittenRule | undefined} */
      const saved = await send(method, path, { body, headers: written ? { 'If-Match': draft.etag } : {} });
      leave(saved ? `Rule ${saved.name} is saved and ${saved.enabled ? 'enabled' : 'disabled'}.` : 'Rule deleted.');
    } catch (err) {
      put(wrong, h('pre', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
      if (err instanceof APIError && err.status === 412) await showTheirs().catch(() => {}); // the original error stays visible
    }
    buttons.disabled = false;
  }

  async function showTheirs() {
    /** @type {WrittenRule | undefined} */
    const theirs = (await get('config/rules', {}, signal)).rules.find((/** @type {WrittenRule} */ r) => r.name === written?.name);
    if (!theirs) return;
    draft.etag = theirs.etag;
    keep();
    put(wrong, h('p', { class: 'bad' }, 'Not saved: someone else changed this rule after you opened it. Copy what you need from their version below. Saving again will overwrite it.'), h('pre', {}, theirs.text));
  }

  /** @param {boolean | undefined} enabled undefined: as specified in the YAML */
  const save = (enabled) => change(written ? 'PATCH' : 'POST', { text: text.value || ' ', enabled });
  const remove = async () => {
    if (await ask('Delete this rule?', `The rule will be removed from ${file.file}, and messages queued for its targets will not be delivered.`, 'Delete')) change('DELETE');
  };
  const buttons = h('fieldset', { class: 'actions' },
    !file.read_only && [
      h('button', { type: 'button', class: 'main', onclick: () => save(written?.enabled ? undefined : true) }, written?.enabled ? 'Save' : 'Save and enable'),
      !written?.enabled && h('button', { type: 'button', onclick: () => save(false) }, 'Save as disabled'),
    ],
    h('button', { type: 'button', onclick: () => leave() }, 'Discard'),
    !file.read_only && written && h('button', { type: 'button', class: 'danger', onclick: remove }, 'Delete'));
  return h('div', { class: 'split even' },
    h('section', { class: 'card', 'aria-label': 'Editor' },
      file.read_only ? h('p', { class: 'warn' }, `You can test a rule here, but not save it: ${file.read_only}.`)
        : h('p', { class: 'quiet' }, 'Nothing changes until you save the rule to ', h('span', { class: 'id', title: file.file }, file.file?.split(/[\\/]/).at(-1)), '.'),
      text, trial.mistakes, wrong, buttons,
      h('p', { class: 'quiet hint' }, 'See the manual for ', h('a', { href: 'docs/rule-recipes.html', target: 'linnet-manual' }, 'recipes'), ' to paste here and for the ',
        h('a', { href: 'docs/rule-reference.html#expressions', target: 'linnet-manual' }, 'expression syntax'), '.')),
    trial.element);
}
