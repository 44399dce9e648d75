// How to connect a device: the address, a login, the CA certificate and code to copy.

import { get } from '../api.js';
import { h, put } from '../dom.js';
import { to } from '../route.js';
import { shell, snippet } from '../snippet.js';
import { add } from '../users/add.js';
import { issueCertificate, pemLink } from '../users/certificates.js';
import { hasDatabase } from '../users/database.js';
import { editListener } from './listeners.js';

/** @typedef {{e: API.Endpoint, host: string, port: string, url: string, secure: boolean, id: string, user: string, files: string}} Connection files is the name of the device's certificate and key, or "" */

/** @type {Record<string, string>} by protocol, in order of preference */
const schemes = { tls: 'mqtts', tcp: 'mqtt', wss: 'wss', ws: 'ws' };

const isLocal = (/** @type {string} */ host) => /^(localhost$|127\.|::1$)/.test(host);
const ownHost = () => location.hostname.replace(/^\[|\]$/g, '');
const string = JSON.stringify;

/** Each stays connected, and exits with an error if its login is refused. @type {Record<string, (c: Connection) => string>} */
const examples = {
  mosquitto_pub: ({ e, host, port, secure, id, user, files }) => [
    `mosquitto_pub -h ${shell(host)} -p ${port} -i ${shell(id)}`, secure && (e.ca_certificate ? '--cafile ca.pem' : '--tls-use-os-certs'), files && `--cert ${shell(`${files}.pem`)} --key ${shell(`${files}.key`)}`,
    user && `-u ${shell(user)} -P 'PASSWORD'`, '-t hello/world -m hi -q 1 -r --repeat 1000 --repeat-delay 10',
  ].filter(Boolean).join(' '),
  Python: ({ e, host, port, url, secure, id, user, files }) => [
    'import paho.mqtt.client as mqtt  # pip install paho-mqtt\n', 'def on_connect(client, userdata, flags, reason, properties):',
    '    if reason.is_failure:', '        raise SystemExit(f"The broker refused the login: {reason}")',
    '    print("Connected. Press Ctrl+C to stop.")', '    client.publish("hello/world", "hi", qos=1, retain=True)\n',
    `client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, client_id=${string(id)}${url.startsWith('ws') ? ', transport="websockets"' : ''})`,
    url.startsWith('ws') && e.path && `client.ws_set_options(path=${string(e.path)})`,
    secure && `client.tls_set(${e.ca_certificate ? '"ca.pem"' : 'None'}${files && `, ${string(`${files}.pem`)}, ${string(`${files}.key`)}`})`,
    user && `client.username_pw_set(${string(user)}, "PASSWORD")`,
    'client.on_connect = on_connect', `client.connect(${string(host)}, ${port})`, 'client.loop_forever()',
  ].filter(Boolean).join('\n'),
  'Node.js': ({ e, url, id, user, files }) => [
    'const mqtt = require("mqtt"); // npm install mqtt\n', `const client = mqtt.connect(${string(url)}, {`, `  clientId: ${string(id)},`,
    user && `  username: ${string(user)}, password: "PASSWORD",`, e.ca_certificate && '  ca: require("fs").readFileSync("ca.pem"),',
    files && `  cert: require("fs").readFileSync(${string(`${files}.pem`)}), key: require("fs").readFileSync(${string(`${files}.key`)}),`, '});',
    'client.on("connect", () => {', '  console.log("Connected. Press Ctrl+C to stop.");', '  client.publish("hello/world", "hi", { qos: 1, retain: true });', '});',
    'client.on("error", (err) => {', '  console.error(err.message || err.code);', '  if (Number.isInteger(err.code)) process.exit(1); // the broker refused the login', '});',
  ].filter(Boolean).join('\n'),
};

/**
 * The host that most likely works for a device. With TLS, the certificate must name it.
 * @param {API.Endpoint} e
 * @param {string} bound the listener's own host
 * @param {string[]} addresses of the broker's host
 */
function hostOf(e, bound, addresses) {
  const own = ownHost();
  const local = isLocal(bound) || e.anonymous === 'loopback';
  const reachable = ['', '0.0.0.0', '::'].includes(bound) ? [own, ...addresses, 'localhost'] : [bound];
  const hosts = e.hosts ? [...reachable.filter((host) => e.hosts?.includes(host)), ...e.hosts] : reachable;
  return (hosts.find((host) => isLocal(host) === local) ?? hosts[0] ?? own).replace('*', 'HOST');
}

/** @param {API.Endpoint} e @param {boolean} secure @param {API.EndpointList} list @param {() => unknown} enableTLS */
function encryption(e, secure, list, enableTLS) {
  if (e.ca_certificate) return [h('p', {}, 'Copy the CA certificate to the device, so that it can verify the broker.'), pemLink('ca.pem', e.ca_certificate, 'Download CA certificate')];
  if (secure) return h('p', {}, 'The device must trust the CA that issued the broker’s certificate. A public CA needs no file.');
  if (list.endpoints.some((other) => other.hosts)) return h('p', {}, 'This listener is not encrypted. Select a TLS listener for devices on the network.');
  return [h('p', {}, 'Not encrypted. Adding a TLS listener disconnects nobody.'), h('button', { type: 'button', onclick: enableTLS }, 'Set up TLS')];
}

