// The dialog for the rate limit of one client.

import { get, send } from './api.js';
import { askAndSave } from './dialog.js';
import { h } from './dom.js';
import { visible } from './format.js';

const key = 'limits.client_message_rates';

/**
 * Resolves to a client's rate, or "", the entries of the other clients, and the whole setting.
 * @param {string} id
 */
async function rates(id) {
  const value = (await get('config/settings')).settings.find((s) => s.key === key)?.value ?? '';
  /** @type {string[]} */
  const entries = value.startsWith('[') ? JSON.parse(value) : value.split(', ').filter((e) => e.includes('='));
  const isOwn = (/** @type {string} */ e) => e.slice(0, e.lastIndexOf('=')) === id;
  return { value, own: entries.filter(isOwn).pop()?.slice(id.length + 1) ?? '', others: entries.filter((e) => !isOwn(e)) };
}

/** @param {string} id */
export async function askRate(id) {
  const rate = h('input', { type: 'number', min: 1, placeholder: 'Same as other clients' });
  rate.value = (await rates(id)).own;
  await askAndSave(`Limit the rate of ${visible(id)}`, [
    h('label', {}, 'Messages per second', rate),
    h('p', {}, 'By default, the broker slows down a faster client. One that stays too fast falls behind, and loses its backlog when it reconnects. Leave the field empty to remove the limit. The Settings page lists all limits.'),
  ], async () => {
    const { value, others } = await rates(id);
    await send('PATCH', 'config/settings', { body: { expected: { [key]: value }, settings: { [key]: JSON.stringify(rate.value ? [...others, `${id}=${rate.value}`] : others) } } });
    return rate.value ? 'Rate limit saved.' : 'Rate limit removed.';
  });
}
