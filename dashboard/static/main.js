// The frame around the pages: login, navigation and connection status.

import { connection, get, request } from './api.js';
import { h, put, say } from './dom.js';
import { ask, attempt } from './dialog.js';
import { dropDrafts, otherDrafts, unsaved } from './draft.js';
import { here, to } from './route.js';
import { askLogin } from './login.js';
import { overview } from './pages/overview.js';
import { clients } from './pages/clients.js';
import { client } from './pages/client.js';
import { topics } from './pages/topics.js';
import { sites } from './pages/sites.js';
import { subscriptions } from './pages/subscriptions.js';
import { retained } from './pages/retained.js';
import { delayed } from './pages/delayed.js';
import { tryOut } from './pages/try.js';
import { why } from './pages/why.js';
import { access } from './pages/access.js';
import { users } from './pages/users.js';
import { hasDatabase } from './users/database.js';
import { bridges } from './pages/bridges.js';
import { consumers } from './pages/consumers.js';
import { bridge, consumerGroup, messageHistory } from './pages/entry.js';
import { histories } from './pages/histories.js';
import { rule } from './pages/rule.js';
import { rules } from './pages/rules.js';
import { auditLog, connectionLog, dropped } from './pages/history.js';
import { accounts } from './pages/accounts.js';
import { alarms } from './pages/alarms.js';
import { backups } from './pages/backups.js';
import { bans } from './pages/bans.js';
import { connect } from './pages/connect.js';
import { tenant } from './pages/tenant.js';
import { tenants } from './pages/tenants.js';
import { server } from './pages/server.js';
import { settings } from './pages/settings.js';
import { managesTenants, setOwnTenant } from './tenants/tenancy.js';

/**
 * The arguments of a page: its root element, route, permission check, and a
 * signal that aborts when the page closes.
 * @typedef {object} View
 * @property {HTMLElement} root
 * @property {string[]} rest
 * @property {URLSearchParams} query
 * @property {AbortSignal} signal
 * @property {(scope: Scope) => boolean} may
 * @property {() => void} updateMenu adds the pages that now have something to show
 */

/** @typedef {'inspect' | 'read' | 'publish' | 'admin'} Scope */

/**
 * A page. It appears in the navigation, under its group, unless it is a subpage (below) or has nothing to show (useful).
 * Pages with a tab share a row of tabs with the page that they are below.
 * needs lists the scopes that grant access; default: read or inspect. help is the target of the
 * Help link; default: the manual's dashboard page.
 * @typedef {{title: string, group?: string, open: (view: View) => void, needs?: Scope[], below?: string, tab?: string, useful?: () => Promise<boolean>, help?: string}} Page
 */

const isAdmin = async () => who.scopes.includes('admin');

