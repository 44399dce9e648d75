// The Rules page: a table of the rules, the definition and recent results of the selected one, and a
// form for testing a message.

import { every, get, send } from '../api.js';
import { attempt } from '../dialog.js';
import { h, put, say } from '../dom.js';
import { drops, facts, gauge } from '../facts.js';
import { ago, count, counted, date, duration, now, rate, visible } from '../format.js';
import { messageForm, messageLine, outcomeList, reason, topicLink, verdict } from '../outcome.js';
import { remember, to } from '../route.js';
import { Table } from '../table.js';

/** @param {import('../main.js').View} view */
export function rules({ root, query, signal }) {
  const state = h('section', { class: 'state', 'aria-label': 'Status' }, 'Loading…');
  const list = h('div');
  const table = ruleTable(select, () => changed());
  table.element.hidden = true;
  const trial = messageForm('Run test', async (m) => outcomes((await send('POST', 'rules/try', { body: m })).outcomes));
  const all = h('div', { class: 'split', hidden: true }, list,
    h('section', { class: 'card beside', 'aria-label': 'Test a message' }, h('h2', {}, 'Test a message'),
      h('p', { class: 'quiet' }, 'Nothing is published, and rule state from earlier messages is ignored.'), trial.element));
  put(root, h('div', { class: 'bar title' }, h('h1', {}, 'Rules'), h('a', { class: 'button main', href: to(['rule']) }, 'Create rule')), state, table.element, all);
  /** @type {ReturnType<typeof card> | undefined} */
  let detail;
  /** @type {Row[]} */
  let rows = [];
  let selected = query.get('rule');
  function draw() {
    const row = rows.find((r) => r.name === selected) ?? rows[0];
    table.update(rows.map((r) => ({ ...r, selected: r === row })));
    table.element.hidden = all.hidden = !row;
    if (!row) return;
    if (detail?.name !== row.name) put(list, (detail = card(row.name, trial.load)).element);
    detail.update(row.running, row.written);
  }
  /** @param {string} name */
  function select(name) {
    selected = name;
    remember({ rule: name });
    draw();
    detail?.element.focus();
  }
  /** @type {API.WrittenRules} */
  let file;
  let fileDue = 0; // the broker reads the file on every request, so poll it less often
  const changed = () => {
    fileDue = 0;
    refresh();
  };
  const refresh = every(2000, signal, async () => {
    if (performance.now() >= fileDue) {
      file = await get('config/rules', {}, signal);
      fileDue = performance.now() + 10_000;
    }
    const found = (await get('rules', {}, signal)).rules;
    const [running, written] = [new Map(found.map((r) => [r.name, r])), new Map(file.rules.map((r) => [r.name, r]))];
    const names = new Set([...written.keys(), ...running.keys()]);
    put(state, summary(found, names.size), names.size > 0 && !!file.read_only && h('p', { class: 'quiet' }, `Rules cannot be changed here: ${file.read_only}.`));
    rows = [...names].map((name) => ({ name, running: running.get(name), written: written.get(name), changeable: !file.read_only }));
    draw();
  });
}

/**
 * The status summary: a list of problems, or a line that reports none.
 * @param {API.Rule[]} list the running rules
 * @param {number} total including disabled rules
 */
function summary(list, total) {
  if (total === 0) return h('p', {}, 'No rules are configured. Rules filter, transform and forward incoming messages, for example to raise an alarm, convert a unit or publish only changes.');
  if (list.length === 0) return h('p', {}, 'No rules are enabled.');
  const concerns = list.flatMap((r) => trouble(r).map((text) => h('li', { class: 'warn' }, `${r.name} ${text}`)));
  if (concerns.length > 0) return h('ul', {}, concerns);
  return h('p', { class: 'good' }, `Healthy. ${list.length === 1 ? 'The rule is running' : `${list.length === 2 ? 'Both' : `All ${list.length}`} rules are running`} without a significant backlog.`);
}

const failurePeriod = 3600_000; // the sample of recent messages can miss occasional failures

/** @param {API.Rule} r */
function trouble(r) {
  const list = [];
  const failing = r.recent.filter((o) => o.result === 'fails').length;
  if (failing > 0) list.push(r.recent.length === 1 ? 'failed on the last message.' : `failed on ${failing} of the last ${r.recent.length} messages.`);
  else if (r.failures?.some((f) => now() - Date.parse(f.at) < failurePeriod)) list.push(`has failed on ${count(r.failed)} of ${counted(r.matched, 'message')}, most recently within the last hour.`);
  if (r.paused) list.push(`sends to a paused bridge: ${counted(r.waiting, 'message')} queued.`);
  if (!r.connected && r.last_error) list.push(`has a target that is not accepting messages: ${counted(r.waiting, 'message')} queued.`);
  else if (r.refusing) list.push('has a target that rejects every message.');
  else if (r.waiting_maximum && r.waiting >= r.waiting_maximum / 2) list.push(`is falling behind: its queue is ${Math.round(100 * r.waiting / r.waiting_maximum)}% full.`);
  return list;
}

