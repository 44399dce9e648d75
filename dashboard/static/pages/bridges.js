// The Bridges page: the state, backlog and dropped messages of each bridge, and the
// dead-letter queues and sources.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put } from '../dom.js';
import { drops, facts, gauge } from '../facts.js';
import { ago, bytes, count, counted, date, duration, now, rate, visible } from '../format.js';
import { to } from '../route.js';
import { verdict } from '../verdict.js';
import { refusedCard } from './refused.js';
import { progress } from './sites.js';
import { sourcesCard } from './sources.js';

/** @type {Record<string, string>} */
export const kinds = { mqtt: 'MQTT broker', kafka: 'Kafka', rabbitmq: 'RabbitMQ', rocketmq: 'RocketMQ', http: 'HTTP', sql: 'SQL', file: 'Files' };

/** The alarms about problems that no bridge's status shows. */
const alarmNames = ['empty_placeholder', 'orphaned_queue'];

/** @param {import('../main.js').View} view */
export function bridges(view) {
  const { root, signal } = view;
  const state = h('section', { class: 'state', 'aria-label': 'Status' }, 'Loading…');
  const list = h('div', { class: 'halves' });
  const aside = h('div');
  const sourceList = sourcesCard();
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Bridges'), view.may('admin') && h('a', { class: 'button main', href: to(['bridge']) }, 'Create bridge')),
    state, list, aside, sourceList.element);
  /** @type {Map<string, ReturnType<typeof refusedCard>>} */
  const refusedCards = new Map();
  /** @type {Map<string, ReturnType<typeof card>>} */
  const cards = new Map();
  const refresh = every(2000, signal, async () => {
    const found = (await get('bridges', {}, signal)).bridges;
    /** @type {API.RefusedCount[]} */
    const refused = (await get('refused', {}, signal)).bridges.filter((c) => c.messages > 0 || c.discarded > 0);
    /** @type {API.Source[]} */
    const sources = (await get('sources', {}, signal)).sources;
    const alarms = (await Promise.all(alarmNames.map((search) => get('alarms', { search }, signal)))).flatMap((list, i) => list.alarms.filter((a) => a.name === alarmNames[i] && !a.muted_until));
    const status = summary(found, refused, sources);
    put(state, alarms.length > 0 ? [verdict([], alarms), !status.matches('.good') && status] : status);
    sourceList.update(sources);
    for (const [name, known] of cards) known.element.hidden = !found.some((b) => b.name === name);
    for (const bridge of found) {
      const known = cards.get(bridge.name) ?? card(view, bridge.name, () => refresh());
      if (!cards.has(bridge.name)) list.append(known.element);
      cards.set(bridge.name, known);
      known.update(bridge);
    }
    for (const [name, known] of refusedCards) known.element.hidden = !refused.some((c) => c.name === name);
    for (const c of refused) {
      const known = refusedCards.get(c.name) ?? refusedCard(view, c.name, () => refresh());
      if (!refusedCards.has(c.name)) aside.append(known.element);
      refusedCards.set(c.name, known);
      await known.update(c);
    }
  });
}

/**
 * The status summary: a list of problems, or a line that reports none.
 * @param {API.Bridge[]} list
 * @param {API.RefusedCount[]} refused
 * @param {API.Source[]} sources
 */
function summary(list, refused, sources) {
  const kept = refused.filter((c) => c.messages > 0);
  if (list.length + kept.length + sources.length === 0) {
    return h('p', {}, 'No bridges are configured. A bridge forwards messages to another MQTT broker, Kafka, RabbitMQ, RocketMQ, an HTTP endpoint, a database or files.');
  }
  const concerns = list.filter((b) => b.paused || !working(b) || fullness(b) >= 0.5);
  const idle = sources.filter((s) => !s.connected);
  const targets = list.filter((b) => mainName(b.name) === b.name).length;
  const answering = targets === 1 ? ' The target is connected.' : ` ${targets === 2 ? 'Both' : `All ${targets}`} targets are connected.`;
  if (concerns.length + kept.length + idle.length === 0) return h('p', { class: 'good' }, `Healthy.${list.length > 0 ? answering : ''}`);
  return h('ul', {}, concerns.map((b) => h('li', { class: working(b) || b.paused ? 'warn' : 'bad' }, `${b.name} ${trouble(b)}`)),
    kept.map((c) => h('li', { class: 'warn' }, `${c.name} has ${counted(c.messages, 'message')} in its dead-letter queue.`)),
    idle.map((s) => h('li', { class: 'bad' }, `Source ${s.name} is not receiving records.`)));
}

/**
 * The name of the bridge that a queue belongs to. That of a priority queue has a suffix.
 * @param {string} queue
 */
const mainName = (queue) => queue.replace(/~high$/, '');

/** @param {API.Bridge} b */
const working = (b) => b.connected && !b.refusing;

/** @param {API.Bridge} b */
const fullness = (b) => Math.max(b.waiting / b.waiting_maximum, b.waiting_bytes / b.waiting_bytes_maximum);

