// Import and export of the user database. The browser streams both, so the page never holds the file.

import { connection, errorFrom } from '../api.js';
import { notice } from '../dialog.js';
import { h, put } from '../dom.js';
import { confirmEffects } from '../effects.js';
import { counted, visible } from '../format.js';
import { errorText, verbatim } from './fields.js';
import { withTenants } from '../tenants/tenancy.js';

const passwd = 'text/x-passwd';
const formats = [
  { type: 'application/x-ndjson', label: 'JSON Lines', names: /\.(jsonl?|ndjson)$/i }, { type: 'text/csv', label: 'CSV', names: /\.[ct]sv$/i },
  { type: passwd, label: 'Mosquitto passwords', names: /^/ },
];

/** @param {API.DatabaseCounts} counts */
const summary = ({ users, groups, roles }) => `${counted(users, 'user')}, ${counted(groups, 'group')} and ${counted(roles, 'role')}`;

/**
 * Imports a file. It uses XMLHttpRequest because fetch does not report the progress of an upload.
 * @param {File} file
 * @param {Record<string, string>} headers
 * @param {URLSearchParams} query
 * @param {HTMLProgressElement} progress
 * @returns {Promise<API.DatabaseImportResult>}
 */
async function upload(file, headers, query, progress) {
  const request = new XMLHttpRequest();
  request.open('POST', `api/v1/user-database/import?${query}`);
  for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
  request.upload.onprogress = ({ loaded, total }) => {
    if (loaded < total) progress.value = loaded / total;
    else progress.removeAttribute('value'); // the broker is still working
  };
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(file);
  });
  const { status, statusText, responseText } = request;
  if (status === 200) return JSON.parse(responseText);
  if (status === 401) connection.dispatchEvent(new Event('logged-out'));
  const refusal = status ? await errorFrom(new Response(responseText, { status, statusText })) : undefined;
  if (refusal?.unconfirmed) throw refusal;
  const cause = refusal?.message ?? 'the connection was lost, or the file could not be read';
  throw new Error(status >= 400 && status < 500 ? `Import failed: ${cause}` : `The import was not confirmed: ${cause}. Either all of the file was imported, or none of it.`);
}

/** @param {AbortSignal} signal */
export function transfer(signal) {
  const fitMerge = () => { // the broker always merges a password file
    merge.disabled = format.value === passwd;
    merge.checked ||= merge.disabled;
  };
  const format = h('select', { onchange: fitMerge }, formats.map(({ type, label }) => h('option', { value: type }, label)));
  const input = h('input', { type: 'file', required: true });
  input.addEventListener('change', () => {
    format.selectedIndex = formats.findIndex(({ names }) => names.test(input.value));
    fitMerge();
  });
  const merge = h('input', { type: 'checkbox', checked: true });
  const role = h('input', { ...verbatim, placeholder: 'None' });
  const move = h('input', { type: 'checkbox' });
  const dryRun = h('input', { type: 'checkbox' });
  const result = h('div', { role: 'status' });
  async function start() {
    const file = input.files?.[0];
    const dry = dryRun.checked;
    if (!file) return;
    const query = new URLSearchParams({ merge: String(merge.checked), move_users: String(move.checked), dry_run: String(dry), ...role.value && { role: role.value } });
    const progress = h('progress', { 'aria-label': 'Import progress' });
    put(result, progress, ' Importing. Keep this browser tab open.');
    try {
      await file.slice(0, 1).arrayBuffer().catch(() => { // a browser cannot read a file that was edited after it was selected
        input.value = '';
        throw new Error(`${visible(file.name)} has changed since you chose it. Choose it again.`);
      });
      const { created, replaced, changes = [], warnings = [] } = await confirmEffects((headers) => upload(file, { ...headers, 'Content-Type': format.value }, query, progress));
      put(result, h('p', { class: 'good' }, dry ? `Nothing was changed. An import would create ${summary(created)}, and replace ${summary(replaced)}.`
        : `Created ${summary(created)}. Replaced ${summary(replaced)}.`),
      changes.map(({ change, users, examples }) => h('p', {}, `${counted(users, 'user')}, ${change}: ${visible(examples.join(', '))}${users > examples.length ? ', …' : ''}`)),
      warnings.map((text) => h('p', { class: 'warn' }, `Warning: ${visible(text)}`)));
      if (!dry) input.value = '';
    } catch (err) {
      put(result, errorText(err));
    }
    if (signal.aborted) notice(result.textContent ?? '');
  }
  return [
    h('section', { class: 'card' }, h('h2', {}, 'Import'),
      h('p', { class: 'quiet' }, 'If any line is invalid, nothing is imported. See the manual for the ', h('a', { href: 'docs/users.html#import-and-export', target: 'linnet-manual' }, 'file formats'), '.'),
      h('form', { class: 'form', onsubmit: start }, h('label', {}, 'File', input), h('label', {}, 'Format', format), h('label', {}, 'Role for all users in the file', role),
        h('label', { class: 'check' }, merge, 'Keep fields that the file omits'), withTenants(h('label', { class: 'check' }, move, 'Allow users to change tenants')),
        h('label', { class: 'check' }, dryRun, 'Dry run'), h('div', {}, h('button', { class: 'main' }, 'Import'))), result),
    h('section', { class: 'card' }, h('h2', {}, 'Export'),
      h('p', { class: 'quiet' }, 'An export contains password hashes. Protect it like a password file.'),
      h('div', { class: 'inline' }, h('a', { class: 'button', href: 'api/v1/user-database/export', download: 'users.jsonl' }, 'Download JSON Lines'),
        h('a', { class: 'button', href: 'api/v1/user-database/export?format=csv', download: 'users.csv' }, 'Download CSV (users only)'))),
  ];
}
