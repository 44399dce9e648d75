// The lists of users, groups and roles, with search and paging.

import { send } from '../api.js';
import { attempt, notice } from '../dialog.js';
import { h, say } from '../dom.js';
import { count, counted, cut, date, now, visible } from '../format.js';
import { remember, to } from '../route.js';
import { selection } from '../selection.js';
import { pager, Table } from '../table.js';
import { add } from './add.js';
import { nameOf, read, replace, toEntry } from './database.js';
import { verbatim } from './fields.js';
import { choose, linkTo } from './links.js';
import { searcher, typingDelay } from './search.js';
import { tenancy, withTenants } from '../tenants/tenancy.js';

/** @typedef {import('./database.js').Entry} Entry */
/** @typedef {import('./database.js').Kind} Kind */
/** @typedef {import('../table.js').Column<Entry>} Column */

const empty = {
  user: 'No users. Add one, or import a file.',
  group: 'No groups. A group gives its roles to its members.',
  role: 'No roles. A role is a list of ACL rules that users and groups can share.',
};

/** Why a user cannot connect, or "". @param {Entry} user */
export function refusal({ disabled, expires }) {
  if (disabled) return 'disabled';
  return expires && Date.parse(expires) <= now() ? 'expired' : '';
}

/**
 * @param {Kind} kind
 * @param {import('../main.js').View} view
 */
export function list(kind, { query, signal }) {
  const [role, group] = [query.get('role') ?? '', query.get('group') ?? ''];
  const text = h('input', { type: 'search', 'aria-label': `Search ${kind}s`, placeholder: 'Name', value: query.get('prefix') ?? query.get('search'), ...verbatim });
  const mode = h('select', { 'aria-label': 'Search mode' }, h('option', { value: 'search' }, 'Contains'), h('option', { value: 'prefix', selected: query.has('prefix') }, 'Starts with'));
  const tenant = h('input', { placeholder: 'All', value: query.get('tenant'), ...verbatim });
  const filter = () => ({ [mode.value]: text.value, role, group, tenant: tenant.value });
  const bulk = kind === 'user' && !tenancy.own ? roleAssigner(load) : undefined;
  const table = new Table({ label: `List of ${kind}s`, key: nameOf, columns: [...bulk ? [bulk.column] : [], ...columns(kind, load)] });
  const pages = pager(() => load());
  const { search, status } = searcher(kind, signal, ({ items, next }) => {
    table.update(items, text.value || tenant.value || role || group || pages.cursor ? `No matching ${kind}s.` : tenancy.own ? 'No users.' : empty[kind]);
    pages.update(next, '');
    bulk?.update();
  });
  function load(delay = 0) {
    search({ ...filter(), cursor: pages.cursor }, delay);
  }
  function restart(delay = 0) {
    bulk?.clear(); // or a change would also apply to users that are no longer listed
    pages.reset();
    pages.update('', '');
    remember(filter());
    load(delay);
  }
  async function addOne() {
    const name = await add(kind);
    if (!name || signal.aborted) return;
    notice(`Added ${kind} ${visible(name)}.`);
    location.hash = toEntry(kind, name);
  }
  load();
  return [
    h('form', { class: 'bar', onsubmit: () => restart(), oninput: () => restart(typingDelay) },
      text, mode, kind === 'user' && withTenants(h('label', { class: 'check' }, 'Tenant', tenant)), h('button', { type: 'button', class: 'main', onclick: addOne }, `Add ${kind}`), status),
    (role || group) && h('p', {}, group ? ['Members of ', linkTo('group', group)] : ['Directly assigned the role ', linkTo('role', role)], '. ', h('a', { href: to(['users', `${kind}s`]) }, 'Show all')),
    table.element, pages.element, bulk?.element,
  ];
}

/** The selection of users, and the bar that gives them a role or takes it away. @param {() => void} changed */
function roleAssigner(changed) {
  const state = h('b', { role: 'status' });
  const boxes = selection(nameOf, () => {
    element.hidden = boxes.chosen.size === 0;
    say(state, `${count(boxes.chosen.size)} selected`);
  });
  const assign = (/** @type {boolean} */ remove) => attempt(async () => {
    const role = await choose('role');
    if (!role) return '';
    const done = await send('POST', 'user-database/role-assignments', { body: { role, usernames: [...boxes.chosen], remove } });
    boxes.clear();
    changed();
    return `Role ${visible(role)} ${remove ? 'removed from' : 'added to'} ${counted(done.changed, 'user')}.`;
  });
  /** @type {HTMLElement} */
  const element = h('div', { class: 'bar chosen', role: 'group', 'aria-label': 'Selected users', hidden: true }, state,
    h('button', { type: 'button', onclick: () => assign(false) }, 'Add role'), h('button', { type: 'button', onclick: () => assign(true) }, 'Remove role'),
    h('button', { type: 'button', class: 'plain', onclick: boxes.clear }, 'Clear selection'));
  return { ...boxes, element };
}

/**
 * @param {Kind} kind
 * @param {() => void} changed
 * @returns {Column[]}
 */
function columns(kind, changed) {
  const names = (/** @type {Entry['roles']} */ links) => cut((links ?? []).map((l) => visible(l.name)).join(', '), 40);
  /** @type {Record<'name' | 'description' | 'roles' | 'rules', Column>} */
  const { name, description, roles, rules } = {
    name: {
      title: 'Name', text: (e) => e.display_name ?? '',
      draw: (e) => [linkTo(kind, nameOf(e)), e.display_name && h('small', { class: 'detail-line' }, cut(visible(e.display_name), 80))],
    },
    description: { title: 'Description', kind: 'word wide', text: (e) => (e.description ? visible(e.description) : '') },
    roles: { title: 'Roles', kind: 'wide', text: (e) => names(e.roles) },
    rules: { title: 'ACL rules', kind: 'number wide', text: (e) => count(e.rules?.length ?? 0) },
  };
  if (kind !== 'user') return [name, description, kind === 'group' ? roles : rules];
  const status = (/** @type {Entry} */ u) => [refusal(u) || 'enabled', !tenancy.own && u.tenant && `tenant ${u.tenant}`, u.operator && 'operator', u.read_only && 'read-only', !u.has_password && 'no password'].filter(Boolean).join(', ');
  const verb = (/** @type {Entry} */ u) => (u.disabled ? 'Enable' : 'Disable');
  return [
    name, { title: 'Status', text: status, draw: (u) => h('span', { class: refusal(u) && 'warn' }, status(u)) },
    roles, { title: 'Groups', kind: 'wide', text: (u) => names(u.groups) }, rules,
    { title: 'Expires', kind: 'word wide', text: (u) => date(u.expires) || 'never' },
    {
      title: 'Actions', kind: 'number', text: verb,
      draw: (u) => h('button', { type: 'button', class: 'plain', 'aria-label': `${verb(u)} ${nameOf(u)}`, onclick: () => setDisabled(nameOf(u), !u.disabled).then(() => changed()) }, verb(u)),
    },
  ];
}

/** @param {string} name @param {boolean} disabled */
function setDisabled(name, disabled) {
  return attempt(async () => {
    const { value, etag } = await read('user', name); // the row may be out of date
    await replace('user', { value: { ...value, disabled }, etag });
    return `${visible(name)} is ${disabled ? 'disabled' : 'enabled'}.`;
  });
}
