// The difference between two messages, line by line.

import { h, put } from './dom.js';
import { cut, visible } from './format.js';
import { linesOf } from './payload.js';

/** @typedef {import('./decode.js').Payload} Payload */

const mostLines = 500; // comparing takes quadratic time
const context = 2; // unchanged lines around each change

/**
 * Marks each line as removed, added or unchanged, using the longest common subsequence.
 * @param {string[]} before
 * @param {string[]} after
 */
export function diffLines(before, after) {
  const width = after.length + 1;
  const lengths = new Uint16Array((before.length + 1) * width);
  const common = (/** @type {number} */ i, /** @type {number} */ j) => lengths[i * width + j] ?? 0;
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      lengths[i * width + j] = before[i] === after[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const lines = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    const mark = before[i] === after[j] ? ' ' : j === after.length || (i < before.length && common(i + 1, j) >= common(i, j + 1)) ? '-' : '+';
    lines.push({ mark, text: (mark === '+' ? after[j] : before[i]) ?? '' });
    if (mark !== '+') i++;
    if (mark !== '-') j++;
  }
  return lines;
}

/**
 * @param {Payload} previous
 * @param {Payload} message
 */
async function compare(previous, message) {
  if (previous.payload === message.payload && previous.payload_base64 === message.payload_base64) return [h('p', { class: 'quiet' }, 'The payload is unchanged.')];
  const [before, after] = await Promise.all([linesOf(previous), linesOf(message)]);
  const lines = diffLines(before.lines.slice(0, mostLines), after.lines.slice(0, mostLines));
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - context), i + context + 1).some((l) => l.mark !== ' '));
  const partial = [before, after].some((p) => p.truncated || p.lines.length > mostLines);
  const rows = lines.map(({ mark, text }, i) => (near[i]
    ? h(mark === '+' ? 'ins' : mark === '-' ? 'del' : 'span', {}, visible(cut(`${mark} ${text}`, 1000))) : near[i - 1] && h('span', {}, '  …')));
  return [
    near.includes(true) ? h('pre', { class: 'diff', tabindex: '0' }, rows) : !partial && h('p', { class: 'quiet' }, 'Only the formatting differs.'),
    partial && h('p', { class: 'quiet' }, 'The payloads are large, so only their beginnings were compared.'),
  ];
}

/** A collapsible comparison, which does no work while it is closed. */
export function diffView() {
  /** @type {[Payload | undefined, Payload]} */
  let pair = [undefined, {}];
  let busy = false;
  const body = h('div');
  const element = h('details', { hidden: true, ontoggle: draw }, h('summary', {}, 'Changes from the previous message'), body);
  async function draw() {
    const [previous, message] = pair;
    if (busy || !element.open || !previous) return;
    busy = true;
    put(body, await compare(previous, message));
    busy = false;
    if (pair[1] !== message) draw();
  }
  return {
    element,
    /** @param {Payload | undefined} previous @param {Payload} message */
    update(previous, message) {
      pair = [previous, message];
      element.hidden = !previous;
      draw();
    },
  };
}
