// Dialogs and brief notifications.

import { h, say } from './dom.js';
import { formError } from './format.js';
import { connection } from './request.js';

/**
 * Shows a form until it is canceled or saved, and resolves to whether it was saved. After an error, it shows the message
 * and keeps the input.
 * @param {string} title
 * @param {import('./dom.js').Child} fields
 * @param {() => Promise<string | void>} save returns the success message
 * @param {string} [action] the button label
 * @param {'danger' | 'main'} [kind] of the button
 * @returns {Promise<boolean>}
 */
export function askAndSave(title, fields, save, action = 'Save', kind = 'main') {
  const problem = h('p', { class: 'bad', role: 'alert', hidden: true });
  const content = h('div', { class: 'stack', oninput: () => dialog.classList.add('edited') }, fields);
  let saved = Promise.resolve(false);
  async function submit() {
    const focused = document.activeElement;
    [problem.hidden, content.inert] = [true, true];
    saved = attempt(save, (err) => {
      if (!dialog.open) return complain(err);
      say(problem, formError(err));
      problem.hidden = false;
      return problem.scrollIntoView({ block: 'nearest' });
    });
    if (await saved) return dialog.close();
    content.inert = false;
    return focused instanceof HTMLElement && focused.focus();
  }
  /** The Escape key is easy to press by accident. @param {Event} event */
  async function escape(event) {
    if (event.target !== dialog || !event.cancelable || !dialog.classList.contains('edited')) return;
    event.preventDefault();
    if (await ask('Discard what you have entered?', null, 'Discard')) dialog.close();
  }
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', { 'aria-label': title, oncancel: escape },
    h('form', { onsubmit: submit }, h('h2', {}, title), content, problem,
      h('div', { class: 'actions' }, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), h('button', { class: kind }, action))));
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(saved);
    });
  });
}

/**
 * Shows a question, and resolves to whether it was confirmed.
 * @param {string} title
 * @param {import('./dom.js').Child} text
 * @param {string} action the button label
 * @param {'danger' | 'main'} [kind] of the button
 */
export const ask = (title, text, action, kind = 'danger') => askAndSave(title, text, async () => {}, action, kind);

/** Ends an action whose question the user has declined. */
export class Declined extends Error {
  constructor() {
    super('Nothing was changed.');
  }
}

const notices = h('div', { class: 'notices', role: 'status' });

/**
 * Shows a notification for a few seconds.
 * @param {string} text
 * @param {'bad'} [kind]
 */
export function notice(text, kind) {
  if (!notices.isConnected) document.body.append(notices);
  const element = h('div', { class: `notice ${kind ?? ''}` }, text);
  notices.append(element);
  setTimeout(() => element.remove(), kind ? 10_000 : 5_000);
}

/** Shows an error as a notification. @param {unknown} err */
export const complain = (err) => notice(err instanceof Error ? err.message : String(err), err instanceof Declined ? undefined : 'bad');

/**
 * Runs an action, shows its result or error, and resolves to whether it succeeded.
 * @param {() => Promise<string | void>} f returns the success message
 * @param {(err: unknown) => void} [showError]
 */
export async function attempt(f, showError = complain) {
  try {
    const text = await f();
    if (text) notice(text);
    return true;
  } catch (err) {
    showError(err);
    return false;
  }
}

/** @param {string} text about a change that was made */
export const warn = (text) => notice(`Warning: ${text}`, 'bad');

connection.addEventListener('warning', (e) => warn(/** @type {CustomEvent<string>} */ (e).detail));
