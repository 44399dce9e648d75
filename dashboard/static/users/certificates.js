// A user's certificates from the broker's CA: listing, issuing and revoking them.

import { get, send } from '../api.js';
import { askAndSave, attempt } from '../dialog.js';
import { h } from '../dom.js';
import { date, now, visible } from '../format.js';
import { Table } from '../table.js';
import { verbatim } from './fields.js';

/** @param {string} name @param {string} pem */
export const pemLink = (name, pem, label = `Download ${name}`) => h('a', { class: 'button', download: name, href: `data:application/x-pem-file,${encodeURIComponent(pem)}` }, label);

/** @param {{expires: string}} c */
export const expiry = (c) => date(c.expires) + (Date.parse(c.expires) < now() ? ' (expired)' : '');

/** @param {API.DeviceCertificate} c */
export const lastUse = (c) => (c.replaced ? 'replaced' : date(c.last_used));

/** Shows the files until the dialog is closed. @param {API.IssuedCertificate} issued */
function deliver({ username, certificate, private_key: key, ca_certificate: ca, expires }) {
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', { 'aria-labelledby': 'issued', onclose: () => dialog.remove() }, h('h2', { id: 'issued' }, `Certificate for ${visible(username)}`),
    h('div', { class: 'stack' }, h('p', {}, `Copy these files to the device. The certificate is valid until ${date(expires)}.`, key && ' The broker does not keep the private key, so download it now.'),
      pemLink(`${username}.pem`, certificate), key && pemLink(`${username}.key`, key), pemLink('ca.pem', ca)),
    h('div', { class: 'actions' }, h('button', { type: 'button', class: 'main', onclick: () => dialog.close() }, 'Done')));
  document.body.append(dialog);
  dialog.showModal();
}

/** Asks how to issue a certificate, offers its files, and resolves to whether it was issued. @param {string} username */
export function issueCertificate(username) {
  const days = h('input', { type: 'number', min: 1, max: 36500, placeholder: 'As long as the CA' });
  const csr = h('textarea', { ...verbatim, rows: 3, placeholder: '-----BEGIN CERTIFICATE REQUEST-----' });
  const rsa = h('input', { type: 'checkbox' });
  return askAndSave('Issue certificate', [
    h('p', {}, `The device logs in as ${visible(username)}, without a password.`), h('label', {}, 'Validity in days', days),
    h('label', {}, 'Signing request (optional)', csr, h('small', {}, 'With a CSR, the device keeps its own private key. Otherwise, the broker generates one.')),
    h('label', { class: 'check' }, rsa, 'RSA key, for devices without ECDSA'),
  ], async () => deliver(await send('POST', 'certificates', { body: { username, ...days.value && { days: days.valueAsNumber }, rsa: rsa.checked, csr: csr.value.trim() } })), 'Issue');
}

/**
 * @param {string} username
 * @param {() => void} changed is called after the user's record has changed
 */
export function certificatesCard(username, changed) {
  const revoke = async (/** @type {API.DeviceCertificate} */ { serial }) => {
    await send('DELETE', 'certificates', { query: { username, serial } });
    changed();
    return 'Certificate revoked.';
  };
  const table = new Table(/** @type {import('../table.js').Options<API.DeviceCertificate>} */ ({
    label: 'Certificates', key: (c) => c.serial,
    columns: [
      { title: 'Serial', text: (c) => c.serial, draw: (c) => [c.serial, h('small', { class: 'detail-line' }, `Issued ${date(c.issued)}`)] },
      { title: 'Expires', text: expiry }, { title: 'Last used', text: lastUse },
      { title: 'Actions', kind: 'number', text: () => 'x', draw: (c) => h('button', { type: 'button', class: 'plain', 'aria-label': 'Revoke certificate', onclick: () => attempt(() => revoke(c)) }, 'Revoke') },
    ],
  }));
  table.element.classList.add('dense');
  const card = h('section', { class: 'card' }, h('div', { class: 'bar' }, h('h2', {}, 'Device certificates'),
    h('button', { type: 'button', onclick: () => issueCertificate(username).then((issued) => issued && changed()) }, 'Issue certificate')), table.element);
  get('certificates', { username }).then(({ certificates }) => table.update(certificates, 'None from the broker’s CA.'), () => card.remove()); // an embedded broker has no CA
  return card;
}