/** @param {string} title @param {AbortSignal} signal */
export function connectCard(title, signal) {
  const steps = h('ol', { class: 'guide' });
  const code = h('div');
  const listener = h('select', { 'aria-label': 'Listener', onchange: draw });
  const language = h('select', { 'aria-label': 'Example', onchange: draw }, Object.keys(examples).map((name) => h('option', {}, name)));
  /** @type {API.EndpointList} */
  let list;
  let added = '';
  let certified = ''; // the user of a new certificate

  async function load() {
    if (signal.aborted) return; // the page was left while a change was being saved
    list = await get('config/endpoints', {}, signal);
    const usable = Object.keys(schemes).flatMap((protocol) => list.endpoints.filter((e) => e.protocol === protocol));
    put(listener, usable.map((e) => h('option', { value: e.id, selected: e.id === listener.value }, `Listener ${e.id} (${e.protocol})`)));
    draw();
  }

  async function addUser() {
    added = await add('user', !await hasDatabase()) || added;
    await load();
  }

  async function addCertificate() {
    const name = await add('user', !await hasDatabase(), true);
    if (name) await issueCertificate(certified = name);
    await load();
  }

  async function enableTLS() {
    await editListener();
    put(listener); // selects the new one
    await load();
  }

  /** @param {API.Endpoint} e */
  function login({ anonymous, protocol }) {
    const limit = protocol.startsWith('ws') ? 'By default, WebSocket clients need a user, even on localhost.' : 'Without a user, only clients on localhost can connect.';
    if (anonymous === 'loopback') return [h('p', {}, limit), h('button', { type: 'button', class: 'main', onclick: addUser }, 'Add a user for the device')];
    return h('p', {}, anonymous === 'everybody' ? 'Anyone can connect without a login. ' : 'The device needs a login. ', h('a', { href: to(['users']) }, 'Manage MQTT users'));
  }

  function draw() {
    const e = list.endpoints.find(({ id }) => id === listener.value);
    if (!e) return put(code, h('p', {}, 'The broker has no TCP, TLS or WebSocket listener.'));
    const [, bound = '', port = ''] = /^\[?(.*?)\]?:(\d+)$/.exec(e.address) ?? [];
    const [host, secure, web] = [hostOf(e, bound, list.addresses), e.protocol === 'tls' || e.protocol === 'wss', e.protocol.startsWith('ws')];
    const url = `${schemes[e.protocol]}://${host.includes(':') ? `[${host}]` : host}:${port}${web ? e.path || '/mqtt' : ''}`;
    if (web && language.value === 'mosquitto_pub') language.value = 'Node.js';
    put(steps,
      h('li', {}, h('b', {}, 'Login'), login(e), e.device_certificates && h('button', { type: 'button', onclick: addCertificate }, 'Add a device with a certificate')),
      h('li', {}, h('b', {}, 'Address'), snippet(url), h('small', {}, isLocal(bound) ? 'This listener accepts connections from localhost only.' : 'Behind NAT or in a container, use the published address and port.')),
      h('li', {}, h('b', {}, 'Encryption'), encryption(e, secure, list, enableTLS)));
    const files = e.device_certificates && certified || (e.client_certificate === 'required' ? 'device' : '');
    const user = added || (e.anonymous === 'nobody' || web && e.anonymous === 'loopback' ? 'USERNAME' : '');
    return put(code, h('div', { class: 'bar' }, h('b', {}, 'Publish a message with'), language),
      snippet(examples[language.value]?.({ e, host, port, url, secure, files, id: (e.device_certificates && certified) || added || 'my-device', user: files && e.device_certificates ? '' : user }) ?? ''),
      h('p', { class: 'quiet' }, 'While it runs, the device is listed under ', h('a', { href: to(['clients']) }, 'Clients'), '. Give each device its own client ID. The message appears under ', h('a', { href: to(['topics'], { topic: 'hello/world' }) }, 'Topics'), '. If the device cannot connect, see ',
        h('a', { href: to(['history', 'refused']) }, 'why it was refused'), '.'));
  }

  load().catch(() => { // an embedded broker does not have the route
    listener.hidden = true;
    put(code, h('p', {}, 'The ', h('a', { href: to(['server']) }, 'Server page'), ' lists the addresses that devices can connect to.'));
  });
  return h('section', { class: 'card connect', 'aria-label': title }, h('div', { class: 'bar' }, h('h2', {}, title), listener), steps, code);
}

/** @param {import('../main.js').View} view */
export const connect = ({ root, signal }) => put(root, h('p', {}, h('a', { href: to(['clients']) }, 'Clients')), h('h1', {}, 'Connect a device'), connectCard('Connection details', signal));