/**
 * One rule.
 * @param {string} name
 * @param {(m: API.RuleMessage) => void} load puts a message into the form
 */
function card(name, load) {
  const source = h('pre');
  const failed = failures(load);
  const does = facts();
  const figures = { matched: h('strong'), passed: h('strong'), failed: h('strong') };
  const speed = h('small', {}, 'matched');
  const figure = (/** @type {HTMLElement} */ value, /** @type {string} */ what) => h('div', {}, value, h('small', {}, what));
  const became = facts();
  const recent = examples(load);
  let known = '';
  /** @type {{at: number, matched: number} | undefined} */
  let before;
  const working = h('div', {}, does.element,
    h('div', { class: 'figures' }, h('div', {}, figures.matched, speed), figure(figures.passed, 'passed'), figure(figures.failed, 'failed')),
    became.element, failed.element, recent.element);
  return {
    name,
    element: h('section', { class: 'card rule', tabindex: '-1', 'aria-label': name }, h('h2', {}, name), source, working),
    /** @param {API.Rule | undefined} r @param {API.WrittenRule | undefined} written */
    update(r, written) {
      [working.hidden, source.hidden] = [!r, Boolean(r)];
      say(source, written?.text ?? '');
      if (!r) return;
      const text = JSON.stringify([r.filters, r.events, r.observers, r.watch, r.per, r.when, r.value, r.split, r.silence_seconds, r.window_seconds, r.every_seconds, r.to]);
      if (text !== known) does.update(described(r)); // redrawing would clear the text selection
      known = text;
      const now = { at: performance.now(), matched: r.matched };
      const seconds = before ? (now.at - before.at) / 1000 : 0;
      if (before && seconds > 0) say(speed, `matched, ${rate(Math.max(0, now.matched - before.matched) / seconds)}/s`);
      before = now;
      say(figures.matched, count(r.matched));
      say(figures.passed, count(r.passed));
      say(figures.failed, count(r.failed));
      figures.failed.className = r.failed > 0 ? 'bad' : '';
      became.update([
        r.waiting > 0 && ['Queued', gauge('Queued', r.waiting, r.waiting_maximum < 2 ** 31 - 1 ? r.waiting_maximum : 0, count)],
        r.waiting > 0 && !!r.oldest && ['Oldest message', ago(r.oldest)],
        !!r.keys && ['Keys in memory', count(r.keys)],
        !!r.limited && ['Limit reached', h('span', { class: 'bad' }, counted(r.limited, 'message'))],
        ...drops(r.dropped),
        (!r.connected || !!r.refusing) && !!r.last_error && ['Last error', h('span', { class: 'bad', title: date(r.last_error_at) }, `${ago(r.last_error_at)}: ${visible(r.last_error)}`)],
      ]);
      failed.update(r.failures ?? []);
      recent.update(r.recent);
    },
  };
}

/** @typedef {{name: string, running: API.Rule | undefined, written: API.WrittenRule | undefined, changeable: boolean, selected?: boolean}} Row */

/** @param {API.Rule} r @returns {[kind: string, text: string]} */
export const ruleStatus = (r) => (trouble(r).length > 0 ? ['warn', r.paused ? 'paused' : 'has problems'] : ['good', 'running']);

/** @param {Row} row @returns {[kind: string, text: string]} */
function rowStatus({ running, written, changeable }) {
  if (written ? written.enabled !== Boolean(running) : changeable) return ['warn', 'file changed; reload it'];
  return running ? ruleStatus(running) : ['quiet', 'disabled'];
}

/**
 * @param {(name: string) => void} select
 * @param {() => void} changed
 */
function ruleTable(select, changed) {
  const flip = (/** @type {API.WrittenRule} */ { name, enabled, etag }) => attempt(async () => {
    await send('PATCH', `config/rules/${encodeURIComponent(name)}`, { body: { enabled: !enabled }, headers: { 'If-Match': etag } });
    return `Rule ${name} ${enabled ? 'disabled' : 'enabled'}.`;
  }).then(changed);
  const counter = (/** @type {string} */ title, /** @type {'matched' | 'passed' | 'failed' | 'waiting'} */ key) => ({ title, kind: 'number wide', text: (/** @type {Row} */ r) => (r.running ? count(r.running[key]) : '–') });
  return new Table(/** @type {import('../table.js').Options<Row>} */ ({
    label: 'Rules', key: (r) => r.name,
    columns: [
      { title: 'Rule', text: (r) => String(r.selected), draw: (r) => h('button', { type: 'button', class: 'link id', 'aria-pressed': String(r.selected), onclick: () => select(r.name) }, r.name) },
      { title: 'Status', text: (r) => rowStatus(r)[1], draw: (r) => h('span', { class: rowStatus(r)[0] }, rowStatus(r)[1]) },
      { title: 'Topics', kind: 'word wide', text: (r) => r.running?.filters.map(visible).join(', ') ?? '' },
      counter('Matched', 'matched'), counter('Passed', 'passed'), counter('Failed', 'failed'), counter('Queued', 'waiting'),
      {
        title: 'Actions', kind: 'number', text: (r) => `${r.written?.etag} ${r.changeable}`,
        draw: ({ name, written, changeable }) => written && [
          h('button', { type: 'button', class: 'plain switch', role: 'switch', 'aria-label': `Enable ${name}`, 'aria-checked': String(written.enabled), disabled: !changeable, onclick: () => flip(written) }),
          h('a', { href: to(['rule', name]), 'aria-label': `${changeable ? 'Edit' : 'Test changes'}: ${name}` }, changeable ? 'Edit' : 'Test changes'),
        ],
      },
    ],
  }));
}