/** @type {Record<string, Page>} */
const pages = {
  overview: { title: 'Overview', open: (view) => (who.tenant ? tenant : overview)(view) },
  alarms: { title: 'Alarms', open: alarms, help: 'alarms.html' },
  clients: { title: 'Clients', group: 'Connections', open: clients, help: 'monitoring.html#clients-and-sessions' },
  client: { title: 'Client', open: client, below: 'clients', help: 'monitoring.html#clients-and-sessions' },
  connect: { title: 'Connect a device', open: connect, needs: ['admin'], below: 'clients', help: 'first-message.html' },
  subscriptions: { title: 'Subscriptions', group: 'Connections', open: subscriptions, help: 'monitoring.html#subscriptions-and-topics' },
  topics: { title: 'Topics', group: 'Messages', open: topics, needs: ['read'] },
  retained: { title: 'Retained', group: 'Messages', open: retained, needs: ['read'], help: 'monitoring.html#retained-messages' },
  histories: { title: 'Message history', group: 'Messages', open: histories, help: 'history.html', useful: async () => who.scopes.includes('admin') || (await get('histories')).histories.length > 0 },
  'edit-history': { title: 'History', open: messageHistory, needs: ['admin'], below: 'histories', help: 'history.html' },
  consumers: { title: 'Consumer groups', group: 'Messages', open: consumers, help: 'consumers.html', useful: async () => who.scopes.includes('admin') || (await get('consumers')).consumers.length > 0 },
  'edit-consumer': { title: 'Consumer group', open: consumerGroup, needs: ['admin'], below: 'consumers', help: 'consumers.html' },
  delayed: { title: 'Delayed', group: 'Messages', open: delayed, needs: ['read'], help: 'delayed.html', useful: async () => (await get('delayed', { limit: 1 })).total > 0 },
  rules: { title: 'Rules', group: 'Integration', open: rules, needs: ['admin'], help: 'rules.html', useful: isAdmin },
  rule: { title: 'Rule', open: rule, needs: ['admin'], below: 'rules', help: 'rules.html' },
  bridges: { title: 'Bridges', group: 'Integration', open: bridges, help: 'bridges.html', useful: async () => who.scopes.includes('admin') || (await get('bridges')).bridges.length > 0 || (await get('refused')).bridges.length > 0 || (await get('sources')).sources.length > 0 },
  bridge: { title: 'Bridge', open: bridge, needs: ['admin'], below: 'bridges', help: 'dashboard.html#create-and-edit-bridges-and-histories' },
  sites: { title: 'Sites', group: 'Integration', open: sites, help: 'remote-sites.html', useful: async () => (await get('sites', { limit: 1 })).total > 0 },
  try: { title: 'Test client', group: 'Tools', open: tryOut, needs: ['read', 'publish'] },
  why: { title: 'Diagnose', group: 'Tools', tab: 'Delivery', open: why, help: 'troubleshooting.html#find-out-why-a-message-did-not-arrive' },
  history: { title: 'Connection log', below: 'why', tab: 'Connection log', open: connectionLog, help: 'troubleshooting.html#connection-and-change-logs' },
  dropped: { title: 'Dropped', below: 'why', tab: 'Dropped', open: dropped },
  access: { title: 'ACL test', below: 'why', tab: 'ACL test', open: access, needs: ['admin'], help: 'users.html#grant-permissions' },
  users: { title: 'MQTT users', group: 'Connections', open: users, needs: ['admin'], help: 'dashboard.html#manage-users', useful: async () => await isAdmin() && (!who.tenant || hasDatabase()) },
  bans: { title: 'Bans', group: 'Connections', open: bans, help: 'limits.html#ban-clients' },
  accounts: { title: 'Accounts and keys', group: 'Administration', open: accounts, needs: ['admin'], help: 'accounts.html#dashboard-accounts', useful: isAdmin },
  tenants: { title: 'Tenants', group: 'Administration', open: tenants, help: 'tenants.html', useful: managesTenants },
  tenant: { title: 'Tenant', open: tenant, below: 'tenants', help: 'tenants.html' },
  settings: { title: 'Settings', group: 'Administration', open: settings, needs: ['admin'], help: 'configuration.html#change-settings-at-run-time', useful: async () => who.scopes.includes('admin') && hasSettings() },
  audit: { title: 'Audit log', group: 'Administration', open: auditLog, needs: ['admin'], help: 'troubleshooting.html#connection-and-change-logs', useful: isAdmin },
  backups: { title: 'Backups', group: 'Administration', open: backups, needs: ['admin'], help: 'backup.html', useful: isAdmin },
  server: { title: 'Server', group: 'Administration', open: server },
};

/** Whether the API can change settings. An embedded broker cannot. */
const hasSettings = () => get('config/changes').then(() => true, () => false);

/** The only pages for a login that is confined to a tenant. */
const confinedPages = ['overview', 'clients', 'client', 'subscriptions', 'topics', 'retained', 'delayed', 'sites', 'try', 'users'];

/** @param {string} name */
const offered = (name) => !who.tenant || confinedPages.includes(name);

/** @type {import('./login.js').Who} */
let who = { name: '', scopes: [] };
let current = new AbortController();
current.abort(); // no page is open while nobody is logged in

const links = Object.entries(pages).filter(([, page]) => !page.below).map(([name, page]) => h('a', { href: to([name]), 'data-page': name }, page.title));
const groups = [...new Set(Object.values(pages).map((page) => page.group))].map((group) => h('div', { class: 'group', role: group && 'group', 'aria-label': group },
  group && h('small', { 'aria-hidden': 'true' }, group), links.filter((link) => pages[link.dataset['page'] ?? '']?.group === group)));
const person = h('span', { class: 'person' });
const help = h('a', { class: 'help', target: 'linnet-manual' }, 'Help'); // a separate tab, so that a running trace continues
const trouble = h('div', { class: 'trouble', role: 'alert', hidden: true });
const main = h('main', { id: 'main', tabindex: '-1' });
const tabs = h('nav', { class: 'tabs', 'aria-label': 'Related pages', hidden: true });
/** @type {HTMLElement} opens the navigation on a phone */
const menu = h('button', { type: 'button', class: 'menu', 'aria-expanded': 'false', onclick: () => showMenu(menu.getAttribute('aria-expanded') === 'false') }, 'Menu');
const showMenu = (/** @type {boolean} */ shown) => menu.setAttribute('aria-expanded', String(shown));

const themes = ['light dark', 'light', 'dark'];
const themeNames = ['Theme: system', 'Theme: light', 'Theme: dark'];
const themeButton = h('button', {
  type: 'button', class: 'plain', onclick: () => setTheme((Number(localStorage.getItem('theme') ?? 0) + 1) % themes.length),
});

