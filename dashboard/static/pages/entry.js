// The editors for a bridge, a message history and a consumer group.

import { send } from '../api.js';
import { h, put } from '../dom.js';
import { entryEditor, entryPage } from '../editor.js';
import { entryError } from '../forms/fields.js';
import { bridgePreview } from '../forms/preview.js';
import { to } from '../route.js';
import { kinds } from './bridges.js';

/** @typedef {import('../editor.js').List & {page: 'bridges' | 'histories' | 'consumers'}} List */

/** @type {List} */
const bridges = { noun: 'Bridge', key: 'bridges', page: 'bridges', title: 'Bridges' };
/** @type {List} */
const histories = { noun: 'History', key: 'history', page: 'histories', title: 'Message history' };
/** @type {List} */
const consumers = { noun: 'Consumer group', key: 'consumers', page: 'consumers', title: 'Consumer groups', selected: (name) => to(['consumers', name]) };

/** @type {Record<string, string[]>} */
const targets = {
  mqtt: ['addresses: [mqtts://broker.example.com:8883]', 'topics:', '  - {filter: FILTER, direction: out}'],
  kafka: ['brokers: [kafka.example.com:9092]', 'topic: mqtt'],
  rabbitmq: ['addresses: [rabbitmq.example.com:5672]', 'username: linnet', 'password: ""', 'exchange: amq.topic'],
  rocketmq: ['endpoints: [rocketmq.example.com:8081]', 'topic: mqtt'],
  http: ['url: https://example.com/mqtt'],
  sql: ['url: postgres://user:password@db.example.com/database', 'statement: |-', '  INSERT INTO readings (at, topic, value)', '  VALUES (${at}, ${topic}, ${payload})'],
  file: ['subdirectory: sensors'],
};

/** @param {string} kind @param {string} filter */
const template = (kind, filter) => `name: to-${kind}\n${kind === 'mqtt' ? '' : 'filters: [FILTER]\n'}${kind}:\n  ${targets[kind]?.join('\n  ')}\n`.replace('FILTER', () => JSON.stringify(filter));

/** @type {import('../forms/fields.js').Layout} */
const bridgeLayout = {
  primary: (path) => /^(name|filters|\w+\.(url|addresses|brokers|endpoints|username|password|statement|body|header|topics?)|mqtt\.topics\.(filter|direction|remote_prefix))$/.test(path),
  omit: (path, values) => (path in targets ? Object.keys(targets).some((kind) => kind in values) : 'mqtt' in values && (path === 'filters' || path === 'events')),
};

/** @param {string} page @param {string} text */
const manual = (page, text) => h('a', { href: `docs/${page}`, target: 'linnet-manual' }, text);

/** @param {import('../main.js').View} view */
export const bridge = (view) => entryPage(view, bridges, (file, written) => {
  const test = testCard(bridges, written?.name, 'Test connection', 'Checks the settings and connects to the target. Nothing is saved, and no message is sent.');
  const filter = view.query.get('filter') ?? 'sensors/#';
  let chosen = 'mqtt';
  const editor = entryEditor({
    list: bridges, file, written, example: template(chosen, filter), signal: view.signal, layout: bridgeLayout, concerns: () => preview.warnings(),
    changed() {
      test.clear();
      preview.changed();
    },
  });
  /** @type {ReturnType<typeof bridgePreview>} */
  const preview = bridgePreview(editor, written?.name, !file.read_only, view.signal);
  const kind = h('select', {}, Object.keys(targets).map((value) => h('option', { value }, value === 'sql' ? 'PostgreSQL, MySQL or MariaDB' : kinds[value])));
  kind.value = chosen = Object.keys(targets).find((target) => editor.text().includes(`\n${target}:`)) ?? chosen; // of a restored draft
  kind.addEventListener('change', async () => {
    if (await editor.replace(template(kind.value, filter))) chosen = kind.value;
    kind.value = chosen;
  });
  return h('div', { class: 'split even' }, editor.card({
    above: !written && h('p', {}, h('label', {}, 'Target', kind)),
    hint: ['Saved secrets appear as ***. If you change the address, enter them again. The manual lists ', manual('configuration-reference.html#bridges', 'all settings'), '.'],
  }), h('div', { class: 'beside' }, preview.element, test.card(editor.current)));
});

/** @param {import('../main.js').View} view */
export const messageHistory = (view) => entryPage(view, histories, (file, written) => {
  const test = testCard(histories, written?.name, 'Test settings', 'Checks the settings, and warns about overlapping filters and lower retention limits. Nothing is saved.');
  const example = `name: sensors\nfilters: [${JSON.stringify(view.query.get('filter') ?? 'sensors/#')}]\nkeep:\n  age: 7d\n`;
  const editor = entryEditor({ list: histories, file, written, example, signal: view.signal, layout: {}, changed: test.clear });
  return h('div', { class: 'split even' }, editor.card({
    hint: ['Lowering a limit permanently deletes the messages that exceed it. The manual explains the ', manual('history.html', 'retention limits'), '.'],
  }), test.card(editor.current));
});

/** @param {import('../main.js').View} view */
export const consumerGroup = (view) => entryPage(view, consumers, (file, written) => {
  const test = testCard(consumers, written?.name, 'Test settings', 'Checks the settings, and warns if the group would start empty or lose messages. Nothing is saved.');
  const example = `name: ingest\nfilter: ${JSON.stringify(view.query.get('filter') ?? 'sensors/#')}\norder: topic\nupgrade_qos: true\n`;
  const editor = entryEditor({ list: consumers, file, written, example, signal: view.signal, layout: {}, changed: test.clear });
  return h('div', { class: 'split even' }, editor.card({
    hint: ['Workers subscribe to $share/NAME/FILTER. The manual explains ', manual('consumers.html', 'order, limits and dead letters'), '.'],
  }), test.card(editor.current));
});

/**
 * @param {List} list
 * @param {string | undefined} replaces the name of the entry that is being edited
 * @param {string} action the button label
 * @param {string} about
 */
function testCard(list, replaces, action, about) {
  const result = h('div', { role: 'status' });
  let latest = 0; // results for an earlier text are ignored
  /** @param {Promise<string>} text */
  async function run(text) {
    const own = ++latest;
    put(result, h('p', {}, 'Testing…'));
    try {
      const done = await send('POST', `config/${list.page}/test`, { body: { text: await text, replaces } });
      if (own === latest) put(result, h('p', { class: done.ok ? 'good' : 'bad' }, done.detail), done.warnings?.map((w) => h('p', { class: 'warn' }, w)));
    } catch (err) {
      if (own === latest) put(result, entryError(err, document));
    }
  }
  return {
    clear() {
      latest++;
      put(result);
    },
    /** @param {() => Promise<string>} text */
    card: (text) => h('section', { class: 'card', 'aria-label': 'Test' },
      h('div', { class: 'bar' }, h('h2', {}, 'Test'), h('button', { type: 'button', onclick: () => { run(text()); } }, action)), h('p', { class: 'quiet' }, about), result),
  };
}
