// Bulk actions on the selected clients of a list.

import { APIError, clientPath, get, send } from './api.js';
import { askBan } from './ban.js';
import { ask, attempt } from './dialog.js';
import { h, say } from './dom.js';
import { count, counted, visible } from './format.js';
import { isInternal } from './internal.js';
import { selection } from './selection.js';
import { tenancy } from './tenants/tenancy.js';

const most = 10_000;
const atOnce = 3; // a browser has six connections to a host

/**
 * @param {AbortSignal} signal
 * @param {() => void} changed called after a bulk action
 */
export function several(signal, changed) {
  const boxes = selection((/** @type {API.Client} */ c) => (isInternal(c) ? undefined : c.client_id), draw);
  const { chosen } = boxes;
  /** @type {API.Query<'GET', 'clients'>} */
  let filter = {};
  let total = 0;

  const state = h('b', { role: 'status' });
  const all = h('button', { type: 'button', class: 'link', onclick: () => attempt(chooseAll) });
  const element = h('fieldset', { class: 'bar chosen', hidden: true, 'aria-label': 'Selected clients' }, state, all,
    h('button', { type: 'button', onclick: disconnect }, 'Disconnect'),
    h('button', { type: 'button', class: 'danger', onclick: remove }, 'Delete sessions'),
    h('button', { type: 'button', onclick: forget }, 'Forget'),
    !tenancy.own && h('button', { type: 'button', class: 'danger', onclick: ban }, 'Ban'),
    h('button', { type: 'button', class: 'plain', onclick: boxes.clear }, 'Clear selection'));

  function draw() {
    if (element.disabled) return; // the bar is showing progress
    element.hidden = chosen.size === 0;
    say(state, `${count(chosen.size)} selected`);
    all.hidden = total <= chosen.size || total > most;
    say(all, `Select all ${count(total)}`);
  }

  async function chooseAll() {
    const asked = filter;
    let cursor = '';
    do {
      const found = await get('clients', { ...asked, recent: true, sort: 'client_id', cursor, limit: 1000 }, signal);
      if (asked !== filter) return;
      boxes.choose(found.clients.filter((c) => !isInternal(c)).map((c) => c.client_id), true);
      cursor = found.next ?? '';
    } while (cursor && chosen.size < most);
    all.hidden = true;
  }

  const them = () => counted(chosen.size, 'client');
  const among = () => h('p', {}, h('span', { class: 'id' }, [...chosen].slice(0, 5).map(visible).join(', ')), chosen.size > 5 && ` and ${count(chosen.size - 5)} more`);

  /** Ends a bulk action. @param {string} result */
  function finished(result) {
    boxes.clear();
    changed();
    return result;
  }

  function disconnect() {
    return attempt(async () => {
      const wanted = chosen.size;
      const { disconnected } = await send('POST', 'sessions/disconnect', { body: { client_ids: [...chosen] } });
      return finished(`${counted(disconnected, 'client')} disconnected${wanted > disconnected ? `, ${count(wanted - disconnected)} already gone` : ''}.`);
    });
  }

  function remove() {
    return attempt(async () => {
      const { deleted } = await send('POST', 'sessions/delete', { body: { client_ids: [...chosen] } });
      return finished(`${counted(deleted, 'session')} deleted.`);
    });
  }

  async function forget() {
    if (!await ask(`Forget ${them()}?`, [among(), h('p', {}, 'Those without a session will leave this list until they connect again.')], 'Forget')) return;
    await each('forgotten', (id) => send('POST', `${clientPath(id)}/forget`), 'kept because of a session');
  }

  function ban() {
    return askBan(`Ban ${them()}?`, [among()], async (how) => {
      const { banned } = await send('POST', 'bans/bulk', { body: { client_ids: [...chosen], ...how } });
      return finished(`${counted(banned, 'client')} banned.`);
    });
  }

  /**
   * Acts on each selected client. After a failure, the remaining clients stay selected.
   * @param {string} done the action's past participle, for the result message
   * @param {(id: string) => Promise<unknown>} act
   * @param {string} skipped describes the clients to which the action does not apply
   */
  async function each(done, act, skipped) {
    const left = [...chosen];
    const wanted = left.length;
    let [acted, away, failure] = [0, 0, ''];
    const work = async () => {
      for (let id; !failure && (id = left.pop()) !== undefined;) {
        try {
          await act(id);
          acted++;
        } catch (err) {
          if (!(err instanceof APIError) || (err.status !== 404 && err.status !== 409)) {
            failure = `${visible(id)}: ${err instanceof Error ? err.message : err}`;
            return;
          }
          away++;
        }
        chosen.delete(id);
        say(state, `${count(acted + away)} of ${count(wanted)}…`);
      }
    };
    element.disabled = true;
    await attempt(async () => {
      await Promise.all(Array.from({ length: atOnce }, work));
      const text = `${counted(acted, 'client')} ${done}${away ? `, ${count(away)} ${skipped}` : ''}.`;
      if (failure) throw new Error(`${text} Stopped at ${failure}`);
      return text;
    });
    element.disabled = false;
    boxes.update();
    changed();
  }

  return {
    element,
    column: boxes.column,
    /**
     * Synchronizes the selection with the table.
     * @param {number} matching the total on all pages; 0: unknown
     */
    update(matching) {
      total = matching;
      boxes.update();
    },
    /**
     * Clears the selection when the filter changes, so that actions never affect unlisted clients.
     * @param {API.Query<'GET', 'clients'>} next
     */
    select(next) {
      filter = next;
      total = 0;
      boxes.clear();
    },
  };
}
