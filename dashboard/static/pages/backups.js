// The Backups page.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { bytes, counted, date, visible } from '../format.js';
import { to } from '../route.js';
import { shell, snippet } from '../snippet.js';
import { Table } from '../table.js';

/** @param {API.BackupInfo} b */
const contents = (b) => counted(b.records, 'record') + (b.damaged > 0 ? `, ${b.damaged} damaged` : '') +
  (b.archive ? ', configuration and secrets' : b.keys_and_bans ? ', API keys and bans' : ', store only');

/** @param {API.BackupInfo} b */
const pathOf = (b) => /** @type {const} */ (`backups/${encodeURIComponent(b.name)}`);

/** Says what the scheduled backups contain, and offers to make them complete. @param {AbortSignal} signal */
function scheduleCard(signal) {
  const card = h('section', { class: 'card', id: 'schedule', hidden: true });
  const save = (/** @type {Record<string, string>} */ settings) => attempt(async () => {
    await send('PATCH', 'config/settings', { body: { settings } });
    await load();
    return 'Schedule saved.';
  });
  async function load() {
    const { settings, runtime_changes: editable } = await get('config/settings', {}, signal);
    const [interval, archive] = ['backups.interval', 'backups.archive'].map((key) => settings.find((s) => s.key === key)?.value);
    const offer = (/** @type {string} */ label, /** @type {Record<string, string>} */ more) => editable && h('button', { type: 'button', onclick: () => save(more) }, label);
    const show = (/** @type {HTMLElement} */ text, /** @type {import('../dom.js').Child} */ action) => put(card,
      h('div', { class: 'bar' }, h('h2', {}, 'Schedule'), action, h('a', { class: 'button', href: to(['settings', 'backups']) }, 'Backup settings')), text);
    if (interval === 'off') show(h('p', {}, 'No backups are scheduled.'), offer('Schedule a daily archive', { 'backups.interval': '24h' }));
    else if (archive === 'true') show(h('p', {}, `The whole broker is archived every ${interval}.`), false);
    else {
      show(h('p', { class: 'warn' }, `Only the store is backed up, every ${interval}. A restore on a new host would lack the listeners, bridges, rules, accounts and settings.`),
        offer('Back up the whole broker', { 'backups.archive': 'true' }));
    }
    card.hidden = false;
  }
  load().catch(() => card.remove()); // an embedded broker has no settings
  return card;
}

/** @param {import('../main.js').View} view */
export function backups({ root, signal }) {
  const create = (/** @type {boolean} */ archive) => attempt(async () => {
    const name = `dashboard-${new Date().toISOString().slice(0, 19).replace(/[:T]/g, '-')}`;
    const made = archive ? await send('POST', 'backup/archive', { body: { name } }) : await send('POST', 'backup', { body: { name } });
    const path = 'file' in made ? made.file : made.directory;
    refresh();
    if (made.damaged > 0) throw new Error(`Backup ${path} is incomplete: ${counted(made.damaged, 'record')} in the store could not be read. For details, stop the broker and run “linnet store check”.`);
    return archive ? `Archive saved to ${path}. It contains private keys, passwords and the admin secret, and omits logs and TLS session ticket keys.`
      : `Backup saved to ${path}. It omits the configuration and the files that it names.`;
  });
  const remove = (/** @type {API.BackupInfo} */ b) => attempt(async () => {
    await send('DELETE', pathOf(b));
    refresh();
    return 'Backup deleted.';
  });
  const steps = h('div', { tabindex: '-1' });
  const showRestore = (/** @type {API.BackupInfo} */ b) => attempt(async () => {
    const [{ settings }, { clustered }] = await Promise.all([get('config/settings', {}, signal), get('cluster', {}, signal)]);
    const data = settings.find((s) => s.key === 'data_dir')?.value ?? 'DATA_DIRECTORY';
    put(steps, clustered ? h('p', {}, 'Restoring a cluster involves all nodes. ', h('a', { href: 'docs/cluster-recovery.html#back-up-and-restore', target: 'linnet-manual' }, 'Follow the steps in the manual.')) : [
      h('p', {}, `To restore ${visible(b.name)}, stop the broker, and run this command in its working directory, as its user. The current data is set aside, not deleted. Then start the broker${b.archive ? ' with the command that is printed' : ''}.`),
      snippet(`linnet restore ${shell(b.directory)} --data ${shell(data)} --replace`)]);
    steps.focus();
  });
  const table = new Table(/** @type {import('../table.js').Options<API.BackupInfo>} */ ({
    label: 'Backups', key: (b) => b.name,
    columns: [
      { title: 'Name', text: (b) => b.name, draw: (b) => h('span', { class: 'id' }, visible(b.name)) },
      { title: 'Created', kind: 'wide', text: (b) => date(b.created) },
      { title: 'Size', kind: 'number wide', text: (b) => bytes(b.bytes) },
      { title: 'Contents', text: contents, draw: (b) => h('span', { class: b.damaged > 0 ? 'bad' : '' }, contents(b)) },
      {
        title: 'Actions', text: (b) => b.name,
        draw: (b) => h('div', { class: 'inline' }, h('a', { class: 'button', href: `api/v1/${pathOf(b)}`, download: `${b.name}.tar` }, 'Download'),
          h('button', { type: 'button', onclick: () => showRestore(b) }, 'Restore'),
          h('button', { type: 'button', class: 'danger', onclick: () => remove(b) }, 'Delete')),
      },
    ],
  }));
  const refresh = every(30_000, signal, async () => table.update((await get('backups', {}, signal)).backups, 'No backups.'));
  put(root, h('h1', {}, 'Backups'), scheduleCard(signal), h('section', { class: 'card', id: 'backups' },
    h('div', { class: 'bar' }, h('h2', {}, 'On the broker’s host'),
      h('div', { class: 'inline' }, h('button', { type: 'button', class: 'main', onclick: () => create(true) }, 'Create archive'),
        h('button', { type: 'button', onclick: () => create(false) }, 'Back up the store only'))),
    h('p', {}, 'A backup copies the store. An archive restores the whole broker, and contains its secrets: to download one, log in with the admin secret, or set backups.admins_download_archives.'),
    table.element),
  h('section', { class: 'card' }, h('h2', {}, 'Restore'), steps,
    h('p', {}, 'To restore on another host, download an archive, copy it there, and run this command. It verifies the archive, and prints the command that starts the broker.'), snippet('linnet restore ARCHIVE.tar'),
    h('a', { href: 'docs/backup.html', target: 'linnet-manual' }, 'Backup and restore in the manual')));
}
