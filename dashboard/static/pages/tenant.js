// The page of one tenant: its usage and quotas. For a login that is confined to the tenant, it is the overview.

import { APIError, every, get, send } from '../api.js';
import { askAndSave, attempt } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { bytes, counted, date, visible } from '../format.js';
import { to } from '../route.js';
import { quotaFields, usageTable } from '../tenants/quotas.js';
import { tenancy } from '../tenants/tenancy.js';

/** @typedef {import('../tenants/quotas.js').Tenant} Tenant */

const warnings = {
  active: '',
  suspended: 'This tenant is suspended. Its clients and logins are refused, and its data is preserved.',
  deleting: 'This tenant is being deleted. If that was interrupted, delete it again.',
};

/** @param {string} name */
const pathOf = (name) => /** @type {const} */ (`tenants/${encodeURIComponent(name)}`);

/** @param {import('../main.js').View} view */
export function tenant({ root, rest, signal, may }) {
  const name = tenancy.own || (rest[0] ?? '');
  const manages = may('admin') && !tenancy.own;
  const action = (/** @type {string} */ text, /** @type {(name: string) => Promise<string | void>} */ f, kind = '') => h('button', {
    type: 'button', class: kind, onclick: () => attempt(() => f(name)).then(() => refresh()),
  }, text);
  const [suspendButton, resumeButton] = [action('Suspend', suspend), action('Resume', resume)];
  const warning = h('p', { class: 'warn', hidden: true });
  const totals = h('p', { class: 'quiet hint' });
  const usage = usageTable(!tenancy.own);
  const content = h('div', { hidden: true },
    !tenancy.own && h('div', { class: 'bar' }, h('a', { class: 'button', href: to(['clients'], { tenant: name }) }, 'View clients'),
      may('read') && h('a', { class: 'button', href: to(['topics'], { search: `${name}/#` }) }, 'View topics'),
      manages && [h('a', { class: 'button', href: to(['users'], { tenant: name }) }, 'View users'), suspendButton, resumeButton, action('Delete tenant', remove, 'danger')]),
    h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Usage and quotas'), manages && action('Edit quotas', editQuotas)), usage.element), totals);
  put(root, !tenancy.own && h('p', {}, h('a', { href: to(['tenants']) }, 'Tenants')), h('h1', {}, visible(name)), h('div', { class: 'state', role: 'status' }, warning), content);

  const addRates = rateMeter();
  const refresh = every(2000, signal, async () => {
    /** @type {Tenant | undefined} */
    const found = await get(pathOf(name), {}, signal).catch((err) => {
      if (!(err instanceof APIError) || ![404, 501].includes(err.status)) throw err;
      return undefined;
    });
    say(warning, found ? warnings[found.state] : 'This tenant does not exist.');
    warning.hidden = found?.state === 'active';
    content.hidden = !found;
    if (!found) return;
    suspendButton.hidden = found.state !== 'active';
    resumeButton.hidden = found.state !== 'suspended';
    addRates(found.usage);
    usage.update(found);
    say(totals, `Created ${date(found.created_at)}. Published since the broker started: ${counted(found.usage['messages'] ?? 0, 'message')}, ${bytes(found.usage['bytes'] ?? 0)}.`);
  });
}

/** Returns a function that adds the rates since its previous call to a tenant's usage. */
function rateMeter() {
  /** @type {{at: number, usage: Record<string, number>} | undefined} */
  let previous;
  return (/** @type {Record<string, number>} */ usage) => {
    const at = performance.now() / 1000;
    for (const counter of ['messages', 'bytes']) {
      if (previous) usage[`${counter}_per_second`] = Math.max(0, (usage[counter] ?? 0) - (previous.usage[counter] ?? 0)) / (at - previous.at);
    }
    previous = { at, usage };
  };
}

/** @param {string} name */
async function editQuotas(name) {
  const [found, all] = await Promise.all([get(pathOf(name)), get('tenants', { limit: 1 })]);
  const fields = quotaFields(found.quota, all.default_quota ?? {});
  await askAndSave(`Quotas for ${name}`, fields.element, async () => {
    await send('PATCH', pathOf(name), { body: { quota: fields.changes() } });
    return 'Saved.';
  });
}

/** @param {string} name */
async function suspend(name) {
  await send('PATCH', pathOf(name), { body: { suspended: true } });
}

/** @param {string} name */
async function resume(name) {
  await send('PATCH', pathOf(name), { body: { suspended: false } });
  return 'Resumed.';
}

/** @param {string} name */
async function remove(name) {
  await send('DELETE', pathOf(name));
  location.hash = to(['tenants']);
  return `Deleted tenant ${name}.`;
}
