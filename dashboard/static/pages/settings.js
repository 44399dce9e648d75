// The Settings page: forms for what can change at run time, stored changes, and all settings with their sources.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { date, visible } from '../format.js';
import { restartNote, settingsForm } from '../forms/settings.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { differencesCard } from './differences.js';
import { listenersCard, remoteDashboardCard } from './listeners.js';

const tabs = { common: 'Common', listeners: 'Listeners and TLS', capabilities: 'MQTT', limits: 'Limits', queues: 'Queues', alarms: 'Alarms', all: 'All settings', stored: 'Stored changes', differences: 'Differences' };

/** @param {import('../main.js').View} view */
export function settings({ root, rest, query, signal }) {
  const tab = rest[0] || 'common'; // the list of all settings also links to sections without a tab
  const stored = storedChanges(() => refresh());
  const differences = differencesCard(() => refresh());
  const values = settingValues();
  const off = h('p', { class: 'warn', hidden: true }, 'Run-time changes are turned off (runtime_changes: false). Edit the configuration file and reload it.');
  /** @type {() => void} */
  const refresh = every(10_000, signal, async () => {
    const list = await get('config/settings', {}, signal);
    off.hidden = list.runtime_changes;
    if (tab === 'all') values.update(list);
    if (tab === 'differences') differences.update(await get('config/differences', {}, signal));
    if (tab === 'stored') stored.update(await get('config/changes', {}, signal));
  });
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Settings'), h('a', { class: 'button', href: to(['audit']) }, 'Who changed what')), off,
    h('nav', { class: 'tabs', 'aria-label': 'Settings' }, Object.entries(tabs).map(([name, title]) => h('a', { href: to(['settings', name]), 'aria-current': name === tab && 'true' }, title))),
    tab === 'all' ? values.element : tab === 'stored' ? stored.element : tab === 'differences' ? differences.elements
      : tab === 'listeners' ? [listenersCard(signal), remoteDashboardCard()] : settingsForm(tab, query.get('key') ?? '', signal));
}

/** @param {() => void} changed */
function storedChanges(changed) {
  const reset = (/** @type {API.StoredChange} */ c) => attempt(async () => {
    const done = await send('POST', 'config/changes/reset', { body: { ids: [c.id] } });
    return `Reset ${done.reset.map(visible).join(', ')}.${restartNote(done.waiting_for_restart)}`;
  }).then(changed);
  const state = (/** @type {API.StoredChange} */ c) => (c.error ? `not in effect: ${c.error}` : c.state === 'active' ? 'in effect' : 'overridden by a later edit of the file');
  const table = new Table(/** @type {import('../table.js').Options<API.StoredChange>} */ ({
    label: 'Stored changes', key: (c) => c.id,
    columns: [
      { title: 'Change', text: (c) => visible(c.id) + (c.deleted ? ' (deleted)' : '') },
      { title: 'State', text: state, draw: (c) => h('span', { class: c.error ? 'bad' : c.state === 'active' ? 'good' : 'warn' }, state(c)) },
      { title: 'Saved', kind: 'wide', text: (c) => (c.time ? date(c.time) : '') },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (c) => h('button', { type: 'button', class: 'plain', 'aria-label': `Reset ${c.id}`, onclick: () => reset(c) }, 'Reset') },
    ],
  }));
  const yaml = h('pre', { tabindex: '0' });
  const exported = h('details', { hidden: true }, h('summary', {}, 'Export as YAML'), yaml);
  return {
    element: h('section', { class: 'card' }, h('h2', {}, 'Stored changes'), table.element, exported),
    /** @param {API.StoredChangeList} list */
    update(list) {
      table.update(list.changes, 'None. Run-time changes are stored with the broker’s data.');
      exported.hidden = list.changes.length === 0;
      say(yaml, list.yaml);
    },
  };
}

function settingValues() {
  /** @type {API.SettingList} */
  let list = { settings: [], runtime_changes: false };
  const table = new Table(/** @type {import('../table.js').Options<API.Setting>} */ ({
    label: 'Settings', key: (s) => s.key,
    columns: [
      { title: 'Setting', text: (s) => s.key, draw: (s) => h('span', { class: 'id' }, s.key) },
      { title: 'Value', text: (s) => s.value && visible(s.value) },
      { title: 'Source', kind: 'wide', text: (s) => (s.location ? `${s.source} (${visible(s.location)})` : s.source) },
      {
        title: 'Actions', kind: 'number', text: () => String(list.runtime_changes),
        draw: (s) => s.editable && list.runtime_changes && h('a', { 'aria-label': `Change ${s.key}`, href: to(['settings', s.key.split('.')[0] ?? ''], { key: s.key }) }, 'Change'),
      },
    ],
  }));
  const search = h('input', { type: 'search', 'aria-label': 'Search all settings', placeholder: 'Search all settings', oninput: show });
  function show() {
    const text = search.value.trim().toLowerCase();
    table.update(list.settings.filter((s) => s.key.includes(text.replaceAll(' ', '_'))), 'No matching settings.');
  }
  return {
    element: h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Settings in effect'), search), table.element),
    /** @param {API.SettingList} next */
    update(next) {
      list = next;
      show();
    },
  };
}
