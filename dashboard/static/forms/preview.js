// Shows the row or request that a draft bridge would send for a live message, and sends it on request.

import { every, send } from '../api.js';
import { ask } from '../dialog.js';
import { h, put } from '../dom.js';
import { facts } from '../facts.js';
import { cut, formError, visible } from '../format.js';
import { messageForm, messageLine } from '../outcome.js';
import { errorText } from '../users/fields.js';

/** @param {API.BridgeOutput} output */
const warningsOf = ({ placeholders }) => placeholders.filter((p) => p.missing).map((p) => `${p.name} has no value in the previewed message, so it would be NULL or empty. Compare its name with the payload.`);

/** @param {API.BridgePreview} found */
function outputOf({ message, output, filters }) {
  if (!message || !output) {
    return [h('p', { class: 'quiet' }, filters.length > 0 ? `Waiting for a message on ${filters.map(visible).join(', ')}…` : 'This bridge forwards no topics of its own. Enter a message to preview it.')];
  }
  return [
    h('small', {}, 'Message'), h('pre', {}, visible(message.topic), '\n', cut(message.payload ?? '', 1000)),
    output.error && h('p', { class: 'bad' }, `This message would not be sent: ${visible(output.error)}.`),
    ...warningsOf(output).map((text) => h('p', { class: 'warn' }, text)),
    ...output.parts.flatMap((part) => (part.value ? [h('small', {}, part.name), h('pre', {}, part.value)] : [])),
    facts(output.placeholders.map((p) => [p.name, p.missing ? h('span', { class: 'warn' }, 'no value') : h('code', {}, visible(cut(p.value, 200)))])).element,
  ];
}

/**
 * @param {{current: () => Promise<string>, mark: (err?: unknown) => void}} editor
 * @param {string | undefined} replaces the name of the bridge that is being edited
 * @param {boolean} maySend
 * @param {AbortSignal} signal
 */
export function bridgePreview(editor, replaces, maySend, signal) {
  const shown = h('div', { class: 'output' }, 'Loading…');
  const result = h('div', { role: 'status' });
  /** @type {API.RuleMessage | undefined} stays the same while the settings are edited */
  let message;
  let typed = false;
  let filters = '';
  let settled = false; // until something changes, another request would have the same result
  let listen = 0;
  let request = new AbortController();
  const sendButton = h('button', { type: 'button', disabled: true, hidden: !maySend, onclick: sendTest }, 'Send test message');

  /** @type {() => void} */
  const refresh = every(500, signal, async () => {
    if (settled) return;
    const own = request = new AbortController();
    const began = Date.now();
    try {
      const found = await send('POST', 'config/bridges/preview', { body: { text: await editor.current(), replaces, message, listen_seconds: listen }, signal: AbortSignal.any([signal, own.signal]) });
      const outdated = message && !typed && filters !== found.filters.join();
      [filters, message] = [found.filters.join(), outdated ? undefined : found.message];
      if (outdated) return;
      [settled, listen] = [Boolean(message) || !filters, 2];
      sendButton.disabled = !found.output || Boolean(found.output.error);
      editor.mark();
      put(shown, outputOf(found));
      if (!settled && Date.now() - began > 1000) refresh(); // a pause in listening could miss a rare message
    } catch (err) {
      if (own.signal.aborted) return;
      settled = true;
      put(shown, errorText(new Error(formError(err))));
      editor.mark(err);
    }
  }, 500);

  function changed() {
    request.abort();
    [settled, listen, sendButton.disabled] = [false, 0, true];
    put(result);
  }

  /** @param {API.RuleMessage} [next] default: a live message */
  function use(next) {
    changed();
    [message, typed, listen] = [next, Boolean(next), 2];
    refresh();
  }

  async function sendTest() {
    const [sent, own] = [message, request];
    if (!sent || !await ask('Send this message to the target?', [h('p', {}, messageLine(sent)), h('p', {}, 'The target treats it like any other message. The bridge is not saved.')], 'Send', 'main')) return;
    sendButton.disabled = true;
    put(result, h('p', {}, 'Sending…'));
    const outcome = await editor.current().then((text) => send('POST', 'config/bridges/send', { body: { text, replaces, message: sent } }))
      .then((done) => h('p', { class: done.ok ? 'good' : 'bad' }, visible(done.detail)), errorText);
    put(result, own.signal.aborted && h('small', {}, 'Before your last change:'), outcome);
    if (!own.signal.aborted) sendButton.disabled = false;
  }

  const form = messageForm('Preview this message', async (m) => {
    use(m);
    return null;
  });
  return {
    changed,
    /** What to confirm before saving. */
    async warnings() {
      const { output } = await send('POST', 'config/bridges/preview', { body: { text: await editor.current(), replaces, message } });
      return output ? warningsOf(output) : [];
    },
    element: h('section', { class: 'card', 'aria-label': 'Preview' },
      h('div', { class: 'bar' }, h('h2', {}, 'Preview'), h('button', { type: 'button', onclick: () => use() }, 'Latest message'), sendButton),
      result, shown, h('details', {}, h('summary', {}, 'Enter a test message'), form.element)),
  };
}
