// Requests to the broker, and the state that their responses update. The login form waits for this file.

/** An error response, with the API's message. */
export class APIError extends Error {
  /**
   * @param {number} status 0: no response
   * @param {string} text
   * @param {API.ErrorDetail[]} errors of single parameters
   * @param {string[]} settings the paths of those that are not valid
   * @param {API.Unconfirmed} [unconfirmed] the effects of a change that needs a confirmation
   */
  constructor(status, text, errors = [], settings = [], unconfirmed = undefined) {
    super([text, ...errors.map((e) => `${e.location}: ${e.message}`)].join('; '));
    this.status = status;
    this.settings = settings;
    this.unconfirmed = unconfirmed;
  }
}

/**
 * Connection events: "up", "down" or "logged-out". A "warning" has a message about a successful change as its detail.
 * @type {EventTarget}
 */
export const connection = new EventTarget();

/** @param {'up' | 'down' | 'logged-out'} state */
const tell = (state) => connection.dispatchEvent(new Event(state));

let ahead = 0; // offset of the broker's clock from the browser's, in milliseconds

/**
 * Records the broker's clock offset, because its timestamps use its own clock.
 * @param {string | null} date the Date header of a fresh response
 */
function setClock(date) {
  const off = Date.parse(date ?? '') - Date.now();
  if (Math.abs(off - ahead) > 2000) ahead = Math.abs(off) > 2000 ? off : 0; // the header has a resolution of one second
}

/** The current time on the broker's clock. */
export const now = () => Date.now() + ahead;

/** Timeout of GET requests, in milliseconds. */
const readTimeout = 15_000;

/**
 * @param {string} method
 * @param {string} url
 * @param {{body?: unknown, signal?: AbortSignal, headers?: Record<string, string>, tagged?: boolean}} [options] tagged: return {value, etag, headers}
 */
export async function request(method, url, { body, signal, headers = {}, tagged } = {}) {
  const ends = signal ? [signal] : [];
  if (method === 'GET') ends.push(AbortSignal.timeout(readTimeout));
  const [path = ''] = url.split('?');
  if (path.includes('%2F')) headers = { ...headers, 'Linnet-Path': `/${path}` }; // see restoreSlashes in dashboard.go
  /** @type {Response} */
  let response;
  let answer;
  try {
    response = await fetch(url, {
      method, signal: AbortSignal.any(ends),
      headers: body === undefined ? headers : { ...headers, 'Content-Type': 'application/json' },
      body: body === undefined ? null : JSON.stringify(body),
    });
    if (fromProxy(response)) throw new Error(response.statusText);
    setClock(response.headers.get('Date'));
    if (response.ok && response.status !== 204 && response.status !== 202) answer = await parse(response);
  } catch (err) {
    if (signal?.aborted) throw err;
    tell('down');
    throw new APIError(0, 'The broker is unreachable.');
  }
  tell('up');
  for (const text of response.headers.get('Linnet-Warning')?.split(',') ?? []) connection.dispatchEvent(new CustomEvent('warning', { detail: decodeURIComponent(text) }));
  if (response.ok) return tagged ? { value: answer, etag: response.headers.get('ETag'), headers: response.headers } : answer;
  if (response.status === 401 && url !== 'login') tell('logged-out');
  throw await errorFrom(response);
}

/**
 * Parses JSON. Newline-delimited JSON becomes an array.
 * @param {Response} response
 */
async function parse(response) {
  const text = await response.text();
  if (!response.headers.get('Content-Type')?.includes('ndjson')) return text ? JSON.parse(text) : undefined; // status 201 may have no body
  return text.split('\n').filter(Boolean).map((line) => JSON.parse(line));
}

/**
 * Whether the response is a proxy's gateway error. The broker's own errors are JSON.
 * @param {Response} response
 */
const fromProxy = ({ status, headers }) => status >= 502 && status <= 504 && !headers.get('Content-Type')?.includes('json');

/** @param {Response} response */
export async function errorFrom(response) {
  try {
    const problem = await response.json();
    const settings = response.headers.get('Linnet-Invalid-Setting')?.split(',').map((path) => decodeURIComponent(path.trim()));
    return new APIError(response.status, problem.detail || problem.title, problem.errors ?? [], settings, problem.confirmation ? problem : undefined);
  } catch {
    return new APIError(response.status, response.statusText || `status ${response.status}`);
  }
}
