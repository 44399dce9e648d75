// The listeners: a list, and the dialog that adds or changes one.

import { every, get, send } from '../api.js';
import { askAndSave, attempt } from '../dialog.js';
import { h } from '../dom.js';
import { count, cut, visible } from '../format.js';
import { to } from '../route.js';
import { Table } from '../table.js';
import { offerAnonymousTopics } from '../users/anonymous.js';
import { verbatim } from '../users/fields.js';

/** @type {Record<string, [label: string, address: string, name: string]>} */
const protocols = {
  tls: ['MQTT over TLS', ':8883', 'secure'], tcp: ['MQTT, not encrypted', ':1883', 'plain'], wss: ['WebSocket over TLS', ':8084', 'secure-websocket'],
  ws: ['WebSocket, not encrypted', ':8083', 'web'], quic: ['MQTT over QUIC', ':14567', 'quic'], coaps: ['CoAP over DTLS', ':5684', 'coaps'], coap: ['CoAP, not encrypted', ':5683', 'coap'],
};
const encrypted = ['tls', 'wss', 'quic', 'coaps'];

/** @type {Record<string, string>} by the setting that supplies the certificate */
const certificates = { internal_ca: 'From the broker’s own CA', acme: 'From Let’s Encrypt (ACME)', cert_pem: 'Pasted', cert_file: 'From a file' };

/** The settings that have their own fields in the dialog. */
const ownFields = ['protocol', 'address', 'anonymous', 'tls.acme.domains', 'tls.hosts', 'tls.cert_pem', 'tls.key_pem', 'tls.verify_client'];

/** @param {string} id */
const pathOf = (id) => /** @type {const} */ (`config/listeners/${encodeURIComponent(id)}`);

/** @param {Record<string, string>} labels by value @param {string} value @param {() => void} onchange */
const select = (labels, value, onchange) => h('select', { onchange }, Object.entries({ ...!(value in labels) && { [value]: value }, ...labels })
  .map(([choice, label]) => h('option', { value: choice, selected: choice === value }, label)));

/** @param {string} text lines of the form KEY=VALUE @returns {Record<string, string>} */
const parseSettings = (text) => Object.fromEntries(text.split('\n').filter((line) => line.trim()).map((line) => {
  const [key = '', ...value] = line.split('=');
  if (value.length === 0) throw new Error(`Write other settings as KEY=VALUE. This line has no value: ${line}`);
  return [key.trim(), value.join('=').trim()];
}));

/**
 * The fields for TLS.
 * @param {API.ConfigListener | undefined} old
 * @param {() => void} update
 */
function tlsFields(old, update) {
  const saved = old?.settings ?? {};
  const { cert_file: fromFile = '', ...offered } = certificates;
  const source = select(old?.certificate === 'cert_file' ? { cert_file: fromFile, ...offered } : offered, old?.certificate ?? 'internal_ca', update);
  const hosts = h('input', { ...verbatim, value: saved['tls.hosts'] ?? '', placeholder: 'This host’s name and addresses' });
  const domains = h('input', { ...verbatim, required: true, value: saved['tls.acme.domains'] ?? '', placeholder: 'mqtt.example.com' });
  const isPasted = old?.certificate === 'cert_pem';
  const pem = () => h('textarea', { ...verbatim, rows: 3, required: !isPasted, placeholder: isPasted ? 'Unchanged' : '-----BEGIN …' });
  const [chain, key] = [pem(), pem()];
  const verify = select({ optional: 'Accepted, and so are passwords', required: 'Required', '': 'Not requested' }, old?.certificate ? saved['tls.verify_client'] ?? '' : 'optional', update);
  /** @type {[HTMLElement, string][]} with the source that they belong to */
  const parts = [
    [h('label', {}, 'Certificate', source), ''],
    [h('label', {}, 'Host names', hosts, h('small', {}, 'The names and addresses that devices connect to, separated by commas.')), 'internal_ca'],
    [h('label', {}, 'Domains', domains, h('small', {}, 'They must lead to this host, with port 80 open. Saving accepts the CA’s terms of service.')), 'acme'],
    [h('label', {}, 'Certificate chain (PEM)', chain), 'cert_pem'], [h('label', {}, 'Private key (PEM)', key), 'cert_pem'],
    [h('label', {}, 'Device certificates', verify), ''],
  ];
  return {
    parts: parts.map(([label]) => label), verify,
    /** @param {boolean} secure */
    show(secure) {
      for (const [label, only] of parts) {
        label.hidden = !secure || only !== '' && only !== source.value;
        label.querySelector('input, textarea')?.toggleAttribute('disabled', label.hidden);
      }
    },
    /** Adds the settings to others, and removes those of the certificates that are not selected. @param {Record<string, string>} settings */
    read(settings) {
      const dropped = { acme: /^tls\.acme\./, cert_file: /^tls\.(cert|key|chain)_file$/ };
      for (const [name, pattern] of Object.entries(dropped)) {
        for (const setting of Object.keys(settings)) if (source.value !== name && pattern.test(setting)) delete settings[setting];
      }
      if (source.value === 'internal_ca') settings['tls.hosts'] = hosts.value;
      if (source.value === 'acme') settings['tls.acme.domains'] = domains.value;
      if (source.value === 'cert_pem') Object.assign(settings, { 'tls.cert_pem': chain.value || saved['tls.cert_pem'], 'tls.key_pem': key.value || saved['tls.key_pem'] });
      const ownDevices = verify.value !== '' && !settings['tls.client_ca_file'];
      if (source.value === 'internal_ca' || ownDevices) settings['tls.internal_ca'] = 'true';
      if (ownDevices && !saved['tls.verify_client']) settings['tls.identity'] ??= 'common_name';
      if ((settings['tls.verify_client'] = verify.value) === '') delete settings['tls.identity'];
    },
  };
}

