// Lost messages and refused requests, which the broker counts across reconnects and restarts.

import { every, get } from './api.js';
import { h } from './dom.js';
import { clientLink, dropReason } from './facts.js';
import { ago, count, date, visible } from './format.js';
import { Table } from './table.js';

/** @param {API.RefusedRequest} [r] */
const request = (r) => (r ? `${r.action} to ${visible(r.topic)}` : '–');

/**
 * The lost messages, followed by the withheld ones, whose reason names their topics.
 * @param {Partial<API.ClientDrops>} [drops]
 */
function discarded({ lost = [], withheld, withheld_topics: topics } = {}) {
  const reason = `withheld by the ACL${topics ? ` (${visible(topics.join(', '))})` : ''}`;
  return withheld ? [...lost, { ...withheld, reason }] : lost;
}

/** @type {import('./past.js').Kind<API.ClientDrops>} */
export const droppedMessages = {
  label: 'Dropped messages', hint: 'Client or refused topic', empty: 'No client has lost a message.', key: (c) => c.client_id,
  columns: [
    { title: 'Client', text: (c) => c.client_id, draw: (c) => clientLink(c.client_id) },
    { title: 'Dropped', kind: 'prose', text: (c) => discarded(c).map((l) => `${count(l.count)}: ${dropReason(l.reason)}`).join('; ') || '0' },
    { title: 'Last refusal', kind: 'wide', text: (c) => request(c.refused[0]) },
    { title: 'Last', kind: 'word', text: (c) => ago(c.last) },
  ],
  find: async (search, limit, signal) => (await get('drops', { search, limit }, signal)).clients,
};

/**
 * Cards with the drops and refusals of a client, or with the totals of the broker. Empty cards are hidden.
 * @param {AbortSignal} signal
 * @param {string} [id]
 */
export function dropCards(signal, id = '') {
  const lost = new Table(/** @type {import('./table.js').Options<API.DropCount>} */ ({
    label: 'Dropped messages by reason', key: (l) => l.reason,
    columns: [
      { title: 'Reason', kind: 'prose', text: (l) => dropReason(l.reason) }, { title: 'Count', kind: 'number', text: (l) => count(l.count) },
      { title: 'First', kind: 'word wide', text: (l) => date(l.first) }, { title: 'Last', text: (l) => date(l.last) },
    ],
  }));
  const refused = new Table(/** @type {import('./table.js').Options<API.RefusedRequest>} */ ({
    label: 'Refused requests', key: (r) => r.action + r.topic,
    columns: [
      { title: 'Request', text: request }, { title: 'Reason', kind: 'prose', text: (r) => visible(r.reason) },
      { title: 'Count', kind: 'number', text: (r) => count(r.count) }, { title: 'Last', kind: 'word wide', text: (r) => date(r.last) },
    ],
  }));
  const lostCard = h('section', { class: 'card', hidden: true }, h('h2', {}, id ? 'Dropped messages, including earlier sessions' : 'Totals by reason'), lost.element);
  const refusedCard = h('section', { class: 'card', hidden: true }, h('h2', {}, 'Refused publishes and subscriptions'), refused.element);
  every(5000, signal, async () => {
    const found = await get('drops', { client_id: id, limit: 1 }, signal);
    const shown = id ? found.clients[0] : { ...found, lost: found.reasons, refused: [] };
    lost.update(discarded(shown));
    refused.update(shown?.refused ?? []);
    lostCard.hidden = !discarded(shown).length;
    refusedCard.hidden = !shown?.refused?.length;
  });
  return [lostCard, refusedCard];
}
