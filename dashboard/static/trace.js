// A live trace of the packets and decisions for a client or a topic.

import { listen } from './api.js';
import { h, put } from './dom.js';
import { bytes, count, fileName, timeOfDay, visible } from './format.js';
import { oneLine } from './payload.js';

/**
 * The OpenAPI document has no schemas for the events of streams. This is apitypes.TraceStep.
 * @typedef {object} Step
 * @property {string} step
 * @property {string} at
 * @property {string} client_id
 * @property {string} [packet]
 * @property {string} [topic]
 * @property {number} [qos]
 * @property {boolean} [retain]
 * @property {boolean} [dup]
 * @property {number} [packet_id]
 * @property {number} [bytes]
 * @property {number} [matched]
 * @property {string} [reason]
 * @property {string[]} [filters]
 * @property {string} [payload_base64]
 */

const shown = 300;
const seconds = 300;
const largestFile = 32 << 20; // in characters

/** @type {Record<string, string>} */
const words = {
  received: 'from client', sent: 'to client', authorized: 'allowed', denied: 'denied', routed: 'routed', queued: 'queued',
  acknowledged: 'acknowledged', expired: 'expired', dropped: 'dropped', connected: 'connected', disconnected: 'disconnected',
};

const bad = new Set(['denied', 'expired', 'dropped']);

/**
 * A trace with a start and stop button.
 * @param {API.Query<'GET', 'trace'>} about what to trace
 * @param {AbortSignal} signal
 * @param {boolean} admin whether the user may see payloads
 */
export function tracer(about, signal, admin) {
  const list = h('ol', { class: 'trace', 'aria-label': 'Trace', tabindex: '0' });
  const state = h('p', { class: 'quiet', role: 'status' }, 'Shows every packet and decision in real time, for up to five minutes.');
  const payload = h('input', { type: 'checkbox' });
  const button = h('button', { type: 'button', onclick: () => (running ? stop('Stopped.') : start()) }, 'Start trace');
  /** @type {AbortController | undefined} */
  let running;
  /** @type {Step[]} */
  let waiting = [];
  let total = 0;
  /** @type {string[]} */
  let lines = []; // of the file
  let characters = 0;
  const save = h('button', { type: 'button', hidden: true, onclick: () => download(about, lines) }, 'Download');

  /** @param {string} why */
  function stop(why) {
    running?.abort();
    running = undefined;
    button.textContent = 'Start trace';
    state.textContent = why;
  }

  function start() {
    running = new AbortController();
    button.textContent = 'Stop trace';
    state.textContent = 'Starting…';
    put(list);
    [waiting, total, lines, characters, save.hidden] = [[], 0, [], 0, true];
    listen('trace', { ...about, seconds, payload: payload.checked }, {
      ready: () => { state.textContent = 'Waiting for the first packet…'; },
      step: (/** @type {Step} */ step) => {
        if (waiting.length === 0) requestAnimationFrame(draw);
        if (waiting.length === shown) waiting.shift(); // nothing is drawn while the page is hidden
        waiting.push(step);
        total++;
        const text = `${JSON.stringify(step)}\n`;
        lines.push(text);
        characters += text.length;
        if (characters > largestFile) stop(`Stopped: the trace reached ${bytes(largestFile)}. Use “linnet trace” for longer traces.`);
      },
      cut: ({ reason }) => stop(`Stopped: ${reason}.`),
    }, AbortSignal.any([running.signal, signal]));
  }

  function draw() {
    save.hidden = total === 0;
    list.prepend(...waiting.reverse().map((step) => line(step, about['topic'] !== undefined)));
    while (list.children.length > shown) list.lastChild?.remove();
    waiting = [];
    if (running) state.textContent = total > shown ? `Showing the last ${shown} of ${count(total)} steps, newest first. The download includes all steps.` : 'Newest first.';
  }

  return h('section', { class: 'card' },
    h('div', { class: 'bar' }, h('h2', {}, 'Live trace'), admin && h('label', { class: 'check' }, payload, 'Payloads'), save, button), state, list);
}

/**
 * Downloads the steps as JSON Lines, in the format of “linnet trace --json”.
 * @param {API.Query<'GET', 'trace'>} about
 * @param {string[]} lines
 */
function download(about, lines) {
  const href = URL.createObjectURL(new Blob(lines, { type: 'application/x-ndjson' }));
  h('a', { href, download: `${fileName('trace', Object.values(about).join('-'))}.jsonl` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 10_000);
}

/**
 * @param {Step} s
 * @param {boolean} named whether the steps are from several clients
 */
function line(s, named) {
  const details = [
    named && visible(s.client_id), s.qos !== undefined && `QoS ${s.qos}`, s.retain && 'retained', s.dup && 'duplicate', s.packet_id && `#${s.packet_id}`,
    s.bytes !== undefined && s.packet === 'PUBLISH' && bytes(s.bytes), s.matched !== undefined && `${s.matched} matched`,
    s.reason && visible(s.reason),
  ];
  return h('li', { class: bad.has(s.step) ? 'bad' : '' },
    h('time', { datetime: s.at }, timeOfDay(s.at)), h('b', {}, words[s.step] ?? s.step), h('span', {}, s.packet ?? ''),
    h('span', { class: 'id' }, [s.topic ?? '', ...s.filters ?? []].filter(Boolean).map(visible).join(' ')),
    h('span', { class: 'quiet' }, details.filter(Boolean).join(' · ')),
    s.payload_base64 && oneLine({ topic: s.topic ?? '', ...decoded(s.payload_base64) }));
}

/**
 * The payload as text, if it is text.
 * @param {string} base64
 */
function decoded(base64) {
  try {
    const data = Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
    return { payload: new TextDecoder('utf-8', { fatal: true }).decode(data) };
  } catch {
    return { payload_base64: base64 };
  }
}
