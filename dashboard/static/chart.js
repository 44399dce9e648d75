// A time series chart with a table of its values.

import { durationStep, roundStep, timeTicks, valueTicks } from './axis.js';
import { h, put, svg } from './dom.js';
import { duration, moment, visible } from './format.js';
import { Table } from './table.js';

/**
 * @template P
 * @typedef {object} Line
 * @property {string} name
 * @property {(point: P) => number} value NaN: not measured
 */

const top = 8;

/**
 * Fills a dropdown with the fields of a payload that can be plotted. It is hidden if there is no choice.
 * @param {HTMLSelectElement} select
 * @param {string[]} fields
 * @param {string} chosen
 */
export function offerFields(select, fields, chosen) {
  const all = chosen && !fields.includes(chosen) ? [chosen, ...fields] : fields;
  select.hidden = all.length < 2;
  if (all.join('\n') !== Array.from(select.options, (o) => o.value).join('\n')) { // the dropdown may be open
    put(select, all.map((value) => h('option', { value }, value === '.' ? 'Entire payload' : visible(value))));
  }
  if (select.value !== chosen) select.value = chosen;
}

/**
 * The field to plot unless the user selects one: the first that is not a time or a sequence number.
 * @param {string[]} fields
 */
export const defaultField = (fields) => fields.find((f) => !/(^|[._])(at|ts|time|timestamp|date|epoch|millis|seq|id)(_?[mun]?s)?$/i.test(f.replace(/([a-z])([A-Z])/g, '$1_$2'))) ?? fields[0] ?? '';

/** @template {{at: string, seconds?: number}} [P=API.Point] */
export class Chart {
  /**
   * @param {string} title with the unit
   * @param {Line<P>[]} lines two at most
   * @param {(n: number) => string} format
   * @param {{values?: boolean, bars?: boolean, columns?: Line<P>[]}} [options] values: the chart shows values from payloads, so its axis
   *   need not include zero and its table starts open; bars: the points of its one line count events; columns: more columns for the table
   */
  constructor(title, lines, format, { values = false, bars = false, columns = [] } = {}) {
    this.bars = bars;
    this.fromZero = !values;
    this.title = title;
    this.lines = lines;
    this.format = format;
    this.label = (/** @type {number} */ n) => (Number.isNaN(n) ? '–' : format(n));
    /** @type {P[]} */
    this.points = [];
    this.drawing = svg('svg', { role: 'img' });
    this.heading = h('h2', {}, title);
    this.reading = h('span', { class: 'reading' });
    const legend = lines.map((line, i) => h('span', { class: `legend line${i}` }, line.name));
    this.table = new Table(/** @type {import('./table.js').Options<[number, P]>} */ ({
      label: title, key: ([i]) => String(i),
      columns: [
        { title: 'Time', kind: 'word', text: ([, p]) => moment(p.at) },
        ...[...lines, ...columns].map((l) => ({ title: l.name, kind: 'number', text: (/** @type {[number, P]} */ [, p]) => this.label(l.value(p)) })),
      ],
    }));
    this.toggle = h('button', { type: 'button', class: 'plain', 'aria-label': `Table: ${title}`, onclick: () => this.showTable(Boolean(this.table.element.hidden)) }, 'Table');
    this.showTable(values);
    this.element = h('figure', { class: 'card chart' },
      h('figcaption', {}, this.heading, this.reading, lines.length > 1 ? legend : null, this.toggle),
      h('div', { class: 'plot' }, this.drawing, this.table.element));
    this.drawing.addEventListener('pointermove', (e) => this.read(e.offsetX));
    this.drawing.addEventListener('pointerleave', () => this.read(-1));
    this.size = new ResizeObserver(() => this.draw());
    this.size.observe(this.drawing);
  }

  /** @param {string} field the plotted field of the payloads, or "." for the entire payload */
  nameField(field) {
    this.heading.textContent = field === '.' ? this.title : `${this.title}: ${visible(field)}`;
  }

  /** @param {P[]} points oldest first */
  update(points) {
    this.points = points;
    this.draw();
    this.fillTable();
  }

  /** @param {boolean} open */
  showTable(open) {
    this.table.element.hidden = !open;
    this.toggle.setAttribute('aria-expanded', String(open));
    this.fillTable();
  }

  fillTable() {
    this.table.update(this.table.element.hidden ? [] : [...[...this.points].reverse().entries()]);
  }

