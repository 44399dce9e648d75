// Formatting of numbers, times and untrusted strings.

import { now } from './request.js';

export { now };

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** @param {number} n */
export const count = (n) => (Math.abs(n) < 1_000_000 ? whole.format(n) : short.format(n));

/**
 * A count with its noun: "1 message", "3 messages".
 * @param {number} n
 * @param {string} word
 */
export const counted = (n, word) => `${count(n)} ${word}${n === 1 ? '' : 's'}`;

/** @param {number} n */
const decimal = (n) => n.toFixed(1).replace('.0', '');

/** @param {number} n per second */
export const rate = (n) => (n >= 10 ? count(n) : decimal(n));

/**
 * Whether traffic has been counted for long enough to show its rates.
 * @param {{seconds: number}} measurement
 */
export const ratesSettled = ({ seconds }) => seconds >= 2.3;

/**
 * A number from a payload, without floating-point noise.
 * @param {number} n
 */
export const reading = (n) => String(Number.isInteger(n) ? n : Number(n.toPrecision(15)));

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  while (n >= 1024 && unit < units.length - 1) {
    n /= 1024;
    unit++;
  }
  return `${unit === 0 || n >= 100 ? whole.format(n) : decimal(n)} ${units[unit]}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds === 0) return '0 s';
  if (seconds < 0.001) return `${Math.max(1, Math.round(seconds * 1e6))} µs`;
  if (seconds < 1) return `${seconds < 0.01 ? decimal(seconds * 1e3) : Math.round(seconds * 1e3)} ms`;
  if (seconds < 60) return `${seconds < 10 ? decimal(seconds) : Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${whole.format(Math.floor(seconds / 86400))} d ${Math.floor((seconds % 86400) / 3600)} h`;
}

/**
 * The time elapsed since a timestamp.
 * @param {string | undefined} time
 */
export function ago(time) {
  if (!time) return '';
  const seconds = (now() - Date.parse(time)) / 1000;
  return seconds < 1 ? 'now' : `${duration(Math.floor(seconds))} ago`;
}

/**
 * A local date and time, in the form that every time field and command accepts: 2027-01-04 22:00:05.
 * @param {string | number | undefined} time
 */
export function date(time) {
  if (!time) return '';
  const at = new Date(time);
  return `${[at.getFullYear(), at.getMonth() + 1, at.getDate()].map((n) => String(n).padStart(2, '0')).join('-')} ${timeOfDay(time)}`;
}

/**
 * Converts the timestamps in a text from the broker to local time. One that is part of a name stays as it is.
 * @param {string} text
 */
export const localTimes = (text) => text.replace(/(?<=^|[ (])\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)(?=$|[ ,;)]|[.:](?: |$))/g,
  (time) => (Number.isNaN(Date.parse(time)) ? time : date(time)));

/** @param {string | number} time */
export const timeOfDay = (time) => new Date(time).toTimeString().slice(0, 8);

/**
 * The time of day for today; otherwise the date, hour and minute.
 * @param {string | number} time
 */
export function moment(time) {
  return new Date(time).toDateString() === new Date(now()).toDateString() ? timeOfDay(time) : date(time).slice(0, -3);
}

// Characters that are invisible or affect adjacent text: control characters and
// bidirectional marks.
const hidden = /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

const longest = 1200;

/**
 * An untrusted name with invisible characters escaped. Very long names
 * are truncated.
 * @param {string | undefined} name
 */
export function visible(name) {
  if (!name) return '(empty)';
  const text = name.length > longest ? `${name.slice(0, longest)}… (${count(name.length)} characters)` : name;
  return text.replace(hidden, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * An alarm's text, preceded by its subject unless the text names it.
 * @param {API.Alarm} alarm
 */
export const alarmText = ({ name, subject, text }) => visible(localTimes(subject && name !== 'messages_lost' && !text.includes(subject) ? `${subject}: ${text}` : text));

/**
 * Truncates a string.
 * @param {string} text
 * @param {number} most
 */
export const cut = (text, most) => (text.length <= most ? text : `${text.slice(0, most)}…`);

/**
 * The message of an error in a form, without the positions in YAML text and in the configuration's lists.
 * @param {unknown} err
 */
export const formError = (err) => (err instanceof Error ? err.message : String(err)).replace(/(?:the [a-z ]+|stored change \S+?):\d+:\d+: /g, '').replace(/\b(?:bridges|history|consumers|listeners)\[\d+\]\./g, '');

/**
 * The name of a downloaded file, without its extension. It ends with the current time.
 * @param {string} kind
 * @param {string} subject
 */
export const fileName = (kind, subject) => `${kind}-${subject.slice(0, 60)}-${date(now())}`.replace(/[^\p{L}\p{N}_]+/gu, '-');

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);
