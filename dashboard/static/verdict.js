// The health verdict. It shows the broker's alarms and adds no judgment of its own, so that it agrees with
// the commands, the notifications and the metrics.

import { advice } from './advice.js';
import { h } from './dom.js';
import { alarmText, capitalize, counted, moment, visible } from './format.js';
import { to, toClient } from './route.js';

/**
 * @param {string[]} reasons why the broker is not ready
 * @param {API.Alarm[]} all most severe first
 * @param {number} omitted how many more the broker has
 */
export function verdict(reasons, all, omitted = 0) {
  const alarms = all.filter((a) => !a.muted_until);
  const more = (/** @type {number} */ n, /** @type {string} */ noun) => h('a', { href: to(['alarms']) }, counted(n, noun));
  if (reasons.length + alarms.length === 0) return h('p', { class: 'good' }, all.length > 0 ? ['Healthy, apart from ', more(all.length + omitted, 'muted alarm'), '.'] : 'Healthy. The broker is ready, and no alarms are active.');
  const shown = alarms.filter((a, i) => alarms.slice(0, i).filter((other) => other.name === a.name).length < shownPerName);
  return h('ul', { class: 'alarms' },
    reasons.filter((reason) => !shown.some((a) => a.text === reason)).map((reason) => h('li', { class: 'bad' }, `Not ready: ${visible(reason)}`)),
    shown.map((a) => h('li', { class: a.critical ? 'bad' : 'warn', 'data-alarm': a.name }, describe(a, reasons.includes(a.text)))),
    alarms.length + omitted > shown.length && h('li', { class: 'warn' }, more(alarms.length + omitted - shown.length, 'more alarm')));
}

export const shownPerName = 3;

/** An alarm's text, a link to the details, and the remedy. @param {API.Alarm} a */
export const describe = (a, notReady = false) => [
  h('span', {}, notReady ? `Not ready: ${alarmText(a)}. ` : sentence(a.client ? visible(a.text) : alarmText(a), a.subject), link(a)),
  h('small', {}, a.help ? advice(a, visible(a.help)) : '', `Active since ${moment(a.since)}.`),
];

/**
 * @param {string} text
 * @param {string} [name] keeps its case if it is the first word
 */
const sentence = (text, name) => `${name && text.startsWith(name) ? text : capitalize(text)}${text.endsWith('.') ? '' : '.'} `;

/**
 * A link to the page with the details of an alarm.
 * @param {API.Alarm} alarm
 */
function link({ name, subject = '', client }) {
  if (client) return h('a', { class: 'id', href: toClient(subject) }, visible(subject));
  if (name === 'messages_lost' && subject !== 'no_subscriber') return h('a', { href: to(['dropped'], { search: subject.split(':')[0] }) }, 'Show affected clients');
  if (name === 'logins_refused' || name === 'handshakes_failing') return h('a', { href: to(['history', 'refused']) }, 'Show refused clients');
  if (name === 'certificate') return h('a', { href: to(['settings', 'listeners']) }, 'Show listeners');
  if (name === 'device_certificates' || name === 'devices_locked_out') return h('a', { href: to(['users', 'certificates']) }, 'Show devices');
  if (name === 'connections_fell') return h('a', { href: to(['history']) }, 'Show disconnects');
  if (name === 'orphaned_queue') return null; // its bridge, rule or group has no page
  if (name.startsWith('rule_') || subject.startsWith('rule:')) return h('a', { href: to(['rules'], { rule: subject.replace(/^rule:/, '').split(':')[0] }) }, 'Show rule');
  if ((name.startsWith('bridge') || name === 'dead_letters' || name === 'empty_placeholder') && !subject.includes(':')) return h('a', { href: to(['bridges']) }, 'Show bridges');
  return null;
}
