// Combines a draft with what someone else has saved in the meantime.

import { visible } from './format.js';

/** @typedef {Record<string, any>} Fields */

/** @param {unknown} value @returns {value is Fields} */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @param {unknown} value */
const isSection = (value) => value === undefined || isObject(value) && !Array.isArray(value);

/**
 * Whether two values are equal. As in the API, an empty field equals a missing one.
 * @param {any} a
 * @param {any} b
 * @returns {boolean}
 */
export const same = (a, b) => (isObject(a) || isObject(b) ? Object.keys({ ...a, ...b }).every((key) => same(a?.[key], b?.[key])) : a === b || !a && !b);

/**
 * A three-way merge. A list counts as one value. Where both sides have changed a field differently, the result has mine, and
 * conflicts has a line with theirs.
 * @template {Fields} T
 * @param {T} base what both sides began with
 * @param {T} mine
 * @param {T} theirs
 * @returns {{value: T, conflicts: string[]}}
 */
export function merge(base, mine, theirs, prefix = '') {
  /** @type {Fields} */
  const value = structuredClone(theirs);
  const conflicts = [];
  for (const key of Object.keys({ ...base, ...mine })) {
    const [before, own, other] = [base[key], mine[key], theirs[key]];
    if (same(before, own)) continue;
    if ([before, own, other].every(isSection)) {
      const inner = merge(before ?? {}, own ?? {}, other ?? {}, `${prefix}${key}.`);
      value[key] = inner.value;
      conflicts.push(...inner.conflicts);
      continue;
    }
    if (!same(before, other) && !same(own, other)) conflicts.push(describe(prefix + key, other));
    if (own === undefined) delete value[key];
    else value[key] = own;
  }
  return { value: /** @type {T} */ (value), conflicts };
}

/**
 * Lines with the fields that differ, and their new values.
 * @param {Fields} before
 * @param {Fields} after
 */
export const differences = (before, after) => Object.keys({ ...before, ...after }).filter((key) => !same(before[key], after[key])).map((key) => describe(key, after[key]));

/** @param {string} key @param {unknown} value */
const describe = (key, value) => `${key}: ${[value].flat().map((item) => visible(JSON.stringify(item))).join('\n  ')}`;
