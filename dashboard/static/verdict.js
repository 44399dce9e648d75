// The health verdict. It shows the broker's alarms and adds no judgment of its own, so that it agrees with
// the commands, the notifications and the metrics.

import { h } from './dom.js';
import { alarmText, moment, visible } from './format.js';
import { to, toClient } from './route.js';

/** @typedef {import('./types.js').Alarm} Alarm */

/**
 * @param {string[]} reasons why the broker is not ready
 * @param {Alarm[]} alarms most severe first
 */
export function verdict(reasons, alarms) {
  if (reasons.length + alarms.length === 0) return h('p', { class: 'good' }, 'Healthy. The broker is ready, and no alarms are active.');
  return h('ul', { class: 'alarms' },
    reasons.filter((reason) => !alarms.some((a) => a.text === reason)).map((reason) => h('li', { class: 'bad' }, `Not ready: ${visible(reason)}`)),
    alarms.map((a) => h('li', { class: a.critical ? 'bad' : 'warn', 'data-alarm': a.name },
      h('span', {}, reasons.includes(a.text) ? `Not ready: ${alarmText(a)}. ` : sentence(a.client ? visible(a.text) : alarmText(a), a.subject), link(a)),
      h('small', {}, a.help ? sentence(visible(a.help), 'linnet') : '', `Active since ${moment(a.since)}.`))));
}

/**
 * @param {string} text
 * @param {string} [name] keeps its case if it is the first word
 */
const sentence = (text, name) => `${name && text.startsWith(name) ? text : text.charAt(0).toUpperCase() + text.slice(1)}${text.endsWith('.') ? '' : '.'} `;

/**
 * A link to the page with the details of an alarm.
 * @param {Alarm} alarm
 */
function link({ name, subject = '', client }) {
  if (client) return h('a', { class: 'id', href: toClient(subject) }, visible(subject));
  if (name === 'messages_lost') return h('a', { href: to(['history', 'drops'], { search: subject }) }, 'Show affected clients');
  if (name.startsWith('rule_') || subject.startsWith('rule:')) return h('a', { href: to(['rules']) }, 'Show rules');
  if ((name.startsWith('bridge') || name === 'dead_letters') && !subject.includes(':')) return h('a', { href: to(['bridges']) }, 'Show bridges');
  return null;
}
