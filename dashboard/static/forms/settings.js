// The form for the common settings, or for a top-level section such as limits.

import { get, send } from '../api.js';
import { attempt, confirmDisconnect, warn } from '../dialog.js';
import { h, put } from '../dom.js';
import { errorText } from '../users/fields.js';
import { markInvalid, section } from './fields.js';
import { convert, formEditor } from './form.js';

/** @typedef {import('./fields.js').Values} Values */

/** @param {string[] | undefined} keys */
export const restartNote = (keys) => (keys?.length ? ` These settings require a restart: ${keys.join(', ')}.` : '');

/**
 * The values that do not come from defaults.
 * @param {API.ConfigField[]} fields
 * @param {Map<string, API.Setting>} settings
 * @param {string} prefix
 * @returns {Values}
 */
function valuesOf(fields, settings, prefix) {
  return Object.fromEntries(fields.map((f) => {
    const s = settings.get(prefix + f.name);
    const text = s && s.source !== 'default' ? s.value : '';
    return /** @type {const} */ ([f.name, f.kind === 'section' ? valuesOf(f.fields ?? [], settings, `${prefix}${f.name}.`) : text && f.kind === 'strings' ? text.split(', ') : text]);
  }).filter(([, value]) => Object.keys(value).length > 0));
}

/**
 * Values by key, as the API accepts them.
 * @param {Values} values
 * @returns {[string, string][]}
 */
const flattened = (values, prefix = '') => Object.entries(values).flatMap(([name, value]) => {
  if (Array.isArray(value)) return [[prefix + name, JSON.stringify(value)]];
  return typeof value === 'string' ? [[prefix + name, value]] : flattened(value ?? {}, `${prefix}${name}.`);
});

/** @type {Record<string, string>} the labels of the common settings */
const common = {
  'capabilities.maximum_packet_size': 'Maximum message size', 'limits.maximum_clients': 'Maximum clients', 'capabilities.maximum_session_expiry_interval': 'Longest session expiry',
  'queues.durable_maximum_bytes': 'Queue size per offline client', 'backups.interval': 'Backup interval', 'log.level': 'Log level',
};

/** The settings under limits and capabilities that are not folded. */
const primary = [
  ...Object.keys(common), 'limits.connections_per_user', 'limits.connections_per_address', 'limits.message_rate', 'limits.connect_rate', 'limits.memory_budget',
  'capabilities.maximum_message_expiry_interval', 'capabilities.maximum_qos', 'capabilities.retain_available', 'capabilities.server_keep_alive',
];

/**
 * The fields of a form. A setting that is shown outside its section has its whole path as its name.
 * @param {string} key "common", or a top-level section or setting
 */
async function fieldsFor(key) {
  const { fields: all } = await get('config/fields');
  const find = (/** @type {string} */ path) => path.split('.').reduce((/** @type {Partial<API.ConfigField> | undefined} */ f, name) => f?.fields?.find((inner) => inner.name === name), { fields: all });
  const inner = find(key)?.fields;
  if (inner) return { fields: inner, prefix: `${key}.` };
  return { fields: (key === 'common' ? Object.keys(common) : [key]).filter(find).map((name) => /** @type {API.ConfigField} */ ({ ...find(name), name })), prefix: '' };
}

/**
 * @param {string} key as for fieldsFor
 * @param {string} focus the path of a setting to scroll to, or ""
 */
export function settingsForm(key, focus) {
  const card = h('section', { class: 'card', 'aria-label': 'Editor' }, 'Loading…');
  const reload = () => load().catch((err) => put(card, errorText(err)));

  async function load() {
    const [list, { fields, prefix }] = await Promise.all([get('config/settings'), fieldsFor(key)]);
    const settings = new Map(list.settings.map((s) => [s.key, s]));
    const given = valuesOf(fields, settings, prefix);
    const saved = prefix ? { [key]: given } : given;
    const state = h('div', { role: 'status' });
    const note = (/** @type {string} */ path) => {
      const s = settings.get(path);
      return `${s?.restart ? ' Requires a restart.' : ''}${s && s.source !== 'default' ? ` Source: ${s.source}.` : ''}`;
    };
    const folds = ['limits', 'capabilities'].includes(key);
    const layout = { note, labels: prefix ? {} : common, primary: (/** @type {string} */ path) => !folds || [...primary, focus].some((p) => p === path || p.startsWith(`${path}.`) || path.startsWith(`${p}.`)) };
    const initial = Object.keys(given).length > 0 ? (await convert('', saved)).text : prefix && `${key}:\n`;
    const editor = formEditor('Settings YAML', initial, () => put(state, 'Unsaved changes'), async (values, changed) => {
      const form = section(fields, prefix ? values[key] ??= {} : values, layout, changed, prefix);
      const wanted = form.querySelector(`[data-key="${CSS.escape(focus)}"] input`);
      if (wanted instanceof HTMLElement) setTimeout(() => wanted.focus()); // once it is on the page
      return form;
    });

    /** Sends only what was edited, so that secrets and other people's changes stay as they are. */
    async function save() {
      await editor.flush();
      const [before, after] = [new Map(flattened(saved)), new Map(flattened((await convert(editor.text())).values ?? {}))];
      const edited = [...before.keys(), ...after.keys()].filter((path) => before.get(path) !== after.get(path));
      if (edited.length === 0) return 'No settings changed.';
      const body = { settings: Object.fromEntries(edited.map((path) => [path, after.get(path) ?? settings.get(path)?.default ?? ''])) };
      const done = await confirmDisconnect((options) => send('PATCH', 'config/settings', { ...options, body }));
      done.warnings?.forEach(warn);
      await reload();
      return `Saved.${restartNote(done.waiting_for_restart)}`;
    }
    const submit = () => attempt(() => save().catch((err) => {
      put(state, errorText(err));
      markInvalid(card, err);
    }));
    put(card, editor.element, list.runtime_changes && h('div', { class: 'actions pinned' },
      h('button', { type: 'button', class: 'main', onclick: submit }, 'Save'), h('button', { type: 'button', onclick: reload }, 'Discard'), state));
  }
  reload();
  return card;
}