/** @param {number} n */
function setTheme(n) {
  localStorage.setItem('theme', String(n));
  document.documentElement.style.colorScheme = themes[n] ?? 'light dark';
  themeButton.textContent = themeNames[n] ?? '';
}

function frame() {
  setTheme(Number(localStorage.getItem('theme') ?? 0));
  const logOut = () => attempt(async () => {
    if (unsaved().length > 0 && !await ask('Log out?', `Your unsaved changes to ${unsaved().join(', ')} will be lost.`, 'Discard and log out')) return;
    await request('DELETE', 'login').catch((err) => {
      if (err.status !== 503) throw err; // 503: the logout was not stored, but the cookie is deleted
    });
    dropDrafts();
    location.reload();
  });
  put(document.body,
    h('a', { class: 'skip', href: '#main', onclick: skip }, 'Skip to content'),
    h('header', {},
      h('a', { class: 'brand', href: to(['overview']) }, 'Linnet', who.tenant && h('small', { class: 'detail-line' }, who.tenant)),
      menu,
      h('nav', { 'aria-label': 'Pages', onclick: () => showMenu(false) }, groups),
      h('div', { class: 'account' }, help, themeButton, person, !who.proxy && h('button', { type: 'button', class: 'plain', onclick: logOut }, 'Log out'))),
    h('div', { class: 'content' }, trouble, otherDrafts, tabs, main));
}

/** @param {Event} event */
function skip(event) {
  event.preventDefault();
  main.focus();
}

/** @type {ScrollIntoViewOptions} */
const centered = { block: 'nearest', inline: 'center' };

/** @param {string} scope */
const may = (scope) => who.scopes.includes(scope);

/** Shows the hidden navigation links whose pages have something to show. */
function updateMenu() {
  for (const link of links) {
    const name = link.dataset['page'] ?? '';
    const { useful, needs = ['read', 'inspect'] } = pages[name] ?? {};
    if (!link.hidden || !offered(name)) continue;
    link.hidden = Boolean(useful);
    if (needs.some(may)) useful?.().then((is) => {
      link.hidden = !is;
      if (link.hasAttribute('aria-current')) link.scrollIntoView(centered);
    }, () => {}); // the next page asks again
  }
}

function complain() {
  say(trouble, 'The broker is unreachable. Retrying automatically…');
  trouble.hidden = false;
}

function open() {
  current.abort();
  current = new AbortController();
  const { page: name, rest, query } = here();
  const page = pages[name];
  if (!page || !offered(name)) {
    location.replace(to(['overview']));
    return;
  }
  document.title = `${page.title} · Linnet`;
  updateMenu();
  for (const link of links) {
    if (link.dataset['page'] === (page.below ?? name)) {
      link.setAttribute('aria-current', 'page');
      link.scrollIntoView(centered);
    } else {
      link.removeAttribute('aria-current');
    }
  }
  help.href = `docs/${page.help ?? 'dashboard.html'}`;
  put(main);
  main.dataset['page'] = name;
  const related = Object.entries(pages).filter(([other, p]) => p.tab && (p.below ?? other) === (page.below ?? name) && (p.needs?.some(may) ?? true));
  tabs.hidden = related.length === 0;
  put(tabs, related.map(([other, p]) => h('a', { href: to([other]), 'aria-current': other === name && 'true' }, p.tab)));
  const needs = page.needs ?? ['read', 'inspect'];
  if (needs.some(may)) page.open({ root: main, rest, query, signal: current.signal, may, updateMenu });
  else put(main, h('h1', {}, page.title), h('p', {}, `This page requires the ${needs.join(' or ')} scope, which your login does not have. `, may('publish') && h('a', { href: to(['try']) }, 'Publish a message')));
  scrollTo(0, 0);
}

/**
 * Shows the dashboard after login.
 * @param {typeof who} login
 */
export function enter(login) {
  who = login;
  setOwnTenant(who.tenant ?? '');
  frame();
  person.textContent = who.name;
  for (const link of links) link.hidden = true;
  open();
}

addEventListener('hashchange', () => current.signal.aborted || open());
connection.addEventListener('down', complain);
connection.addEventListener('up', () => { trouble.hidden = true; });
connection.addEventListener('logged-out', async () => {
  if (current.signal.aborted) return;
  current.abort();
  const lost = unsaved().join(', ');
  dropDrafts();
  enter(await askLogin(undefined, `Your login has ended.${lost && ` Your unsaved changes to ${lost} were discarded.`}`));
});
addEventListener('keydown', (event) => {
  const typing = event.target instanceof Element && event.target.closest('input, textarea, select, dialog');
  if (event.key !== '/' || typing || event.ctrlKey || event.metaKey) return;
  const search = main.querySelector('input[type=search]');
  if (search instanceof HTMLInputElement) {
    event.preventDefault();
    search.focus();
  }
});
