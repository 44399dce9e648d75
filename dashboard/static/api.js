// The management API. All paths are relative, so that the dashboard works under any
// proxy path.

import { setClock } from './format.js';

/** An error response, with the API's message. */
export class APIError extends Error {
  /**
   * @param {number} status 0: no response
   * @param {string} text
   * @param {API.ErrorDetail[]} errors of single parameters
   * @param {string[]} settings the paths of those that are not valid
   */
  constructor(status, text, errors = [], settings = []) {
    super([text, ...errors.map((e) => `${e.location}: ${e.message}`)].join('; '));
    this.status = status;
    this.detail = text;
    this.settings = settings;
  }
}

/**
 * Connection events: "up", "down", "member-down", "logged-out", or "member" when another member is selected. A "warning"
 * has a message about a successful change as its detail.
 * @type {EventTarget}
 */
export const connection = new EventTarget();

/** @param {'up' | 'down' | 'member-down' | 'logged-out' | 'member'} state */
const tell = (state) => connection.dispatchEvent(new Event(state));

/**
 * In a scale-out deployment: the member that serves this page, the member that is displayed, and the number of
 * changes so far that applied only to the serving member.
 */
export const member = { own: '', shown: '', localChanges: 0 };

/** @param {string} name */
export function showMember(name) {
  member.shown = name;
  tell('member');
}

/**
 * @param {string} path
 * @param {object} [query]
 */
function address(path, query = {}) {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '' && value !== false) parameters.set(name, String(value));
  }
  const text = parameters.toString();
  return text ? `${path}?${text}` : path;
}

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
  tell(response.status === 502 && 'Linnet-Member' in headers ? 'member-down' : 'up');
  if (response.ok && response.headers.has('Linnet-Member-Only')) member.localChanges++;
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
    return new APIError(response.status, problem.detail || problem.title, problem.errors ?? [], settings);
  } catch {
    return new APIError(response.status, response.statusText || `status ${response.status}`);
  }
}

/**
 * Sends a GET request to the displayed member.
 * @template {string} P
 * @param {API.Path<'GET', P>} path relative to api/v1
 * @param {API.Query<'GET', P>} [query]
 * @param {AbortSignal} [signal]
 * @returns {Promise<API.Result<'GET', P>>}
 */
export const get = (path, query, signal) => request('GET', address(`api/v1/${path}`, query), {
  ...signal && { signal }, headers: member.shown === member.own ? {} : { 'Linnet-Member': member.shown },
});

/**
 * Lists the subscriptions of all members, oldest first. Only the first page is guaranteed to have a total.
 * @param {API.Query<'GET', 'subscriptions'>} query
 * @param {AbortSignal} [signal]
 */
export const getSubscriptions = (query, signal = undefined) => get('subscriptions', { ...query, sort: 'at', all_members: true }, signal);

/**
 * Sends a modifying request.
 * @template {Exclude<API.Method, 'GET'>} M
 * @template {string} P
 * @param {M} method
 * @param {API.Path<M, P>} path relative to api/v1
 * @param {NoInfer<{query?: API.Query<M, P>, body?: API.Body<M, P> | undefined, signal?: AbortSignal, headers?: Record<string, string>}>} [options]
 * @returns {Promise<API.Result<M, P>>}
 */
export const send = (method, path, { query, ...rest } = {}) => request(method, address(`api/v1/${path}`, query), rest);

/** @param {string} clientID */
export const clientPath = (clientID) => /** @type {const} */ (`clients/${encodeURIComponent(clientID)}`);

/**
 * Fetches one client. The IDs "." and ".." cannot be URL path segments, so they are looked up by search.
 * @param {string} id
 * @param {AbortSignal} signal
 * @returns {Promise<API.Client>}
 */
export async function getClient(id, signal) {
  if (id !== '.' && id !== '..') return get(clientPath(id), member.own ? {} : { recent: true }, signal); // members list only sessions, and an older one rejects the parameter
  const { clients } = await get('clients', { search: id, limit: 1000, sort: 'client_id', all_members: member.own !== '' }, signal);
  const found = clients.find((c) => c.client_id === id);
  if (!found) throw new APIError(404, 'no such client');
  return found;
}

/**
 * Reads an event stream until the signal aborts. The "cut" handler receives the reason
 * when the broker closes or refuses the stream.
 * @template {string} P
 * @param {API.Path<'GET', P>} path
 * @param {API.Query<'GET', P>} query
 * @param {Record<string, (data: any) => void>} handlers by event
 * @param {AbortSignal} signal
 */
export function listen(path, query, handlers, signal) {
  if (signal.aborted) return;
  const source = new EventSource(address(`api/v1/${path}`, query));
  const close = () => source.close();
  signal.addEventListener('abort', close, { once: true });
  for (const [event, handle] of Object.entries(handlers)) {
    source.addEventListener(event, (e) => {
      if (event === 'cut') close();
      handle(JSON.parse(/** @type {MessageEvent} */ (e).data));
    });
  }
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED) handlers['cut']?.({ reason: 'the broker refused the stream' });
  };
}

/**
 * Like listen, but only while the page is visible: browsers allow few
 * connections per host, and tabs share them.
 * @type {typeof listen}
 */
export function listenWhileVisible(path, query, handlers, signal) {
  let visible = new AbortController();
  const begin = () => {
    visible.abort();
    visible = new AbortController();
    if (!document.hidden) listen(path, query, handlers, AbortSignal.any([visible.signal, signal]));
  };
  document.addEventListener('visibilitychange', begin, { signal });
  begin();
}

/**
 * Calls f immediately and then repeatedly while the page is visible, until the
 * signal aborts. Listeners of the connection events display the errors.
 * @param {number} milliseconds between the end of a call and the next
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} f
 * @returns {() => void} triggers a call immediately
 * @param {number} [longest] the longest pause after slow responses, in milliseconds
 */
export function every(milliseconds, signal, f, longest = Infinity) {
  let timer = 0;
  let running = false;
  let again = false;
  let previous = 0; // the duration of the previous call
  const run = async () => {
    clearTimeout(timer);
    if (signal.aborted) return;
    if (running) {
      again = true;
      return;
    }
    running = true;
    const began = Date.now();
    try {
      await f();
    } catch (err) {
      if (!(err instanceof APIError) && !signal.aborted) console.error(err);
    }
    running = false;
    const took = Date.now() - began;
    const backoff = 10 * Math.min(took, previous); // poll a busy broker less often, but ignore a single stall
    previous = took;
    if (signal.aborted) return;
    if (again) {
      again = false;
      run();
    } else if (!document.hidden) {
      timer = setTimeout(run, Math.max(milliseconds, Math.min(longest, backoff)));
    }
  };
  document.addEventListener('visibilitychange', () => document.hidden || run(), { signal });
  signal.addEventListener('abort', () => clearTimeout(timer), { once: true });
  run();
  return run;
}