/**
 * Asks for the settings of a listener, and saves them.
 * @param {API.ConfigListener} [old] without it, a listener is added
 */
export async function editListener(old) {
  const { listeners } = await get('config/listeners').catch(() => ({ listeners: [] })); // saving reports the error
  let opensToAnonymous = false;
  const saved = { protocol: old?.protocol ?? '', ...old?.settings };
  const name = h('input', { ...verbatim, required: true });
  const address = h('input', { ...verbatim, required: true, value: old?.settings['address'] ?? '' });
  const protocol = select(Object.fromEntries(Object.entries(protocols).map(([value, [label]]) => [value, label])), old?.protocol ?? 'tls', suggest);
  const anonymous = select({ '': 'Default (access.anonymous)', nobody: 'Refused', loopback: 'Accepted from localhost', everybody: 'Accepted from anywhere' }, old?.settings['anonymous'] ?? '', update);
  const tls = tlsFields(old, update);
  const others = h('textarea', { ...verbatim, rows: 3, placeholder: 'maximum_connections=1000' },
    Object.entries(saved).filter(([key]) => !ownFields.includes(key)).map(([key, value]) => `${key}=${value}\n`));

  function update() {
    tls.show(encrypted.includes(protocol.value));
  }

  /** Fills in what suits the protocol, unless the user has typed something else. */
  function suggest() {
    let [, port = '', id = ''] = protocols[protocol.value] ?? [];
    while (port && listeners.some((l) => l.address.endsWith(port))) port = `:${Number(port.slice(1)) + 1}`;
    if (!old) [address.defaultValue, name.defaultValue] = [port, id]; // an edited field ignores its default
    if (!old?.certificate) tls.verify.value = protocol.value === 'wss' ? '' : 'optional'; // browsers fail if a WebSocket server asks for a certificate
    update();
  }

  /** Sends only what has changed, so that secrets and files stay as they are. */
  async function save() {
    const wanted = { ...parseSettings(others.value), protocol: protocol.value, address: address.value, ...anonymous.value && { anonymous: anonymous.value } };
    if (encrypted.includes(protocol.value)) tls.read(wanted);
    const [before, after] = [new Map(Object.entries(saved)), new Map(Object.entries(wanted))];
    const settings = Object.fromEntries([...before.keys(), ...after.keys()].filter((key) => before.get(key) !== after.get(key)).map((key) => [key, after.get(key) ?? '']));
    const done = await (old ? send('PATCH', pathOf(old.id), { body: { settings: { protocol: protocol.value, ...settings } } })
      : send('POST', 'config/listeners', { body: { id: name.value, settings } }));
    opensToAnonymous = ['loopback', 'everybody'].includes(settings['anonymous'] ?? '');
    return `Listener ${done.id} is open on ${done.address}.${done.hosts ? ` Its certificate is valid for ${done.hosts.map(visible).join(', ')}.` : ''}`;
  }

  suggest();
  await askAndSave(old ? `Change listener ${visible(old.id)}` : 'Add listener', [
    h('label', {}, 'Protocol', protocol), ...old ? [] : [h('label', {}, 'Name', name)],
    h('label', {}, 'Address', address, h('small', {}, ':8883 is that port on all interfaces, and 127.0.0.1:8883 on localhost only.')), ...tls.parts,
    h('label', {}, 'Clients without a username', anonymous),
    h('details', {}, h('summary', {}, 'More settings'), h('label', {}, 'Other settings', others,
      h('small', {}, 'One KEY=VALUE per line. ', h('a', { href: 'docs/configuration-reference.html#listeners', target: 'linnet-manual' }, 'The manual'), ' lists the keys.'))),
  ], save);
  if (opensToAnonymous) await attempt(offerAnonymousTopics);
}

