// The dialog for a ban's duration and reason.

import { askAndSave } from './dialog.js';
import { h } from './dom.js';
import { TimeField } from './time.js';

const lengths = { '10m': '10 minutes', '1h': '1 hour', '1d': '1 day', '7d': '1 week', '30d': '30 days', '': 'Permanent', custom: 'Custom…' };

/**
 * Shows the dialog until the ban is added or canceled.
 * @param {string} title
 * @param {HTMLElement[]} above
 * @param {(how: {reason: string, until: string | undefined}) => Promise<string | void>} ban returns the success message
 */
export function askBan(title, above, ban) {
  const length = h('select', { onchange: update }, Object.entries(lengths).map(([value, text]) => h('option', { value, selected: value === '1d' }, text)));
  const end = new TimeField({}, 'future');
  const custom = h('label', {}, 'Ends', end.input, h('small', {}, 'A duration such as 90m, or a local time.'));
  function update() {
    end.input.required = length.value === 'custom';
    custom.hidden = !end.input.required;
    end.value = custom.hidden ? length.value : '';
  }
  update();
  const reason = h('input', { maxlength: 1000, placeholder: 'Optional note for other operators' });
  return askAndSave(title, [...above, h('label', {}, 'Duration', length), custom, h('label', {}, 'Reason', reason)], () => ban({ reason: reason.value, until: end.value || undefined }), 'Ban', 'danger');
}
