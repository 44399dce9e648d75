// The Alarms page: active, muted and past alarms.

import { every, get, send } from '../api.js';
import { ask, askAndSave, attempt, notice } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { alarmText, counted, moment, visible } from '../format.js';
import { alarms as pastAlarms, pastList } from '../past.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { describe } from '../verdict.js';

const shownPerKind = 50;

const durations = [['1h', '1 hour'], ['8h', '8 hours'], ['1d', '1 day'], ['7d', '1 week'], ['30d', '30 days']];

/** @param {API.Alarm} a */
const mutePath = (a) => /** @type {const} */ (`alarms/${encodeURIComponent(a.name)}/mute`);

/** @param {API.Alarm} a */
async function mute(a) {
  const duration = h('select', {}, durations.map(([value, text]) => h('option', { value }, text)));
  const all = h('input', { type: 'checkbox' });
  const form = h('div', { class: 'stack' }, h('p', {}, 'A muted alarm stays on this page, but does not affect the health status or send notifications.'), h('label', {}, 'Duration', duration),
    a.subject && h('label', { class: 'check' }, all, `All ${a.name} alarms, not only for ${visible(a.subject)}`));
  await askAndSave('Mute this alarm?', form, async () => {
    await send('PUT', mutePath(a), { query: { subject: all.checked ? '' : a.subject }, body: { duration: duration.value } });
  }, 'Mute');
}

/** @param {API.Alarm} a */
const unmute = (a) => send('DELETE', mutePath(a), { query: { subject: a.subject } });

/** @param {API.Alarm} a a rule's alarm, whose subject is RULE or RULE: TOPIC */
async function dismiss(a) {
  const [rule = '', ...parts] = (a.subject ?? '').split(': ');
  const topic = parts.join(': ');
  const effect = h('p', {}, 'Use this if no message will resolve the alarm, as for a retired sensor. The rule can raise it again.');
  if (await ask(topic ? 'Dismiss this alarm?' : `Dismiss all alarms of rule ${rule}?`, effect, 'Dismiss')) await send('DELETE', `rules/${encodeURIComponent(rule)}/alarms`, { query: { topic } });
}

/** @param {API.Alarm} a */
const severity = (a) => (a.muted_until ? `Muted until ${moment(a.muted_until)}` : a.critical ? 'Critical' : 'Warning');

async function sendTest() {
  const { channels } = await send('POST', 'alarms/test');
  notice(channels.map((c) => `Test ${c.name}: ${c.error ?? 'sent'}.`).join(' '), channels.some((c) => c.error) ? 'bad' : undefined);
}

/** @param {import('../main.js').View} view */
export function alarms({ root, query, signal, may }) {
  const button = (/** @type {API.Alarm} */ a, text = a.muted_until ? 'Unmute' : 'Mute') => h('button', {
    type: 'button', 'aria-label': `${text} ${a.name} ${a.subject ?? ''}`.trim(), onclick: () => attempt(() => (a.muted_until ? unmute(a) : mute(a))).then(refresh),
  }, text);
  const dismissButton = (/** @type {API.Alarm} */ a) => h('button', { type: 'button', 'aria-label': `Dismiss ${a.subject}`, onclick: () => attempt(() => dismiss(a)).then(refresh) }, 'Dismiss');
  const table = new Table(/** @type {import('../table.js').Options<API.Alarm>} */ ({
    label: 'Active alarms', key: (a) => `${a.name} ${a.subject}`,
    columns: [
      {
        title: 'Alarm', kind: 'fill', text: (a) => severity(a) + alarmText(a),
        draw: (a) => h('p', { class: 'alarm' }, h('b', { class: `badge ${a.muted_until ? 'quiet' : a.critical ? 'bad' : 'warn'}` }, severity(a)), ' ', describe(a)),
      },
      { title: 'Name', kind: 'word wide', text: (a) => a.name },
      ...may('admin') ? [{ title: 'Actions', kind: 'number', text: severity, draw: (/** @type {API.Alarm} */ a) => h('span', {}, a.name === 'rule_alarm' && [dismissButton(a), ' '], button(a)) }] : [],
    ],
  }));
  const field = h('input', { type: 'search', 'aria-label': 'Search active alarms', placeholder: 'Search alarms', autocapitalize: 'none', spellcheck: 'false', oninput: () => refresh() });
  const remainder = h('p', { class: 'quiet' });
  const searchBar = h('div', { class: 'bar', hidden: true }, remainder, field);
  /** @type {() => void} */
  const refresh = every(2000, signal, async () => {
    const { alarms: found, omitted = 0 } = await get('alarms', { search: field.value, per_kind: shownPerKind }, signal);
    table.update(found, field.value ? 'No active alarm matches.' : 'No alarms are active.');
    say(remainder, omitted > 0 ? `Not shown: ${counted(omitted, 'similar alarm')}. Search for a name, topic or text.` : '');
    if (omitted > 0) searchBar.hidden = false;
  });
  const past = pastList(pastAlarms, { signal, rows: 20, search: query.get('search') ?? '' });
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Alarms'), may('admin') && [
    h('button', { type: 'button', onclick: () => attempt(sendTest) }, 'Send test notification'),
    h('a', { class: 'button', href: to(['settings', 'alarms']) }, 'Thresholds and notifications'), h('a', { class: 'button main', href: to(['rule'], { recipe: 'lost' }) }, 'Create alarm rule')]),
  searchBar, table.element, h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Past alarms'), past.field), past.parts));
}
