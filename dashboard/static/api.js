// The management API. All paths are relative, so that the page works below any
// path of a proxy.

import { setClock } from './format.js';

/** @typedef {Record<string, string | number | boolean | undefined>} Query */

/** An answer that is an error, with the API's words. */
export class APIError extends Error {
  /**
   * @param {number} status 0: there was no answer
   * @param {string} text
   */
  constructor(status, text) {
    super(text);
    this.status = status;
  }
}

/**
 * What the page hears about the connection: "up", "down", "member-down", "logged-out", or "member" when another one is shown.
 * @type {EventTarget}
 */
export const connection = new EventTarget();

/** @param {'up' | 'down' | 'member-down' | 'logged-out' | 'member'} state */
const tell = (state) => connection.dispatchEvent(new Event(state));

/**
 * Where several brokers share the load: the member that serves this page, the one that it shows, and the number of
 * changes so far that applied to the former only.
 */
export const member = { own: '', shown: '', localChanges: 0 };

/** @param {string} name */
export function showMember(name) {
  member.shown = name;
  tell('member');
}

/**
 * @param {string} path
 * @param {Query} query
 */
function address(path, query) {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '' && value !== false) parameters.set(name, String(value));
  }
  const text = parameters.toString();
  return text ? `${path}?${text}` : path;
}

/** How long the broker may take to answer what changes nothing, in milliseconds. */
const patience = 15_000;

/**
 * @param {string} method
 * @param {string} url
 * @param {{body?: unknown, signal?: AbortSignal, headers?: Record<string, string>}} [options]
 */
export async function request(method, url, { body, signal, headers = {} } = {}) {
  const ends = signal ? [signal] : [];
  if (method === 'GET') ends.push(AbortSignal.timeout(patience));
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
    if (response.ok && response.status !== 204 && response.status !== 202) answer = await response.json();
  } catch (err) {
    if (signal?.aborted) throw err;
    tell('down');
    throw new APIError(0, 'The broker does not answer.');
  }
  tell(response.status === 502 && 'Linnet-Member' in headers ? 'member-down' : 'up');
  if (response.ok && response.headers.has('Linnet-Member-Only')) member.localChanges++;
  if (response.ok) return answer;
  if (response.status === 401 && url !== 'login') tell('logged-out');
  throw new APIError(response.status, await detail(response));
}

/**
 * Whether a proxy says that the broker does not answer: the broker's own errors are JSON.
 * @param {Response} response
 */
const fromProxy = ({ status, headers }) => status >= 502 && status <= 504 && !headers.get('Content-Type')?.includes('json');

/** @param {Response} response */
async function detail(response) {
  try {
    const problem = await response.json();
    const errors = (problem.errors ?? []).map((/** @type {{message: string, location: string}} */ e) => `${e.location}: ${e.message}`);
    return [problem.detail || problem.title, ...errors].join('; ');
  } catch {
    return response.statusText || `status ${response.status}`;
  }
}

/**
 * Asks the API of the member that is shown.
 * @param {string} path below api/v1
 * @param {Query} [query]
 * @param {AbortSignal} [signal]
 */
export const get = (path, query = {}, signal = undefined) => request('GET', address(`api/v1/${path}`, query), {
  ...signal && { signal }, headers: member.shown === member.own ? {} : { 'Linnet-Member': member.shown },
});

/**
 * Lists subscriptions, the oldest first; where several brokers share the load, those of all. Only the first page is sure to have a total.
 * @param {Query} query
 * @param {AbortSignal} [signal]
 * @returns {Promise<{subscriptions: import('./types.js').Subscription[], next?: string, total?: number, partial?: import('./types.js').Omission[]}>}
 */
export const getSubscriptions = (query, signal = undefined) => get('subscriptions', { ...query, sort: 'at', all_members: true }, signal);

/**
 * Changes something.
 * @param {'POST' | 'PUT' | 'PATCH' | 'DELETE'} method
 * @param {string} path below api/v1
 * @param {{query?: Query, body?: unknown, signal?: AbortSignal, headers?: Record<string, string>}} [options]
 */
export const send = (method, path, { query = {}, ...rest } = {}) => request(method, address(`api/v1/${path}`, query), rest);

/** @param {string} clientID */
export const clientPath = (clientID) => `clients/${encodeURIComponent(clientID)}`;

/**
 * Asks for one client. Two names have no path of their own in a URL.
 * @param {string} id
 * @param {AbortSignal} signal
 * @returns {Promise<import('./types.js').Client>}
 */
export async function getClient(id, signal) {
  if (id !== '.' && id !== '..') return get(clientPath(id), {}, signal);
  const { clients } = await get('clients', { search: id, limit: 1000, sort: 'client_id', all_members: member.own !== '' }, signal);
  const found = clients.find((/** @type {import('./types.js').Client} */ c) => c.client_id === id);
  if (!found) throw new APIError(404, 'no such client');
  return found;
}

/**
 * Listens to a stream until the signal ends it. "cut" gets the reason why the
 * broker ended it, or why there is none.
 * @param {string} path
 * @param {Query} query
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
 * Listens as listen does, but only while the page is visible: a browser has few
 * connections to one host, and tabs share them.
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
 * Calls f now and then again and again, while the page is visible, until the
 * signal ends it. Errors are shown by whoever listens to the connection.
 * @param {number} milliseconds between the end of a call and the next
 * @param {AbortSignal} signal
 * @param {() => Promise<void>} f
 * @returns {() => void} call now
 */
export function every(milliseconds, signal, f) {
  let timer = 0;
  let running = false;
  let again = false;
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
    if (signal.aborted) return;
    if (again) {
      again = false;
      run();
    } else if (!document.hidden) {
      timer = setTimeout(run, Math.max(milliseconds, 10 * (Date.now() - began))); // a busy broker is asked less
    }
  };
  document.addEventListener('visibilitychange', () => document.hidden || run(), { signal });
  signal.addEventListener('abort', () => clearTimeout(timer), { once: true });
  run();
  return run;
}
