// Lists of names and values.

import { h, put } from './dom.js';
import { count, localTimes, visible } from './format.js';
import { toClient } from './route.js';

/** @typedef {[string, import('./dom.js').Child] | false | undefined} Fact */

/** @param {Fact[]} list */
function entries(list) {
  return list.flatMap((fact) => (fact ? [h('div', {}, h('dt', {}, fact[0]), h('dd', {}, fact[1]))] : []));
}

/**
 * A list of names and values; update replaces its entries.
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
 * Whether a session belongs to a bridge or a rule, and is therefore managed by the configuration.
 * @param {string} id
 */
export const isOwn = (id) => id.startsWith('linnet:bridge:');

/**
 * A client ID that links to the client's page. The session of a bridge or a rule is labeled as such.
 * @param {string} id
 * @param {boolean} [connected] is shown as a dot
 */
export function clientLink(id, connected) {
  const [, kind = 'bridge', name] = /^linnet:bridge:(?:(\w+):)?(.*)/.exec(id) ?? [];
  const state = connected ? 'connected' : 'offline';
  return h('span', { class: 'client' },
    connected !== undefined && h('span', { class: connected ? 'dot on' : 'dot', title: state }, h('span', { class: 'hidden' }, state)),
    name && h('small', { class: 'badge' }, kind), h('a', { class: 'id', href: id !== '' && toClient(id) }, visible(name || id)));
}

/**
 * A client's problem, or else why it is offline.
 * @param {API.Client} c
 */
export function statusText({ problem, connected, disconnect_reason: reason }) {
  if (problem) return visible(localTimes(problem.text) + (problem.topic ? ` (${problem.topic})` : ''));
  return connected ? '' : `offline${reason ? `: ${visible(localTimes(reason))}` : ''}`;
}

/**
 * A short label that links to the client's page, which has the details. Red means that it is out of service.
 * @param {API.Client} c
 */
export function clientStatus(c) {
  const label = c.status ?? (c.problem ? 'Problem' : c.connected ? '' : 'Offline');
  const color = !c.problem ? 'quiet' : ['lost', 'refused'].includes(c.problem.kind) ? 'bad' : 'warn';
  return label && h('a', { class: color, href: toClient(c.client_id), title: statusText(c) }, label);
}

/** @param {string} title @returns {import('./table.js').Column<API.Client>} */
export const statusColumn = (title) => ({ title, kind: 'word', text: (c) => `${c.status} ${statusText(c)}`, draw: clientStatus });

/**
 * A usage meter.
 * @param {string} name
 * @param {number} value
 * @param {number} most 0: unlimited
 * @param {(n: number) => string} format
 */
export function gauge(name, value, most, format) {
  if (!most) return h('span', {}, format(value));
  return h('span', { class: 'gauge' }, h('meter', { min: 0, max: most, high: most * 0.5, low: most * 0.2, optimum: 0, value, 'aria-label': name }),
    ` ${format(value)} of ${format(most)}`);
}

/** @type {Record<string, string>} */
const lostFor = {
  queue_full: 'queue full', slow_connection: 'connection too slow (QoS 0)', expired: 'expired',
  too_large: 'too large for the client or broker', refused: 'rejected by the client or target', not_authorized: 'publish denied by the ACL', hook: 'rejected by a hook',
  not_retained: 'out of memory for retained messages', not_stored: 'could not be stored', loop: 'came back in a loop', tenant_quota: 'tenant quota reached',
  throttled: 'disconnected while over its rate limit', purged: 'purged by an operator',
  session_ended: 'session ended', no_member: 'no subscriber in the shared subscription',
};

/** @param {string} reason */
export const dropReason = (reason) => lostFor[reason] ?? reason;

/**
 * A session's dropped messages, without those that the ACL withheld.
 * @param {API.Client} c
 */
export const lostCount = (c) => c.dropped - (c.withheld ?? 0);

/**
 * Messages dropped on the way to a client or rejected from it, by reason.
 * @param {API.Client} c
 */
export const whyLost = ({ lost = {}, withheld = 0 }) => Object.entries({ ...lost, not_authorized: (lost['not_authorized'] ?? 0) - withheld })
  .filter(([, n]) => n > 0).sort(([, a], [, b]) => b - a).map(([reason, n]) => `${count(n)}: ${dropReason(reason)}`);

/** @type {Record<string, string>} */
const reasons = {
  queue_full: 'queue full', refused: 'rejected by the target', expired: 'expired', too_large: 'too large for the target',
  slow_connection: 'target too slow (QoS 0)', not_connected: 'target unreachable', not_stored: 'could not be stored',
};

/**
 * Messages dropped on the way to a target, by reason.
 * @param {Record<string, number>} dropped
 * @returns {Fact[]}
 */
export const drops = (dropped) => Object.entries(dropped).filter(([, n]) => n > 0)
  .map(([reason, n]) => ['Dropped', h('span', { class: 'bad' }, `${count(n)}: ${reasons[reason] ?? reason}`)]);
