// Times that the user enters. A field accepts everything that the pages and the commands print.

import { h } from './dom.js';
import { date, now } from './format.js';

/** @type {Record<string, number>} */
const units = { ms: 0.001, s: 1, m: 60, min: 60, h: 3600, d: 86400, w: 7 * 86400 };

/**
 * Parses a duration such as "90m", "1h30m" or "2 d 3 h ago".
 * @param {string} text
 * @returns {number} seconds, or NaN
 */
function parseDuration(text) {
  let seconds = 0;
  const rest = text.replace(/^in | ago$|,(?=\d{3} ?d)/g, '').replace(/(\d+(?:\.\d+)?) ?([a-z]+) ?/g, (_, n, unit) => {
    seconds += n * (units[unit] ?? NaN);
    return '';
  });
  return text === 'now' || rest === '' ? seconds : NaN;
}

/**
 * Parses a date, a time of today, or both. Without a zone, it is local.
 * @param {string} text
 * @returns {string} in RFC 3339 format, or "" if it is invalid
 */
function parseTime(text) {
  const found = /^(\d{4}-\d\d-\d\d)?[T ]?(?:(\d?\d:\d\d)(:\d\d)?(\.\d{1,9})? ?(Z|UTC|[+-]\d\d:?\d\d)?)?$/.exec(text.toUpperCase());
  if (!found) return '';
  const [, day = date(now()).slice(0, 10), minute = '00:00', second = ':00', fraction = '', zone = ''] = found;
  const time = new Date(`${day}T${minute.padStart(5, '0')}${second}${zone.replace('UTC', 'Z').replace(/(\d\d)(\d\d)/, '$1:$2')}`);
  const exists = new Date(day).toJSON()?.startsWith(day); // Date turns February 30 into a day in March
  return (exists && time.toJSON()?.replace('.000', fraction)) || '';
}

/** A text field for a local time or a duration. */
export class TimeField {
  /**
   * @param {import('./dom.js').Attributes & {value?: string | undefined}} [attributes]
   * @param {'past' | 'future'} [direction] of a duration, from now
   */
  constructor({ value = '', ...attributes } = {}, direction = 'past') {
    this.direction = direction;
    this.input = h('input', { autocomplete: 'off', spellcheck: 'false', oninput: () => this.check(), ...attributes });
    this.exact = { text: '', value: '' }; // the text omits fractions of a second, and is ambiguous when daylight saving time ends
    this.value = value;
  }

  /** What the API accepts: a timestamp, or for the past also a duration. It is "" if the field is empty or invalid. */
  get value() {
    const text = this.input.value.trim();
    if (text === this.exact.text || text === '') return text && this.exact.value;
    const seconds = parseDuration(text);
    if (Number.isNaN(seconds)) return parseTime(text);
    if (this.direction === 'past' && seconds > 0 && !text.startsWith('in ')) return /^\d+[smhd]$/.test(text) ? text : `${seconds}s`;
    return new Date(now() + (text.endsWith(' ago') ? -1000 : 1000) * seconds).toJSON() ?? '';
  }

  /** @param {string} value a timestamp, or text as the user would enter it */
  set value(value) {
    const isTimestamp = /^\d{4}-.*T.*(Z|[+-]\d\d:\d\d)$/.test(value) && parseTime(value) !== '';
    this.input.value = isTimestamp ? date(value) : value;
    this.exact = isTimestamp ? { text: this.input.value, value } : { text: '', value: '' };
    this.check();
  }

  /** The value in milliseconds since 1970, or NaN. */
  get time() {
    const { value } = this;
    return /^\d{4}-/.test(value) ? Date.parse(value) : now() - 1000 * parseDuration(value || '?');
  }

  check() {
    this.input.setCustomValidity(this.input.value.trim() && !this.value ? `Enter a local time such as ${date(now()).slice(0, 16)}, or a duration such as 90m or 7d.` : '');
  }
}
