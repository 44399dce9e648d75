// The Diagnose page: checks whether a message would reach a client, and why not.

import { get } from '../api.js';
import { h, put } from '../dom.js';
import { localTimes, visible } from '../format.js';
import { remember, to, toClient } from '../route.js';

/** @type {Record<string, [string, string]>} */
const verdicts = {
  delivered: ['good', 'The message would be delivered immediately.'],
  queued: ['warn', 'The message would be queued and delivered later.'],
  perhaps: ['warn', 'The message may be delivered. The checks below show what it depends on.'],
  not_delivered: ['bad', 'The message would not be delivered.'],
};

/** @type {Record<string, string>} */
const names = {
  publisher: 'Publisher', subscriber: 'Subscriber', session: 'Session', subscription: 'Subscription', shared: 'Shared subscription', connection: 'Connection', window: 'In-flight window',
  queue: 'Queue', size: 'Size', target: 'Target', consumer_group: 'Consumer group',
  login: 'Login', refused_login: 'Login', refused_subscription: 'Subscription', refused_publish: 'Refused publish', acl: 'ACL', lost: 'Dropped messages',
  publisher_state: 'Publisher', client_state: 'Client', lag: 'Lag', silence: 'Acknowledgments', alarm: 'Alarm', history: 'Message history', exclusive: 'Exclusive subscription',
};

/** @param {import('../main.js').View} view */
export function why({ root, query, signal, may }) {
  const field = (/** @type {string} */ name, /** @type {import('../dom.js').Attributes} */ attributes) => h('input', { name, value: query.get(name) ?? '', autocapitalize: 'none', spellcheck: 'false', ...attributes });
  const client = field('client', { placeholder: 'optional' });
  const topic = field('topic', { required: true, placeholder: 'home/kitchen/temperature' });
  const publisher = field('publisher', { placeholder: 'optional' });
  const qos = h('select', { name: 'qos' }, [0, 1, 2].map((n) => h('option', { value: n }, String(n))));
  qos.value = query.get('qos') ?? '1';
  const answer = h('section', { 'aria-live': 'polite' });

  async function find() {
    const asked = { client: client.value, topic: topic.value, publisher: publisher.value, qos: qos.value };
    remember(asked);
    try {
      const found = await get('why', { client_id: asked.client, topic: asked.topic, publisher: asked.publisher, qos: asked.qos }, signal);
      const [kind, text] = verdicts[found.verdict] ?? ['', found.verdict];
      put(answer,
        h('div', { class: 'state' }, h('p', { class: kind }, text)),
        h('ul', { class: 'findings' }, found.findings.map((/** @type {API.Finding} */ f) => (
          h('li', { class: f.warning ? 'warn' : f.ok ? 'good' : 'bad' },
            h('b', {}, f.warning ? '! ' : f.ok ? '✓ ' : '✗ ', names[f.check] ?? f.check), h('span', {}, visible(localTimes(f.text))), f.ok ? null : mend(f, asked, may('admin')))))));
    } catch (err) {
      if (!signal.aborted) put(answer, h('p', { class: 'bad' }, err instanceof Error ? err.message : String(err)));
    }
  }
  put(root, h('h1', {}, 'Diagnose delivery'),
    h('form', { class: 'card form', onsubmit: () => { find(); } },
      h('label', {}, 'Subscriber client ID', client), h('label', {}, 'Topic', topic),
      h('label', {}, 'Publisher client ID', publisher), h('label', {}, 'QoS', qos), h('button', { class: 'main' }, 'Check delivery')),
    answer);
  if (topic.value) find();
  else topic.focus();
}

/**
 * A link to the page where a failed check can be fixed.
 * @param {API.Finding} finding
 * @param {{client: string, topic: string, publisher: string}} asked
 * @param {boolean} admin
 */
function mend({ check, denied }, asked, admin) {
  if (denied && admin) {
    const client = denied === 'publish' ? asked.publisher : asked.client;
    return h('a', { href: to(['access'], { client, topic: asked.topic, action: denied }) }, 'Test the ACL');
  }
  if (check === 'alarm') return h('a', { href: to(['alarms']) }, 'View alarms');
  if (asked.publisher && check.includes('publish')) return h('a', { href: toClient(asked.publisher) }, 'View publisher');
  if (!asked.client) return h('a', { href: to(['subscriptions']) }, 'View subscriptions');
  if (check === 'session') return h('a', { href: to(['clients'], { search: asked.client }) }, 'Search for similar client IDs');
  return h('a', { href: toClient(asked.client) }, check === 'subscription' ? 'Manage subscriptions' : 'View client');
}
