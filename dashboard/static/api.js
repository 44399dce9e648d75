// The management API. All paths are relative, so that the dashboard works under any
// proxy path.

import { confirmEffects } from './effects.js';
import { APIError, request } from './request.js';

export { APIError, connection, errorFrom, request } from './request.js';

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

/**
 * Sends a GET request.
 * @template {string} P
 * @param {API.Path<'GET', P>} path relative to api/v1
 * @param {API.Query<'GET', P>} [query]
 * @param {AbortSignal} [signal]
 * @returns {Promise<API.Result<'GET', P>>}
 */
export const get = (path, query, signal) => request('GET', address(`api/v1/${path}`, query), signal ? { signal } : {});

/**
 * Lists subscriptions, oldest first. Only the first page is guaranteed to have a total.
 * @param {API.Query<'GET', 'subscriptions'>} query
 * @param {AbortSignal} [signal]
 */
export const getSubscriptions = (query, signal = undefined) => get('subscriptions', { ...query, sort: 'at' }, signal);

/**
 * Sends a modifying request. If the broker reports effects that need a confirmation, it asks the user, and throws Declined if they refuse.
 * @template {Exclude<API.Method, 'GET'>} M
 * @template {string} P
 * @param {M} method
 * @param {API.Path<M, P>} path relative to api/v1
 * @param {NoInfer<{query?: API.Query<M, P>, body?: API.Body<M, P> | undefined, signal?: AbortSignal, headers?: Record<string, string>}>} [options]
 * @returns {Promise<API.Result<M, P>>}
 */
export function send(method, path, { query, ...rest } = {}) {
  return confirmEffects((headers) => request(method, address(`api/v1/${path}`, query), { ...rest, headers: { ...rest.headers, ...headers } }));
}

/** @param {string} clientID */
export const clientPath = (clientID) => /** @type {const} */ (`clients/${encodeURIComponent(clientID)}`);

/**
 * Fetches one client. The IDs "." and ".." cannot be URL path segments, so they are looked up by search.
 * @param {string} id
 * @param {AbortSignal} signal
 * @returns {Promise<API.Client>}
 */
export async function getClient(id, signal) {
  if (id !== '.' && id !== '..') return get(clientPath(id), { recent: true }, signal);
  const { clients } = await get('clients', { search: id, limit: 1000, sort: 'client_id' }, signal);
  const found = clients.find((c) => c.client_id === id);
  if (!found) throw new APIError(404, 'no such client');
  return found;
}

/**
 * Reads an event stream until the signal aborts. The "cut" handler receives the reason
 * when the stream ends otherwise.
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
    const reason = source.readyState === EventSource.CLOSED ? 'the broker refused the stream' : 'the connection was lost';
    close(); // the browser would reconnect, and hide the gap
    handlers['cut']?.({ reason });
  };
}

/** The time before a live view reconnects, in milliseconds. */
export const reconnectDelay = 2000;

/**
 * Like listen, but reconnects after a cut. A hidden page is cut too, until it is visible again: browsers allow few
 * connections per host, and tabs share them.
 * @type {typeof listen}
 */
export function follow(path, query, handlers, signal) {
  let stream = new AbortController();
  let timer = 0;
  const cut = (/** @type {{reason: string}} */ why) => {
    handlers['cut']?.(why);
    timer = setTimeout(begin, reconnectDelay);
  };
  function begin() {
    clearTimeout(timer);
    stream.abort();
    stream = new AbortController();
    if (document.hidden) handlers['cut']?.({ reason: 'the page was hidden' });
    else listen(path, query, { ...handlers, cut }, AbortSignal.any([stream.signal, signal]));
  }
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
