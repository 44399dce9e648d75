// A text area for YAML, with line numbers and highlighting. The text area is transparent, and covers a colored copy.

import { h, put } from '../dom.js';

/** @param {string} line */
function highlighted(line) {
  const [, indent = '', key = '', rest = ''] = /^([\s-]*)([\w.-]+:(?=\s|$))?(.*)$/s.exec(line) ?? [];
  const parts = rest.split(/("(?:[^"\\]|\\.)*"|'[^']*'|\$\{[^}]*\}|(?<=^|\s)#.*)/);
  return h('div', {}, indent, h('span', { class: 'key' }, key), parts.map((part, i) => (i % 2 ? h('span', { class: part.startsWith('#') ? 'quiet' : 'literal' }, part) : part)));
}

/**
 * @param {string} label
 * @param {import('./form.js').Snapshot} initial
 * @param {() => void} changed
 */
export function codeEditor(label, initial, changed) {
  const copy = h('div', { class: 'lines', 'aria-hidden': 'true' });
  const input = h('textarea', { spellcheck: 'false', autocapitalize: 'none', 'aria-label': label });
  const draw = () => put(copy, input.value.split('\n').map(highlighted));
  const set = (/** @type {string} */ text) => {
    input.value = text;
    draw();
  };
  input.addEventListener('input', draw);
  input.addEventListener('input', changed);
  set(initial.text);
  return { element: h('div', { class: 'code' }, copy, input), text: () => input.value, snapshot: () => ({ text: input.value }), set, flush: async () => {} };
}
