// Confirmation dialogs and brief notifications.

import { APIError, connection } from './api.js';
import { h } from './dom.js';
import { capitalize, formError } from './format.js';

/**
 * Shows a dialog, and resolves to whether it was confirmed. Confirming requires valid fields.
 * @param {string} title
 * @param {import('./dom.js').Child} text
 * @param {string} action the button label
 * @param {'danger' | 'main'} [kind] of the button
 * @returns {Promise<boolean>}
 */
export function ask(title, text, action, kind = 'danger') {
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', { 'aria-labelledby': 'question' },
    h('form', { method: 'dialog' },
      h('h2', { id: 'question' }, title), h('div', {}, text),
      h('div', { class: 'actions' }, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), h('button', { value: 'yes', class: kind }, action))));
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(dialog.returnValue === 'yes');
    });
  });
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

/**
 * Runs an action, and shows its result or error.
 * @param {() => Promise<string | void>} f returns the success message
 */
export async function attempt(f) {
  try {
    const text = await f();
    if (text) notice(text);
    return true;
  } catch (err) {
    notice(err instanceof Error ? err.message : String(err), 'bad');
    return false;
  }
}

/**
 * Shows a form until it is canceled or saved. After an error, it shows the message and keeps the input.
 * @param {string} title
 * @param {HTMLElement[]} fields
 * @param {() => Promise<string>} save returns the success message
 */
export async function askAndSave(title, fields, save) {
  const error = h('p', { class: 'bad', role: 'alert', hidden: true });
  const form = h('div', { class: 'stack' }, error, fields);
  while (await ask(title, form, 'Save', 'main')) {
    error.hidden = true;
    await attempt(() => save().catch((err) => {
      error.textContent = formError(err);
      error.hidden = false;
    }));
    if (error.hidden) return;
  }
}

/**
 * Sends a change. If the broker refuses it because it would disconnect clients or lock them out, this says so, and repeats it once confirmed.
 * @template T
 * @param {(options: {query?: {disconnect: boolean}, headers?: Record<string, string>}) => Promise<T>} request
 */
export async function confirmDisconnect(request) {
  try {
    return await request({ headers: { 'Linnet-Confirm': 'lockouts' } });
  } catch (err) {
    if (!(err instanceof APIError) || err.status !== 428) throw err;
    let [title, action] = err.detail.includes('would delete') ? ['Delete entries?', 'Delete'] : ['Lock clients out?', 'Change anyway'];
    if (err.detail.includes('would disconnect')) [title, action] = ['Disconnect clients?', 'Disconnect and continue'];
    if (err.detail.includes('would turn authentication off')) [title, action] = ['Turn authentication off?', 'Turn off'];
    if (!await ask(title, `${capitalize(err.detail)}.`, action)) throw new Error('Nothing was changed.', { cause: err });
    return request({ query: { disconnect: true } });
  }
}

/** @param {string} text about a change that was made */
export const warn = (text) => notice(`Warning: ${text}`, 'bad');

connection.addEventListener('warning', (e) => warn(/** @type {CustomEvent<string>} */ (e).detail));
