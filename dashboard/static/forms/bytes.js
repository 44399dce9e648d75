// The fields for a payload, which may be text, encoded bytes or a file.

import { h } from '../dom.js';

/** @typedef {{payload?: string, payload_base64?: string}} Payload */

const largestFile = 512 << 10; // as base64, it must fit into one request

/** @param {Uint8Array} data */
const base64 = (data) => btoa(Array.from(data, (b) => String.fromCharCode(b)).join(''));

/** @type {Record<string, [label: string, encode: (text: string) => Payload]>} */
const encodings = {
  text: ['Text', (text) => ({ payload: text })],
  crlf: ['Text with CR LF line endings', (text) => ({ payload: text.replaceAll('\n', '\r\n') })], // a text area has only line feeds
  hex: ['Hex', (text) => {
    const pairs = text.split(/[\s,:]+/).map((word) => word.replace(/^0x/i, ''));
    if (!pairs.every((word) => /^([\da-f]{2})*$/i.test(word))) throw new Error('The message is not valid hex. Enter two digits for each byte, such as 01 ff 0d.');
    return { payload_base64: base64(Uint8Array.from(pairs.join('').match(/../g) ?? [], (pair) => parseInt(pair, 16))) };
  }],
  base64: ['Base64', (text) => {
    try {
      return { payload_base64: btoa(atob(text)) };
    } catch (cause) {
      throw new Error('The message is not valid base64.', { cause });
    }
  }],
};

export function payloadFields() {
  const text = h('textarea', { rows: 4, spellcheck: 'false' });
  const file = h('input', { type: 'file', required: true });
  const format = h('select', { onchange: update }, Object.entries(encodings).map(([value, [label]]) => h('option', { value }, label)), h('option', { value: 'file' }, 'File'));
  const [textLabel, fileLabel] = [h('label', {}, 'Message', text), h('label', {}, 'File', file)];
  function update() {
    textLabel.hidden = format.value === 'file';
    fileLabel.hidden = file.disabled = !textLabel.hidden;
  }
  update();
  return {
    parts: [h('label', {}, 'Format', format), textLabel, fileLabel],
    /** @returns {Promise<Payload>} */
    async read() {
      const encode = encodings[format.value]?.[1];
      if (encode) return encode(text.value);
      const chosen = file.files?.[0] ?? new Blob();
      if (chosen.size > largestFile) throw new Error('The file is larger than 512 KiB. To publish it, use linnet pub -f.');
      return { payload_base64: base64(new Uint8Array(await chosen.arrayBuffer())) };
    },
    /** @param {Payload} m */
    load({ payload = '', payload_base64: encoded }) {
      format.value = encoded !== undefined ? 'base64' : payload.includes('\r') ? 'crlf' : 'text';
      text.value = encoded ?? payload;
      update();
    },
  };
}
