// The Settings page's comparison of the configuration in effect with the deployed files.

import { request, send } from '../api.js';
import { attempt, notice } from '../dialog.js';
import { h } from '../dom.js';
import { visible } from '../format.js';
import { restartNote } from '../forms/settings.js';
import { Table } from '../table.js';

/**
 * @param {string} label
 * @param {string} runTime the title of the column with the run-time value
 */
function differenceTable(label, runTime) {
  const name = (/** @type {API.Difference} */ d) => visible([d.id, d.field, d.path && `(${d.path})`].filter(Boolean).join(' '));
  const value = (/** @type {string} */ text) => visible(text || '(not set)');
  return new Table(/** @type {import('../table.js').Options<API.Difference>} */ ({
    label, key: name,
    columns: [
      { title: 'Setting or entry', text: name, draw: (d) => h('span', { class: 'id' }, name(d)) },
      { title: runTime, text: (d) => value(d.run_time) },
      { title: 'In the files', text: (d) => value(d.file) },
    ],
  }));
}

/**
 * Throws unless the broker that receives changes still has the list that the user has seen.
 * @param {API.Drift | undefined} seen
 */
async function requireCurrent(seen) {
  const current = await request('GET', 'api/v1/config/differences');
  if (JSON.stringify(current) !== JSON.stringify(seen)) throw new Error('Nothing was changed, because the list is no longer current. Review it and try again.');
}

/** @param {() => void} changed */
export function differencesCard(changed) {
  /** @type {API.Drift | undefined} */
  let shown;
  const reset = () => attempt(async () => {
    await requireCurrent(shown);
    const done = await send('POST', 'config/differences/reset');
    for (const warning of done.warnings ?? []) notice(warning, 'bad');
    return `Applied the deployed files.${restartNote(done.waiting_for_restart)}`;
  }).then(changed);
  const accept = () => attempt(async () => {
    await requireCurrent(shown);
    await send('POST', 'config/differences/accept');
    return 'Accepted the values in the files.';
  }).then(changed);
  const differences = differenceTable('Differences from the deployed files', 'In effect');
  const overridden = differenceTable('Run-time changes that the files override', 'Run-time change');
  const resetButton = h('button', { type: 'button', hidden: true, onclick: reset }, 'Reset to files');
  const overriddenCard = h('section', { class: 'card', hidden: true },
    h('div', { class: 'bar' }, h('h2', {}, 'Run-time changes that the files override'), h('button', { type: 'button', onclick: accept }, 'Accept')), overridden.element);
  return {
    elements: [h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Differences from the deployed files'), resetButton), differences.element), overriddenCard],
    /** @param {API.Drift} list */
    update(list) {
      shown = list;
      differences.update(list.differences, 'None. The configuration in effect matches the deployed files.');
      overridden.update(list.overridden, 'None.');
      resetButton.hidden = list.differences.length === 0;
      overriddenCard.hidden = list.overridden.length === 0;
    },
  };
}
