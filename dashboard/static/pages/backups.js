// The list of backups on the Server page.

import { every, get, send } from '../api.js';
import { ask, attempt } from '../dialog.js';
import { h } from '../dom.js';
import { bytes, counted, date, visible } from '../format.js';
import { Table } from '../table.js';

/** @typedef {{name: string, created: string, bytes: number, records: number, damaged: number, keys_and_bans: boolean}} Backup */

/** @param {Backup} b */
const contents = (b) => counted(b.records, 'record') + (b.damaged > 0 ? `, ${b.damaged} damaged` : '') + (b.keys_and_bans ? ', API keys and bans' : '');

/** @param {Backup} b */
const pathOf = (b) => `backups/${encodeURIComponent(b.name)}`;

/** @param {import('../main.js').View} view */
export function backups({ signal }) {
  const create = () => attempt(async () => {
    const name = `dashboard-${new Date().toISOString().slice(0, 19).replace(/[:T]/g, '-')}`;
    const made = await send('POST', 'backup', { body: { name } });
    refresh();
    if (made.damaged > 0) throw new Error(`Backup ${made.directory} is incomplete: ${counted(made.damaged, 'record')} in the store could not be read. For details, stop the broker and run “linnet store check”.`);
    return `Backup saved to ${made.directory}.`;
  });
  const remove = async (/** @type {Backup} */ b) => {
    if (!await ask(`Delete the backup ${visible(b.name)}?`, 'This cannot be undone.', 'Delete backup')) return;
    await attempt(async () => {
      await send('DELETE', pathOf(b));
      refresh();
      return 'Backup deleted.';
    });
  };
  const table = new Table(/** @type {import('../table.js').Options<Backup>} */ ({
    label: 'Backups', key: (b) => b.name,
    columns: [
      { title: 'Name', text: (b) => b.name, draw: (b) => h('span', { class: 'id' }, visible(b.name)) },
      { title: 'Created', kind: 'wide', text: (b) => date(b.created) },
      { title: 'Size', kind: 'number wide', text: (b) => bytes(b.bytes) },
      { title: 'Contents', text: contents, draw: (b) => h('span', { class: b.damaged > 0 ? 'bad' : '' }, contents(b)) },
      {
        title: 'Actions', text: (b) => b.name,
        draw: (b) => h('div', { class: 'inline' }, h('a', { class: 'button', href: `api/v1/${pathOf(b)}`, download: `${b.name}.tar` }, 'Download'),
          h('button', { type: 'button', class: 'danger', onclick: () => remove(b) }, 'Delete')),
      },
    ],
  }));
  const refresh = every(30_000, signal, async () => table.update((await get('backups', {}, signal)).backups, 'No backups. To schedule them, set backups.interval in the configuration.'));
  return h('section', { class: 'card', id: 'backups' },
    h('div', { class: 'bar' }, h('h2', {}, 'Backups'), h('button', { type: 'button', onclick: create }, 'Back up now')), table.element);
}
