// The tick marks of a chart's axes.

const [minute, hour, day] = [60, 3600, 86400];
const timeSteps = [1, 2, 5, 10, 15, 30, ...[1, 2, 5, 10, 15, 30].map((n) => n * minute), ...[1, 2, 3, 6, 12].map((n) => n * hour), day];

/**
 * Rounds a positive number up to 1, 2 or 5 times a power of ten.
 * @param {number} n
 */
export function roundStep(n) {
  const magnitude = 10 ** Math.floor(Math.log10(n));
  return ([1, 2, 5].find((step) => step * magnitude >= n) ?? 10) * magnitude;
}

/**
 * Rounds a positive duration up to a round one.
 * @param {number} seconds
 */
export const durationStep = (seconds) => (seconds < 1 ? roundStep(seconds) : timeSteps.find((s) => s >= seconds) ?? day * roundStep(seconds / day));

/**
 * At least two evenly spaced values that cover a range and have distinct labels.
 * @param {number} least
 * @param {number} most
 * @param {(n: number) => string} format
 * @param {(n: number) => number} round chooses the spacing
 */
export function valueTicks(least, most, format, round) {
  if (most - least <= Math.abs(most) * 1e-11) { // a flat line
    const margin = Math.abs(most) / 100;
    [least, most] = margin ? [least - margin, most + margin] : [0, 1];
  }
  for (let step = round((most - least) / 4); Number.isFinite(step) && step > 0; step = round(step * 1.1)) {
    const first = Math.floor(least / step);
    const ticks = Array.from({ length: Math.ceil(most / step) - first + 1 }, (_, i) => (first + i) * step);
    const labels = [...ticks, ...[1, 2].map((i) => (first + ticks.length - 1 + i) * step)].map(format); // more steps reveal a format that rounds
    if (new Set(labels).size === labels.length) return ticks;
  }
  return [least, most];
}

/**
 * Round local times in a period, with their labels.
 * @param {number} from in milliseconds since 1970
 * @param {number} span in milliseconds
 * @param {number} room how many labels fit
 */
export function timeTicks(from, span, room) {
  const step = durationStep(Math.max(1, span / 1000 / Math.max(1, room)));
  const zone = new Date(from).getTimezoneOffset() * minute;
  const ticks = [];
  for (let seconds = Math.ceil((from / 1000 - zone) / step) * step + zone; seconds * 1000 <= from + span; seconds += step) {
    const time = new Date((seconds + (step >= day ? hour : 0)) * 1000); // daylight saving time must not shift the date
    const clock = time.toTimeString().slice(0, step < minute ? 8 : 5);
    ticks.push({ at: seconds * 1000, label: step >= day || clock === '00:00' ? time.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' }) : clock });
  }
  return ticks;
}