/**
 * A rule's distinct errors, each with a sample message.
 * @param {(m: API.RuleMessage) => void} load
 */
function failures(load) {
  const element = h('ul', { class: 'outcomes failures', 'aria-label': 'Failures' });
  let known = '';
  return {
    element,
    /** @param {NonNullable<API.Rule['failures']>} list */
    update(list) {
      const text = JSON.stringify(list);
      if (text === known || element.matches(':hover')) return; // do not replace a button under the pointer
      known = text;
      put(element, list.map((f) => h('li', {},
        h('p', {}, h('span', { class: 'bad' }, visible(f.error)), h('small', {}, ` ${counted(f.count, 'time')}, last at ${date(f.at)}`)),
        h('div', { class: 'failed' }, messageLine(f.message), h('button', { type: 'button', onclick: () => load(f.message) }, 'Show steps')))));
    },
  };
}

/**
 * A summary of a rule's configuration.
 * @param {API.Rule} r
 * @returns {import('../facts.js').Fact[]}
 */
function described(r) {
  const code = (/** @type {string | undefined} */ text) => h('code', {}, visible(text));
  return [
    ['Topics', h('ul', { class: 'plain-list' }, r.filters.map((f) => h('li', {}, topicLink(f))))],
    !!r.watch?.length && ['Watches', h('ul', { class: 'plain-list' }, r.watch.map((f) => h('li', {}, topicLink(f))))],
    !!r.window_seconds && ['Window', `${duration(r.window_seconds)}${r.every_seconds ? `, every ${duration(r.every_seconds)}` : ''}`],
    !!r.per && ['Grouped by', code(r.per)],
    !!r.when && ['Condition', code(r.when)],
    !!r.split && ['Split', code(r.split)],
    !!r.value && ['Value', code(r.value)],
    !!r.events && ['Events', r.events.join(', ')],
    !!r.observers && ['Observers', r.observers.join(', ')],
    !!r.silence_seconds && ['Silence', `${duration(r.silence_seconds)} without a message`],
    ['Targets', h('ul', { class: 'plain-list' }, r.to.map((t) => h('li', {},
      t.bridge ? [h('a', { href: to(['bridges']) }, t.bridge), t.topic ? ': ' : null, t.topic ? code(t.topic) : null] : t.alarm ? ['alarm: ', code(t.alarm)] : code(t.publish),
      t.retain && h('small', {}, ' retained'), !!t.key && h('small', {}, ' with key ', code(t.key)),
      !!t.payload && h('br'), !!t.payload && h('small', {}, 'payload: '), !!t.payload && code(t.payload))))],
  ];
}

/**
 * A sample of recent messages. The list pauses while a message is expanded.
 * @param {(m: API.RuleMessage) => void} load
 */
function examples(load) {
  const list = outcomeList(load);
  const note = h('p', { class: 'quiet' });
  return {
    element: h('div', { class: 'recent' }, note, list.element),
    /** @param {API.RuleOutcome[]} recent */
    update(recent) {
      say(note, recent.length === 0 ? 'No messages yet.' : list.held() ? 'Sample of recent messages (paused while one is expanded):' : 'Sample of recent messages:');
      if (!list.held()) list.update(recent);
    },
  };
}

/**
 * The results of the rules that match a message's topic, and a count of the other rules.
 * @param {API.RuleOutcome[]} list
 */
function outcomes(list) {
  const about = list.filter((o) => o.result !== 'other_topic');
  const others = list.length - about.length;
  return [
    h('ul', { class: 'outcomes' }, about.map((o) => h('li', {},
      h('b', {}, o.rule, ' '), verdict(o), reason(o)))),
    others > 0 && h('p', { class: 'quiet' }, about.length === 0 ? 'No rules match this topic.' : `${counted(others, 'rule')} ${others === 1 ? 'does' : 'do'} not match this topic.`),
  ];
}
