// The results of a rule for individual messages.

import { h, put } from './dom.js';
import { cut, timeOfDay, visible } from './format.js';
import { brief } from './payload.js';
import { to } from './route.js';

/** @type {Record<API.RuleOutcome['result'], [kind: string, text: string]>} */
const results = {
  passes: ['good', 'passed'], stays: ['quiet', 'no output'], fails: ['bad', 'failed'], other_topic: ['quiet', 'other topic'],
};

/** Whether a silence rule would send its output only if no other message follows. @param {API.RuleOutcome} o */
export const resetsTimer = (o) => Boolean(o.resets_timer);

/** @param {API.RuleOutcome} o */
export function verdict(o) {
  const [kind, text] = resetsTimer(o) ? ['quiet', 'timer reset'] : results[o.result] ?? ['quiet', o.result];
  return h('b', { class: kind }, text);
}

/** @param {string} topic */
export const topicLink = (topic) => h('a', { class: 'id', href: to(['topics'], { topic }) }, visible(topic));

/** @param {API.RuleMessage} m */
export const messageLine = (m) => h('span', { class: 'one-line' }, h('span', { class: 'id' }, visible(m.topic)), ' ', h('code', {}, visible(brief(m))));

/**
 * A rule's output for a message, and the value of each step.
 * @param {API.RuleOutcome} o
 */
export function reason({ makes, why, result, steps }) {
  return [
    makes.length > 0 && h('ul', { class: 'plain-list' }, makes.map((made) => h('li', {},
      '→ ', made.alarm && 'alarm: ', made.bridge ? `${made.bridge}: ` : null, made.bridge ? h('span', { class: 'id' }, visible(made.topic)) : !made.alarm && made.topic !== '' && topicLink(made.topic), ' ',
      h('code', {}, visible(cut(made.payload, 1000))), made.retain && h('small', {}, ' retained')))),
    !!why && h('p', { class: result === 'fails' ? 'bad' : 'quiet' }, visible(why)),
    !!steps?.length && h('ol', { class: 'steps', 'aria-label': 'Steps' }, steps.map((s, i) => h('li', { class: s.depth === 0 ? 'whole' : '' },
      h('span', { class: 'quiet' }, s.key === steps[i - 1]?.key ? '' : s.key), h('code', {}, visible(s.expression.replace(/\s+/g, ' '))),
      s.error ? h('span', { class: 'bad' }, visible(s.error)) : h('code', {}, visible(s.value))))),
  ];
}

/**
 * A list of messages, newest first. Each expands to show its result.
 * @param {(m: API.RuleMessage) => void} [load] puts a message into a form
 */
export function outcomeList(load) {
  const element = h('ol', { class: 'examples', 'aria-label': 'Recent messages' });
  /** @type {Map<string, {text: string, item: HTMLElement}>} by message */
  let shown = new Map();
  /** @param {API.RuleOutcome} o @param {boolean} open */
  const draw = (o, open) => h('li', {}, h('details', { open },
    h('summary', {}, h('time', {}, timeOfDay(o.message.at ?? 0)), verdict(o), messageLine(o.message)),
    h('div', { class: 'reason' }, reason(o), load && h('button', { type: 'button', onclick: () => load(o.message) }, 'Test this message'))));
  return {
    element,
    /** Whether a message is expanded, in which case the list should not update. */
    held: () => element.querySelector('details[open]') !== null,
    /** @param {API.RuleOutcome[]} list oldest first */
    update(list) {
      const before = shown;
      shown = new Map();
      for (const o of list.toReversed()) {
        let key = `${o.message.at} ${o.message.topic}`;
        while (shown.has(key)) key += ' ';
        const [text, old] = [JSON.stringify(o), before.get(key)];
        shown.set(key, old?.text === text ? old : { text, item: draw(o, Boolean(old?.item.querySelector('details[open]'))) });
      }
      const items = [...shown.values()].map((s) => s.item);
      for (const old of [...element.children]) if (!items.some((item) => item === old)) old.remove();
      items.forEach((item, i) => element.children[i] === item || element.insertBefore(item, element.children[i] ?? null)); // preserves focus
    },
  };
}

/**
 * A form for a message.
 * @param {string} action the button label
 * @param {(m: API.RuleMessage) => Promise<import('./dom.js').Child>} ask resolves to the result shown below the form
 */
export function messageForm(action, ask) {
  const input = (/** @type {import('./dom.js').Attributes} */ attributes = {}) => h('input', { autocapitalize: 'none', spellcheck: 'false', ...attributes });
  /** @type {Partial<API.RuleMessage>} properties of a loaded message that have no field */
  let rest = {};
  const fields = {
    topic: input({ required: true, placeholder: 'sensors/attic/temp' }),
    payload: h('textarea', { rows: 4, spellcheck: 'false', placeholder: '{"temp": 31}', oninput: () => { rest = {}; } }),
    client: input(),
    username: input(),
    qos: h('select', {}, [0, 1, 2].map((n) => h('option', { value: n }, String(n)))),
    retain: input({ type: 'checkbox' }),
  };
  const answer = h('div', { role: 'status' });
  async function submit() {
    try {
      put(answer, await ask({
        ...rest, topic: fields.topic.value, payload: fields.payload.value, client_id: fields.client.value, username: fields.username.value,
        qos: Number(fields.qos.value), retain: fields.retain.checked,
      }));
    } catch (err) {
      put(answer, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
    }
  }
  const form = h('form', { class: 'stack', onsubmit: submit },
    h('label', {}, 'Topic', fields.topic), h('label', {}, 'Message', fields.payload),
    h('details', {}, h('summary', {}, 'Publisher and options'), h('div', { class: 'form' },
      h('label', {}, 'Client ID', fields.client), h('label', {}, 'Username', fields.username),
      h('label', { class: 'check' }, 'QoS', fields.qos), h('label', { class: 'check' }, fields.retain, 'Retained'))),
    h('div', {}, h('button', {}, action)));
  return {
    element: h('div', {}, form, answer),
    /** @param {API.RuleMessage} m */
    load(m) {
      rest = m;
      fields.topic.value = m.topic;
      fields.payload.value = m.payload ?? '';
      fields.client.value = m.client_id ?? '';
      fields.username.value = m.username ?? '';
      fields.qos.value = String(m.qos ?? 0);
      fields.retain.checked = m.retain ?? false;
      form.requestSubmit();
      answer.scrollIntoView({ block: 'nearest' });
    },
  };
}
