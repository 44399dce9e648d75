// The dialog for a ban's duration and reason.

import { ask } from './dialog.js';
import { h } from './dom.js';
import { now } from './format.js';

/** @type {[seconds: number, text: string][]} */
const lengths = [[600, '10 minutes'], [3600, '1 hour'], [86400, '1 day'], [7 * 86400, '1 week'], [30 * 86400, '30 days'], [0, 'Permanent']];

/**
 * Shows the dialog, and resolves to the ban's reason and end time, or to undefined if it is canceled.
 * @param {string} title
 * @param {...import('./dom.js').Child} above
 * @returns {Promise<{reason: string, until?: string} | undefined>}
 */
export async function askBan(title, ...above) {
  const length = h('select', {}, lengths.map(([value, text]) => h('option', { value }, text)));
  length.value = '86400';
  const reason = h('input', { maxlength: 1000, placeholder: 'Optional note for other operators' });
  if (!await ask(title, h('div', { class: 'stack' }, ...above, h('label', {}, 'Duration', length), h('label', {}, 'Reason', reason)), 'Ban')) return undefined;
  const seconds = Number(length.value);
  return seconds ? { reason: reason.value, until: new Date(now() + 1000 * seconds).toISOString() } : { reason: reason.value };
}
