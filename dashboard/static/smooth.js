// A moving average for statistics. With few devices, samples of one second alternate between nothing and a burst.

const period = 10_000; // in milliseconds

/**
 * Replaces the rates and latencies of each point with those of the last 10 seconds. Longer points do not change.
 * @param {API.Point[]} points oldest first
 * @returns {API.Point[]}
 */
export const smoothed = (points) => points.map((point, i) => {
  const recent = points.slice(Math.max(0, i - 9), i + 1).filter((p) => Date.parse(point.at) - Date.parse(p.at) < period);
  const sum = (/** @type {(p: API.Point) => number} */ value) => recent.reduce((total, p) => total + value(p), 0);
  const mean = (/** @type {`${'messages' | 'bytes'}_${'received' | 'sent'}_rate`} */ key) => ({ [key]: sum((p) => p[key] * p.seconds) / (sum((p) => p.seconds) || 1) });
  const samples = sum((p) => p.hand_over.samples);
  return {
    ...point, ...mean('messages_received_rate'), ...mean('messages_sent_rate'), ...mean('bytes_received_rate'), ...mean('bytes_sent_rate'),
    hand_over: { // NaN is a gap in a chart
      samples, p50_seconds: sum((p) => p.hand_over.p50_seconds * p.hand_over.samples) / samples, p99_seconds: samples ? Math.max(...recent.map((p) => p.hand_over.p99_seconds)) : NaN,
    },
  };
});

/**
 * Adds up the rare events of each minute, which would otherwise be too narrow to see. Longer points do not change.
 * @param {API.Point[]} points oldest first
 * @returns {API.Point[]}
 */
export function perMinute(points) {
  /** @type {Map<number, API.Point>} */
  const minutes = new Map();
  for (const p of points) {
    const minute = Math.ceil(Date.parse(p.at) / 60_000);
    const before = minutes.get(minute);
    const sum = (/** @type {'seconds' | 'connections_refused' | 'messages_dropped' | 'messages_withheld'} */ key) => ({ [key]: (p[key] ?? 0) + (before?.[key] ?? 0) });
    minutes.set(minute, { ...p, ...sum('seconds'), ...sum('connections_refused'), ...sum('messages_dropped'), ...sum('messages_withheld') });
  }
  return [...minutes.values()];
}
