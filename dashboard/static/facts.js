// Lists of names and values.

import { h, put } from './dom.js';
import { count, visible } from './format.js';
import { toClient } from './route.js';

/** @typedef {[string, import('./dom.js').Child] | false | undefined} Fact */

/** @param {Fact[]} list */
function entries(list) {
  return list.flatMap((fact) => (fact ? [h('div', {}, h('dt', {}, fact[0]), h('dd', {}, fact[1]))] : []));
}

/**
 * A list of facts; calling update shows others.
 * @param {Fact[]} [list]
 */
export function facts(list = []) {
  const element = h('dl', { class: 'facts' }, entries(list));
  return {
    element,
    /** @param {Fact[]} next */
    update: (next) => put(element, entries(next)),
  };
}

/**
 * Whether a session is that of a bridge or a rule, which the configuration decides about.
 * @param {string} id
 */
export const isOwn = (id) => id.startsWith('linnet:bridge:');

/**
 * The name of a client, which leads to its page.
 * @param {string} id
 * @param {boolean} [connected] is shown as a dot
 */
export function clientLink(id, connected) {
  const state = connected ? 'connected' : 'offline';
  return h('span', { class: 'client' },
    connected !== undefined && h('span', { class: connected ? 'dot on' : 'dot', title: state }, h('span', { class: 'hidden' }, state)),
    h('a', { class: 'id', href: id !== '' && toClient(id) }, visible(id)));
}

/**
 * How full something is.
 * @param {string} name
 * @param {number} value
 * @param {number} most 0: it has no limit
 * @param {(n: number) => string} format
 */
export function gauge(name, value, most, format) {
  if (!most) return h('span', {}, format(value));
  return h('span', { class: 'gauge' }, h('meter', { min: 0, max: most, high: most * 0.5, low: most * 0.2, optimum: 0, value, 'aria-label': name }),
    ` ${format(value)} of ${format(most)}`);
}

/** @type {Record<string, string>} */
const lostFor = {
  queue_full: 'its queue was full', slow_connection: 'QoS 0, its connection was too slow', expired: 'they expired',
  too_large: 'too large for it, or for the broker', refused: 'it refused them', not_authorized: 'the access rules forbid them', hook: 'a hook refused them',
  not_retained: 'no memory for another retained message', not_stored: 'the store did not take them',
};

/**
 * What was lost on the way to a client, and what was refused of its own, by reason.
 * @param {Record<string, number>} lost
 */
export const whyLost = (lost) => Object.entries(lost).sort(([, a], [, b]) => b - a).map(([reason, n]) => `${count(n)}: ${lostFor[reason] ?? reason}`);

/** @type {Record<string, string>} */
const reasons = {
  queue_full: 'the queue was full', refused: 'the target refused them', expired: 'they expired', too_large: 'too large for the target',
  slow_connection: 'QoS 0, the target was too slow', not_connected: 'QoS 0, while the target was away', not_stored: 'the store did not take them',
};

/**
 * The messages that targets will never get, by reason.
 * @param {Record<string, number>} dropped
 * @returns {Fact[]}
 */
export const drops = (dropped) => Object.entries(dropped).filter(([, n]) => n > 0)
  .map(([reason, n]) => ['Dropped', h('span', { class: 'bad' }, `${count(n)}: ${reasons[reason] ?? reason}`)]);

/**
 * Names the members that an answer lacks.
 * @param {import('./types.js').Omission[]} [partial]
 */
export const lacking = (partial = []) => partial.map((o) => h('p', { class: 'bad' }, `This lacks member ${o.member}: ${visible(o.reason)}.`));