/** @param {API.ConfigListener} l */
async function remove(l) {
  await send('DELETE', pathOf(l.id));
  return 'Listener deleted.';
}

/** The API cannot change its own address, so this explains how. */
export const remoteDashboardCard = () => h('section', { class: 'card' }, h('h2', {}, 'Open this dashboard from another computer'),
  h('p', {}, 'By default, it accepts only localhost. A tunnel needs no restart: run this on the other computer, and open http://127.0.0.1:8081/ there.'),
  h('pre', {}, `ssh -L 8081:127.0.0.1:${location.port || 8081} BROKER_HOST`),
  h('p', {}, 'On a trusted network, you can instead restart the broker with ', h('code', {}, '--admin 0.0.0.0:8081'), '. Passwords are then sent unencrypted, unless you ',
    h('a', { href: 'docs/accounts.html#access-the-dashboard-remotely', target: 'linnet-manual' }, 'set up TLS'), '.'));

/** @param {AbortSignal} signal */
export function listenersCard(signal) {
  const certificate = (/** @type {API.ConfigListener} */ l) => certificates[l.certificate ?? ''] ?? 'Not encrypted';
  const hosts = (/** @type {API.ConfigListener} */ l) => cut((l.hosts ?? []).map(visible).join(', '), 120);
  const table = new Table(/** @type {import('../table.js').Options<API.ConfigListener>} */ ({
    label: 'Listeners', key: (l) => l.id,
    columns: [
      { title: 'Listener', kind: 'name', text: (l) => visible(l.id) }, { title: 'Protocol', kind: 'wide', text: (l) => l.protocol },
      { title: 'Address', text: (l) => l.address + (l.open ? '' : ' (in use by another program)') },
      { title: 'Who may connect', kind: 'prose', text: (l) => l.access ?? '–', draw: (l) => h('span', { class: l.anonymous === 'everybody' && 'warn' }, l.access ?? '–') },
      { title: 'Certificate', kind: 'wide', text: (l) => certificate(l) + hosts(l), draw: (l) => [certificate(l), h('small', { class: 'detail-line' }, hosts(l))] },
      { title: 'Clients', kind: 'number', text: (l) => count(l.clients) },
      {
        title: 'Actions', kind: 'number', text: (l) => JSON.stringify([l.protocol, l.settings]),
        draw: (l) => [h('button', { type: 'button', class: 'plain', 'aria-label': `Change ${l.id}`, onclick: () => editListener(l).then(refresh) }, 'Change'),
          h('button', { type: 'button', class: 'plain', 'aria-label': `Delete ${l.id}`, onclick: () => attempt(() => remove(l)).then(refresh) }, 'Delete')],
      },
    ],
  }));
  /** @type {() => void} */
  const refresh = every(5000, signal, async () => table.update((await get('config/listeners', {}, signal)).listeners, 'No listeners.'));
  return h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Listeners'), h('a', { class: 'button', href: to(['connect']) }, 'Connect a device'),
    h('button', { type: 'button', class: 'main', onclick: () => editListener().then(refresh) }, 'Add listener')), table.element);
}
