// Asks before a change that deletes or strands data, resumes something, or changes who can connect. The broker decides
// which changes those are, and describes their effects.

import { ask, Declined } from './dialog.js';
import { h } from './dom.js';
import { localTimes, visible } from './format.js';
import { APIError } from './request.js';

/** @type {Record<string, [title: string, action: string]>} by the kind of the most severe effect */
const questions = {
  open: ['Let more clients connect?', 'Allow'],
  delete: ['Delete permanently?', 'Delete'],
  strand: ['Leave messages undelivered?', 'Continue'],
  lockout: ['Refuse access from now on?', 'Continue'],
  disconnect: ['Disconnect clients?', 'Disconnect'],
  resume: ['Start sending?', 'Continue'],
};

/** Whether a request of confirmEffects is the first, of which nothing is confirmed yet. @param {Record<string, string>} headers */
export const isQuestion = (headers) => headers['Linnet-Confirm'] === 'effects';

/**
 * Sends a change, and repeats it once its effects are confirmed. The broker asks again if they have grown in the meantime.
 * @template T
 * @param {(headers: Record<string, string>) => Promise<T>} request
 */
export async function confirmEffects(request) {
  for (let confirmation = 'effects'; ;) {
    try {
      return await request({ 'Linnet-Confirm': confirmation });
    } catch (err) {
      if (!(err instanceof APIError) || !err.unconfirmed) throw err;
      const { effects } = err.unconfirmed;
      const [title, action] = questions[effects[0]?.kind ?? ''] ?? ['Make this change?', 'Continue'];
      const lines = effects.map(({ code, text }) => h('p', { 'data-effect': code }, visible(localTimes(text))));
      if (!await ask(title, [confirmation !== 'effects' && h('p', { class: 'warn' }, 'The effects have changed since you were asked.'), ...lines], action)) throw new Declined();
      ({ confirmation } = err.unconfirmed);
    }
  }
}