/** @param {API.Bridge} b @returns {[kind: string, text: string]} */
export function bridgeStatus(b) {
  if (b.paused) return ['warn', 'paused'];
  if (!working(b)) return ['bad', b.refusing ? 'rejected' : b.degraded ? 'degraded' : 'not connected'];
  return fullness(b) >= 0.5 ? ['warn', 'falling behind'] : ['good', 'connected'];
}

/** @param {API.Bridge} b */
function trouble(b) {
  const waits = b.waiting ? `${counted(b.waiting, 'message')} queued` : 'no messages queued';
  if (b.paused) return `is paused: ${waits}.`;
  if (b.degraded) return 'is connected, but some messages are not forwarded.';
  if (!b.connected) return `is not connected: ${waits}.`;
  if (b.refusing) return `has a target that rejects every message: ${waits}.`;
  return `is falling behind: its queue is ${Math.round(fullness(b) * 100)}% full.`;
}

/**
 * One bridge.
 * @param {import('../main.js').View} view
 * @param {string} name
 * @param {() => void} refresh
 */
function card({ may }, name, refresh) {
  const list = facts();
  const dot = h('span', { class: 'dot' });
  const path = /** @type {const} */ (`bridges/${encodeURIComponent(name)}`);
  let paused = false;
  const pause = h('button', {
    type: 'button', onclick: () => attempt(async () => {
      await send('POST', `${path}/${paused ? 'resume' : 'pause'}`);
      refresh();
    }),
  }, 'Pause');
  const tryNow = h('button', {
    type: 'button', onclick: () => attempt(async () => {
      const came = await send('POST', `${path}/try`);
      refresh();
      if (!came.connected) throw new Error(came.error);
      return `${name} is connected.`;
    }),
  }, 'Retry now');
  /** @type {{at: number, forwarded: number, received: number} | undefined} */
  let before;
  return {
    element: h('section', { class: 'card', 'aria-label': name },
      h('div', { class: 'bar' }, h('h2', {}, dot, name), may('admin') && [tryNow, pause, h('a', { class: 'button', href: to(['bridge', mainName(name)]), 'aria-label': `Edit: ${name}` }, 'Edit')]),
      list.element),
    /** @param {API.Bridge} b */
    update(b) {
      const now = { at: performance.now(), forwarded: b.total_forwarded ?? 0, received: b.received };
      const seconds = before ? (now.at - before.at) / 1000 : 0;
      /** @param {'forwarded' | 'received'} what */
      const flow = (what) => `${count(now[what])}${before && seconds > 0 ? `, ${rate(Math.max(0, now[what] - before[what]) / seconds)}/s` : ''}`;
      paused = b.paused;
      pause.textContent = paused ? 'Resume' : 'Pause';
      tryNow.hidden = working(b);
      dot.className = `dot ${working(b) ? 'on' : 'off'}`;
      list.update([
        ['Target', kinds[b.target] ?? b.target],
        !!b.addresses && ['Address', lines(b.addresses)],
        !!b.filters && ['Topics', lines(b.filters)],
        ['Status', h('span', { class: b.paused ? 'warn' : working(b) ? 'good' : 'bad' }, standing(b))],
        ['Queued', gauge('Queued', b.waiting, b.waiting_maximum < 2 ** 31 - 1 ? b.waiting_maximum : 0, count)],
        b.paused && b.inflight > 0 && ['Still being sent', counted(b.inflight, 'message')],
        !!b.deferred && ['Waiting for a retry', `${counted(b.deferred, 'message')} that the target has refused`],
        b.waiting_bytes > 0 && ['Queue size', gauge('Queue size', b.waiting_bytes, b.waiting_bytes_maximum, bytes)],
        !!b.backlog_rate && ['Catching up', progress(b)],
        b.waiting > 0 && !!b.oldest && ['Oldest message', ago(b.oldest)],
        ['Forwarded', flow('forwarded')],
        (b.target === 'mqtt' || b.received > 0) && ['Received', flow('received')],
        ...drops({ ...b.dropped, refused: 0 }),
        (!!b.dropped['refused'] || b.refused > 0) && ['Rejected', h('span', { class: b.refused > 0 && 'bad' }, `${count(b.dropped['refused'] ?? 0)} in total, ${count(b.refused)} in the dead-letter queue`)],
        !!b.last_error && ['Last error', h('span', { title: date(b.last_error_at) }, `${ago(b.last_error_at)}: ${visible(b.last_error)}`)],
      ]);
      before = now;
    },
  };
}

/** @param {string[]} all */
const lines = (all) => h('ul', { class: 'plain-list' }, all.map((text) => h('li', { class: 'id' }, visible(text))));

/** @param {API.Bridge} b */
function standing(b) {
  if (b.degraded) return `${b.paused ? 'paused, ' : ''}degraded`;
  if (b.connected && b.refusing) return `${b.paused ? 'paused, ' : ''}the target rejects every message`;
  const answers = b.connected ? 'connected' : 'not connected';
  const since = b.since ? ` for ${duration(Math.max(1, Math.floor((now() - Date.parse(b.since)) / 1000)))}` : '';
  return `${b.paused ? 'paused, ' : ''}${answers}${since}`;
}
