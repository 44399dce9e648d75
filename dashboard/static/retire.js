// The dialog that retires a device.

import { clientPath, get, send } from './api.js';
import { askAndSave } from './dialog.js';
import { h } from './dom.js';
import { capitalize, visible } from './format.js';
import { to } from './route.js';

/**
 * Offers what belongs to a device, and removes it.
 * @param {string} id
 */
export async function retire(id) {
  const path = /** @type {const} */ (`${clientPath(id)}/retirement`);
  const plan = await get(path);
  const user = h('select', { onchange: update }, plan.user_actions.map((action) => h('option', { value: action }, capitalize(action))));
  const certificates = (plan.certificates ?? []).map((serial) => h('input', { type: 'checkbox', value: serial }));
  const retained = h('input', { placeholder: 'None', autocapitalize: 'none', spellcheck: 'false' });
  const ban = h('input', { type: 'checkbox' });
  const mayReturn = h('p', { class: 'warn' }, 'Without a ban, the device can reconnect while its credentials are valid.');
  function update() {
    mayReturn.hidden = user.value !== 'keep';
    for (const box of certificates) box.checked = box.disabled = user.value !== 'keep';
  }
  update();
  const form = h('div', { class: 'stack' },
    plan.username && h('label', {}, `User ${visible(plan.username)}`, user),
    (plan.warnings ?? []).map((text) => h('p', { class: 'warn' }, `${capitalize(visible(text))}.`)),
    certificates.map((box) => h('label', { class: 'check' }, box, `Revoke certificate ${box.value}`, box.value === plan.certificate_in_use && ' (in use)')),
    mayReturn, h('label', { class: 'check' }, ban, 'Ban its client ID'),
    h('label', {}, 'Retained messages to delete', retained, h('small', {}, 'A topic filter, such as pumps/7/#.')));
  await askAndSave(`Retire ${visible(id)}`, form, async () => {
    const revoke = certificates.filter((box) => box.checked).map((box) => box.value);
    await send('POST', path, {
      body: { username: plan.username ?? '', user: plan.user_actions[user.selectedIndex] ?? 'keep', revoke, lock_out_others: plan.shared, retained: retained.value || undefined, ban: ban.checked },
    });
    location.hash = to(['clients']);
    return 'Device retired.';
  }, 'Retire device', 'danger');
}