  draw() {
    const width = this.drawing.clientWidth;
    const first = this.points[0];
    const last = this.points.at(-1);
    if (!width) return;
    if (!first || !last) {
      put(this.drawing);
      this.drawing.setAttribute('aria-label', `${this.title}: no data yet`);
      this.reading.textContent = 'no data yet';
      return;
    }
    const em = parseFloat(getComputedStyle(this.drawing).fontSize); // scale with the font size
    const [height, bottom] = [11 * em, 1.5 * em];
    this.drawing.setAttribute('height', String(height));
    const start = (/** @type {P} */ p) => Date.parse(p.at) - (this.bars ? 1000 * (p.seconds ?? 0) : 0);
    const from = start(first);
    const span = Math.max(1, Date.parse(last.at) - from);
    const values = this.points.flatMap((p) => this.lines.map((l) => l.value(p))).filter(Number.isFinite);
    if (this.fromZero) values.push(0);
    const ticks = valueTicks(Math.min(...values), Math.max(...values), this.format, this.format === duration ? durationStep : roundStep);
    const [least, most] = [Math.min(...ticks), Math.max(...ticks)];
    const left = 8 + 0.52 * em * Math.max(this.fromZero ? 7 : 3, ...ticks.map((n) => this.format(n).length));
    const x = (/** @type {number} */ at) => left + (at - from) / span * (width - left - 4);
    this.x = (/** @type {P} */ p) => x(Date.parse(p.at));
    const y = (/** @type {number} */ n) => top + (most - n) / (most - least) * (height - top - bottom);
    const marks = ticks.map((n) => [
      svg('line', { class: 'grid', x1: left, x2: width, y1: y(n), y2: y(n) }),
      svg('text', { x: left - 8, y: y(n) + 4, 'text-anchor': 'end' }, this.format(n)),
    ]);
    const times = timeTicks(from, span, (width - left) / (4.8 * em)).flatMap(({ at, label }) => [
      svg('line', { class: 'grid', x1: x(at), x2: x(at), y1: y(least), y2: y(least) + 5 }),
      svg('text', { x: Math.min(x(at), width - 0.25 * em * label.length), y: height - 4, 'text-anchor': 'middle' }, label),
    ]);
    const bar = (/** @type {P} */ p, /** @type {number} */ n) => `M${x(start(p)).toFixed(1)} ${y(0)}V${y(n)}h${Math.max(1.5, x(Date.parse(p.at)) - x(start(p)) - 1).toFixed(1)}V${y(0)}Z`;
    const paths = this.lines.map((line, i) => {
      if (this.bars) return [svg('path', { class: 'bars', d: this.points.filter((p) => line.value(p) > 0).map((p) => bar(p, line.value(p))).join('') })];
      const runs = withoutGaps(this.points, line);
      const drawn = runs.map((run) => `M${run.map((p) => `${this.x?.(p).toFixed(1)} ${y(line.value(p)).toFixed(1)}`).join('L')}h0`); // h0 draws a single point as a dot
      return [
        i === 0 && this.fromZero && svg('path', { class: `area line${i}`, d: drawn.map((d, n) => `${d}V${y(0)}H${this.x?.(runs[n]?.[0] ?? first)}Z`).join('') }),
        svg('path', { class: `line line${i}`, d: drawn.join('') }),
      ];
    });
    this.needle = svg('line', { class: 'needle', y1: top, y2: height - bottom, visibility: 'hidden' });
    put(this.drawing, marks.flat(), times, paths.flat(), this.needle);
    this.drawing.setAttribute('aria-label', `${this.title}: ${this.summary(last)}`);
    this.read(-1);
  }

  /** @param {P} last */
  summary(last) {
    if (!this.bars) return this.describe(last);
    return `${this.label(this.points.reduce((n, p) => n + (this.lines[0]?.value(p) ?? 0), 0))} in this period`;
  }

  /** @param {P} p */
  describe(p) {
    return this.lines.map((l) => (this.lines.length > 1 ? `${l.name} ` : '') + this.label(l.value(p))).join(', ');
  }

  /**
   * Shows the values at position x, or the latest values if x is negative.
   * @param {number} x
   */
  read(x) {
    const { x: place } = this;
    if (!place || this.points.length === 0) return;
    let found = this.points.at(-1);
    if (x >= 0) found = this.points.reduce((a, b) => (Math.abs(place(b) - x) < Math.abs(place(a) - x) ? b : a));
    if (!found) return;
    this.reading.textContent = x >= 0 ? `${moment(found.at)}: ${this.describe(found)}` : this.summary(found);
    const at = place(found);
    for (const [name, value] of [['x1', at], ['x2', at], ['visibility', x >= 0 ? 'visible' : 'hidden']]) {
      this.needle?.setAttribute(String(name), String(value));
    }
  }
}

/**
 * Splits the points at gaps where the broker was not running, or the line has no value.
 * @template {{at: string, seconds?: number}} P
 * @param {P[]} points
 * @param {Line<P>} line
 */
function withoutGaps(points, line) {
  /** @type {P[][]} */
  const runs = [];
  let end = 0;
  for (const p of points) {
    if (Number.isNaN(line.value(p))) {
      end = 0;
      continue;
    }
    const at = Date.parse(p.at);
    if (end === 0 || at - 1000 * (p.seconds ?? Infinity) > end + 2000) runs.push([]); // a sample may be a little late
    runs.at(-1)?.push(p);
    end = at;
  }
  return runs;
}
