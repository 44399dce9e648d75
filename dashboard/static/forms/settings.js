// The form for the common settings, or for a top-level section such as limits.

import { get, send } from '../api.js';
import { warn } from '../dialog.js';
import { h, put } from '../dom.js';
import { Draft } from '../draft.js';
import { merge } from '../merge.js';
import { to } from '../route.js';
import { errorText } from '../users/fields.js';
import { section } from './fields.js';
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
 * The fields of a form, and their saved values.
 * @param {string} key as for fieldsFor
 */
async function read(key) {
  const [list, { fields, prefix }] = await Promise.all([get('config/settings'), fieldsFor(key)]);
  const settings = new Map(list.settings.map((s) => [s.key, s]));
  const given = valuesOf(fields, settings, prefix);
  return { fields, prefix, settings, editable: list.runtime_changes, saved: prefix && Object.keys(given).length > 0 ? { [key]: given } : given };
}

/** @param {import('./form.js').Snapshot} input */
const entered = async ({ text, pending }) => (await convert(pending ? (await convert(text, pending)).text : text)).values ?? {};

/**
 * @param {string} key as for fieldsFor
 * @param {string} focus the path of a setting to scroll to, or ""
 * @param {AbortSignal} signal
 */
export function settingsForm(key, focus, signal) {
  const card = h('section', { class: 'card', 'aria-label': 'Editor' }, 'Loading…');
  /** @type {Draft<{base: Values, input: import('./form.js').Snapshot}>} */
  const draft = new Draft(`the ${key} settings`, to(['settings', key]), signal);
  const reload = () => load().catch((err) => put(card, errorText(err)));
  const reset = () => {
    draft.drop();
    return reload();
  };

  /** The draft, with what was saved since it began. @param {Values} saved @param {string} empty the YAML without any value */
  async function restore(saved, empty) {
    const kept = draft.value;
    if (!kept) return { base: saved, input: { text: Object.keys(saved).length > 0 ? (await convert('', saved)).text : empty } };
    const merged = await entered(kept.input).then((mine) => merge(kept.base, mine, saved), () => undefined); // invalid YAML stays as it is
    return merged ? { base: merged.conflicts.length > 0 ? kept.base : saved, input: { text: kept.input.text, pending: merged.value } } : kept;
  }

  /**
   * Sends only what was edited, so that secrets and other people's changes stay as they are.
   * @param {string} [accepted] the conflicts that the user has chosen to overwrite
   * @returns {Promise<string | void>}
   */
  async function save(accepted = '') {
    if (!draft.value) return 'No settings changed.';
    const [mine, { saved, settings }] = await Promise.all([entered(draft.value.input), read(key)]);
    const { value, conflicts } = merge(draft.value.base, mine, saved);
    const theirs = conflicts.join('\n');
    if (theirs && theirs !== accepted) return draft.conflict(theirs, () => save(theirs));
    const [before, after] = [new Map(flattened(saved)), new Map(flattened(value))];
    const edited = [...before.keys(), ...after.keys()].filter((path) => before.get(path) !== after.get(path));
    const body = { settings: Object.fromEntries(edited.map((path) => [path, after.get(path) ?? settings.get(path)?.default ?? ''])) };
    const done = edited.length > 0 && await send('PATCH', 'config/settings', { body });
    await reset();
    if (!done) return 'No settings changed.';
    done.warnings?.forEach(warn);
    return `Saved.${restartNote(done.waiting_for_restart)}`;
  }

  async function load() {
    const { fields, prefix, settings, editable, saved } = await read(key);
    const note = (/** @type {string} */ path) => {
      const s = settings.get(path);
      return `${s?.restart ? ' Requires a restart.' : ''}${s && s.source !== 'default' ? ` Source: ${s.source}.` : ''}`;
    };
    const folds = ['limits', 'capabilities'].includes(key);
    const layout = { note, labels: prefix ? {} : common, primary: (/** @type {string} */ path) => !folds || [...primary, focus].some((p) => p === path || p.startsWith(`${path}.`) || path.startsWith(`${p}.`)) };
    const { base, input } = await restore(saved, prefix && `${key}:\n`);
    /** @type {ReturnType<typeof formEditor>} */
    const editor = formEditor('Settings YAML', input, () => draft.keep({ base, input: editor.snapshot() }), async (values, changed) => {
      const form = section(fields, prefix ? values[key] ??= {} : values, layout, changed, prefix);
      const wanted = form.querySelector(`[data-key="${CSS.escape(focus)}"] input`);
      if (wanted instanceof HTMLElement) setTimeout(() => wanted.focus()); // once it is on the page
      return form;
    });
    put(card, draft.form(save, [editor.element], [editable && h('button', { class: 'main' }, 'Save'), h('button', { type: 'button', onclick: reset }, 'Discard')]));
  }
  reload();
  return card;
}
