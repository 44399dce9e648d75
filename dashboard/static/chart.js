// A time series chart.

import { h, put, svg } from './dom.js';
import { moment } from './format.js';

/** @typedef {import('./types.js').Point} Point */

/**
 * @typedef {object} Line
 * @property {string} name
 * @property {(point: Point) => number} value
 */

const top = 8;

export class Chart {
  /**
   * @param {string} title with the unit
   * @param {Line[]} lines two at most
   * @param {(n: number) => string} format
   */
  constructor(title, lines, format) {
    this.title = title;
    this.lines = lines;
    this.format = format;
    /** @type {Point[]} */
    this.points = [];
    this.drawing = svg('svg', { role: 'img' });
    this.reading = h('span', { class: 'reading' });
    const legend = lines.map((line, i) => h('span', { class: `legend line${i}` }, line.name));
    this.element = h('figure', { class: 'card chart' },
      h('figcaption', {}, h('h2', {}, title), this.reading, lines.length > 1 ? legend : null), this.drawing);
    this.drawing.addEventListener('pointermove', (e) => this.read(e.offsetX));
    this.drawing.addEventListener('pointerleave', () => this.read(-1));
    this.size = new ResizeObserver(() => this.draw());
    this.size.observe(this.drawing);
  }

  /** @param {Point[]} points oldest first */
  update(points) {
    this.points = points;
    this.draw();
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
    const [height, left, bottom] = [11 * em, 4.4 * em, 1.5 * em];
    this.drawing.setAttribute('height', String(height));
    const from = Date.parse(first.at);
    const span = Math.max(1, Date.parse(last.at) - from);
    const values = this.points.flatMap((p) => this.lines.map((l) => l.value(p)));
    const least = 0 - ceiling(-Math.min(0, ...values)); // avoids -0, which is printed with a sign
    const most = ceiling(Math.max(0, ...values)) || (least ? 0 : 1);
    this.x = (/** @type {Point} */ p) => left + (Date.parse(p.at) - from) / span * (width - left - 4);
    const y = (/** @type {number} */ n) => top + (most - n) / (most - least) * (height - top - bottom);
    const marks = [least, (least + most) / 2, most].map((n) => [
      svg('line', { class: 'grid', x1: left, x2: width, y1: y(n), y2: y(n) }),
      svg('text', { x: left - 8, y: y(n) + 4, 'text-anchor': 'end' }, this.format(n)),
    ]);
    const times = [[from, 'start', left], [from + span, 'end', width]].map(([at, anchor, x]) => (
      svg('text', { x, y: height - 4, 'text-anchor': anchor }, moment(/** @type {number} */ (at)))));
    const runs = withoutGaps(this.points);
    const paths = this.lines.map((line, i) => {
      const drawn = runs.map((run) => `M${run.map((p) => `${this.x?.(p).toFixed(1)} ${y(line.value(p)).toFixed(1)}`).join('L')}h0`); // h0 draws a single point as a dot
      return [
        i === 0 && svg('path', { class: `area line${i}`, d: drawn.map((d, n) => `${d}V${y(0)}H${this.x?.(runs[n]?.[0] ?? first)}Z`).join('') }),
        svg('path', { class: `line line${i}`, d: drawn.join('') }),
      ];
    });
    this.needle = svg('line', { class: 'needle', y1: top, y2: height - bottom, visibility: 'hidden' });
    put(this.drawing, marks.flat(), times, paths.flat(), this.needle);
    this.drawing.setAttribute('aria-label', `${this.title}: ${this.describe(last)}`);
    this.read(-1);
  }

  /** @param {Point} p */
  describe(p) {
    return this.lines.map((l) => (this.lines.length > 1 ? `${l.name} ` : '') + this.format(l.value(p))).join(', ');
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
    this.reading.textContent = x >= 0 ? `${moment(found.at)}: ${this.describe(found)}` : this.describe(found);
    const at = place(found);
    for (const [name, value] of [['x1', at], ['x2', at], ['visibility', x >= 0 ? 'visible' : 'hidden']]) {
      this.needle?.setAttribute(String(name), String(value));
    }
  }
}

/**
 * Splits the points at gaps where the broker was not running.
 * @param {Point[]} points
 */
function withoutGaps(points) {
  /** @type {Point[][]} */
  const runs = [];
  let end = 0;
  for (const p of points) {
    const at = Date.parse(p.at);
    if (runs.length === 0 || at - 1000 * p.seconds > end + 2000) runs.push([]); // a sample may be a little late
    runs.at(-1)?.push(p);
    end = at;
  }
  return runs;
}

/**
 * Rounds up to a round number.
 * @param {number} n
 */
function ceiling(n) {
  if (n <= 0) return 0;
  const magnitude = 10 ** Math.floor(Math.log10(n));
  return (([1, 2, 4, 5, 10].find((step) => step * magnitude >= n) ?? 10)) * magnitude;
}
