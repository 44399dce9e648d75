// The devices that their certificates lock out, now or soon, and their readmission.

import { APIError, every, get, send } from '../api.js';
import { askAndSave } from '../dialog.js';
import { h } from '../dom.js';
import { ago, counted, date, formError, now, visible } from '../format.js';
import { pager, Table } from '../table.js';
import { tenancy } from '../tenants/tenancy.js';
import { expiry, lastUse } from './certificates.js';
import { create, createFirst, hasDatabase, read } from './database.js';
import { verbatim } from './fields.js';
import { linkTo } from './links.js';

/** @type {Record<string, string>} */
const reasons = { unknown: 'No record, as after a restore', revoked: 'Revoked', user_deleted: 'User deleted', expired: 'Expired', not_yet_valid: 'Not valid yet' };

/** @param {API.RefusedCertificate} c */
const canReadmit = (c) => c.reason !== 'not_yet_valid' && Date.parse(c.expires) > now();

/** @param {string} name */
const isMissing = (name) => read('user', name).then(() => false, (err) => err instanceof APIError && err.status === 404);

/** Asks, and readmits certificates. Those that fail stay in the dialog. @param {API.RefusedCertificate[]} selected */
async function readmit(selected) {
  const missing = new Set();
  for (const { username } of selected) if (await isMissing(username)) missing.add(username);
  let enabled = await hasDatabase();
  const [role, topic] = [h('input', verbatim), h('input', { ...verbatim, placeholder: 'devices/%u/#' })];

  /** @param {API.RefusedCertificate} c */
  async function readmitOne({ username, serial }) {
    if (missing.has(username)) {
      const { tenant = '' } = await send('POST', 'certificates/readmit', { body: { username, serial, dry_run: true } });
      const user = {
        username, tenant, login_method: 'certificate',
        roles: role.value ? [{ name: role.value }] : [], rules: topic.value ? [{ allow: true, action: 'all', topic: topic.value }] : [],
      };
      await (enabled ? create('user', user) : createFirst(user));
      enabled = true;
      missing.delete(username);
    }
    await send('POST', 'certificates/readmit', { body: { username, serial } });
  }

  const revoked = selected.filter((c) => c.reason !== 'unknown').length;
  const pending = new Set(selected);
  const fields = h('div', { class: 'stack' },
    h('p', {}, 'Check that none of these devices is lost or stolen. A restore also forgets revocations.'),
    revoked > 0 && h('p', { class: 'warn' }, `This undoes ${counted(revoked, 'revocation')}.`),
    missing.size > 0 && [
      h('p', {}, `${counted(missing.size, 'user')} will be added again, with only the permissions that you enter here.`),
      !tenancy.own && h('label', {}, 'Role', role), h('label', {}, 'Topic filter', topic, h('small', {}, 'For publishing and subscribing. %u is the username.'))],
    !enabled && h('p', { class: 'warn' }, 'This enables the user database. Anonymous clients lose their access.'));
  await askAndSave(`Readmit ${counted(selected.length, 'certificate')}?`, fields, async () => {
    let failure = '';
    for (const c of pending) await readmitOne(c).then(() => pending.delete(c), (err) => { failure ||= `${visible(c.username)}: ${formError(err)}`; });
    if (failure) throw new Error(`${pending.size} of ${selected.length} not readmitted. ${failure}`);
    return `${counted(selected.length, 'certificate')} readmitted.`;
  });
}

/** @param {AbortSignal} signal */
function refusedCard(signal) {
  /** @type {API.RefusedCertificate[]} */
  let shown = [];
  const boxes = () => [...table.element.querySelectorAll('input')];
  const selected = () => shown.filter((c) => boxes().some((box) => box.checked && box.value === c.serial));
  // Of several certificates with one name, one may be on a stolen device.
  const hasNamesake = (/** @type {API.RefusedCertificate} */ c) => shown.some((other) => other !== c && other.reason === 'unknown' && other.username === c.username);
  const unknown = () => shown.filter((c) => c.reason === 'unknown' && !hasNamesake(c));
  const reason = (/** @type {API.RefusedCertificate} */ c) => (reasons[c.reason] ?? c.reason) +
    (hasNamesake(c) ? `. Issued ${date(c.issued)}. Another certificate has this name, so select the right one.` : '');
  const button = (/** @type {string} */ label, /** @type {typeof selected} */ which) => h('button', { type: 'button', disabled: true, onclick: () => readmit(which()).then(refresh) }, label);
  const [some, all] = [button('Readmit selected', selected), button('Readmit those without a record', unknown)];
  function update() {
    some.disabled = selected().length === 0;
    all.disabled = unknown().length === 0;
  }
  /** @type {Table<API.RefusedCertificate>} */
  const table = new Table({
    label: 'Refused devices', key: (c) => c.serial,
    columns: [
      { title: 'Select', kind: 'word', text: (c) => c.reason, draw: (c) => canReadmit(c) && h('input', { type: 'checkbox', value: c.serial, 'aria-label': `Select ${c.username}`, onchange: update }) },
      { title: 'Name', text: (c) => visible(c.username) }, { title: 'Reason', text: reason }, { title: 'Serial', kind: 'wide', text: (c) => c.serial },
      { title: 'Last tried', kind: 'word', text: (c) => ago(c.last_refused) }, { title: 'Address', kind: 'wide', text: (c) => c.remote },
    ],
  });
  const pages = pager(() => refresh());
  /** @type {() => void} */
  const refresh = every(5000, signal, async () => {
    const page = await get('certificates/refused', { cursor: pages.cursor }, signal);
    shown = page.certificates;
    table.update(shown, 'No device is refused because of its certificate.');
    pages.update(page.next, '');
    update();
  });
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Refused devices'), some, all), table.element, pages.element);
}

/** @param {AbortSignal} signal */
function expiringCard(signal) {
  /** @type {Table<API.DeviceCertificate>} */
  const table = new Table({
    label: 'Expiring certificates', key: (c) => c.serial,
    columns: [
      { title: 'Name', text: (c) => c.username, draw: (c) => linkTo('user', c.username) }, { title: 'Serial', kind: 'wide', text: (c) => c.serial },
      { title: 'Expires', text: expiry }, { title: 'Last used', text: lastUse },
    ],
  });
  const pages = pager(() => refresh());
  /** @type {() => void} */
  const refresh = every(60_000, signal, async () => {
    const page = await get('certificates', { expiring: true, cursor: pages.cursor }, signal);
    table.update(page.certificates, 'No certificate expires soon.');
    pages.update(page.next, '');
  });
  return h('section', { class: 'card' }, h('h2', {}, 'Expiring certificates'), table.element, pages.element);
}

/** @param {AbortSignal} signal */
export const lockouts = (signal) => [refusedCard(signal), expiringCard(signal)];
