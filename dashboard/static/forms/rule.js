// Previews a draft rule against live messages.

import { send } from '../api.js';
import { h, put, say } from '../dom.js';
import { count, counted, now, visible } from '../format.js';
import { messageForm, outcomeList, resetsTimer } from '../outcome.js';

const mostMessages = 30; // up to 16 KiB each, and requests are limited to 1 MiB
const listenSeconds = 2;

/** @param {number} milliseconds */
const pause = (milliseconds) => new Promise((resolve) => { setTimeout(resolve, milliseconds); });

/**
 * Evaluates the draft continuously. The page stores the messages, so that an edited draft is tested against
 * the same messages and a stateful rule sees them in order.
 * @param {() => string} text
 * @param {AbortSignal} signal
 */
export function tryDraft(text, signal) {
  const mistakes = h('ul', { class: 'plain-list bad', role: 'status', 'aria-label': 'Errors' });
  const state = h('p', { class: 'quiet' }, 'Loading…');
  const list = outcomeList();
  /** @type {API.RuleMessage[]} oldest first */
  let messages = [];
  let asked = 0;
  let listening = new AbortController();
  let timer = 0;

  /** @param {object} how @param {AbortSignal} [until] @returns {Promise<API.RuleTrialResult>} */
  const trial = (how, until = signal) => send('POST', 'rules/trial', { body: { yaml: text() || ' ', ...how }, signal: until });

  /** Shows the draft's results for the collected messages. */
  async function show() {
    const mine = ++asked;
    const found = await trial({ messages });
    if (mine !== asked) return;
    put(mistakes, found.mistakes.map((m) => h('li', {}, m.key !== '' && h('b', {}, `${m.key}: `), visible(m.message))));
    const about = found.outcomes.filter((o) => o.result !== 'other_topic');
    list.update(about);
    if (found.mistakes.length > 0) {
      say(state, 'Fix the errors to see a preview.');
      return;
    }
    messages = messages.length > 0 ? messages.filter((m) => about.some((o) => o.message.topic === m.topic)) : own(about);
    const many = (/** @type {string} */ result) => count(about.filter((o) => o.result === result).length);
    say(state, about.length === 0 ? 'Waiting for a matching message…'
      : `Last ${counted(messages.length, 'message')}: ${many('passes')} ${about.some(resetsTimer) ? 'reset a silence timer' : 'passed'}, ${many('stays')} without output, ${many('fails')} failed. Expand a message to see its steps and pause the list.`);
  }

  /** Collects the messages that arrive in the next few seconds. */
  async function listen() {
    listening = new AbortController();
    const [found] = await Promise.all([
      trial({ listen_seconds: listenSeconds }, AbortSignal.any([signal, listening.signal])),
      pause(1000 * listenSeconds), // an invalid rule returns immediately
    ]);
    if (list.held()) return;
    const last = Date.parse(messages.at(-1)?.at ?? '') || 0;
    const retainedAgain = (/** @type {API.RuleMessage} */ m) => m.retain && messages.findLast((old) => old.topic === m.topic)?.payload === m.payload;
    const fresh = own(found.outcomes).filter((m) => Date.parse(m.at ?? '') > last && !retainedAgain(m));
    if (fresh.length > 0) await add(fresh);
  }

  /** @param {API.RuleMessage[]} more */
  function add(more) {
    messages = [...messages, ...more].slice(-mostMessages);
    return show();
  }

  const fail = (/** @type {unknown} */ err) => say(state, err instanceof Error ? err.message : String(err));
  (async () => {
    await show().catch(fail);
    while (!signal.aborted) await (document.hidden ? pause(1000) : listen().catch(() => pause(listening.signal.aborted ? 0 : 2000)));
  })();

  const typed = messageForm('Add to preview', async (m) => {
    await add([{ ...m, at: new Date(now()).toISOString() }]);
    return mistakes.hasChildNodes() || messages.some((kept) => kept.topic === m.topic) ? null : h('p', { class: 'warn' }, 'This topic does not match any of the rule’s filters.');
  });
  return {
    mistakes,
    element: h('section', { class: 'card beside', 'aria-label': 'Preview' },
      h('h2', {}, 'Live preview'), state,
      h('details', { class: 'typed' }, h('summary', {}, 'Enter a test message'), typed.element), list.element),
    /** Call when the draft has changed. */
    changed() {
      clearTimeout(timer);
      timer = setTimeout(() => {
        listening.abort();
        show().catch(fail);
      }, 400);
    },
  };
}

/**
 * The input messages of the outcomes, skipping outcomes that were produced later.
 * @param {API.RuleOutcome[]} outcomes
 */
const own = (outcomes) => outcomes.filter((o) => !o.later).map((o) => o.message);
