// Routing by URL fragment: #/client/pump-7?tab=trace.

/** @typedef {{page: string, rest: string[], query: URLSearchParams}} Route */

/** @returns {Route} */
export function here() {
  const [path = '', query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  const [page = '', ...rest] = path.split('/').map(decode);
  return { page, rest, query: new URLSearchParams(query) };
}

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // typed by hand, not encoded
  }
}

/**
 * The URL of a page.
 * @param {string[]} path
 * @param {Record<string, string | number | undefined>} [query]
 */
export function to(path, query = {}) {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '') parameters.set(name, String(value));
  }
  const text = parameters.toString();
  return `#/${path.map(encodeURIComponent).join('/')}${text ? `?${text}` : ''}`;
}

/** @param {string} clientID */
export const toClient = (clientID) => to(['client', clientID]);

/** Opens the current page again. */
export const reopen = () => dispatchEvent(new Event('hashchange'));

/**
 * Changes the URL's query without adding a browser history entry and
 * without reopening the page.
 * @param {Record<string, string | number | undefined>} query
 */
export function remember(query) {
  const { page, rest } = here();
  history.replaceState(null, '', to([page, ...rest], query));
}
