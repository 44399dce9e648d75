// The user database's routes.

import { APIError, get, request, send } from '../api.js';
import { to } from '../route.js';

/** @typedef {import('../types.js').Entry} Entry */
/** @typedef {'user' | 'group' | 'role'} Kind */
/** @typedef {{value: Entry, etag: string}} Tagged */

/** Whether the broker has a user database. */
export async function hasDatabase() {
  try {
    await get('user-database/users', { limit: 1 });
    return true;
  } catch (err) {
    if (err instanceof APIError && (err.status === 404 || err.status === 501)) return false;
    throw err;
  }
}

/** @param {Entry} entry */
export const nameOf = (entry) => entry.username ?? entry.name ?? '';

/** The URL of an entry's editor. @param {Kind} kind @param {string} name */
export const toEntry = (kind, name) => to(['users', `${kind}s`, name]);

/** @param {Kind | 'settings'} kind @param {string} name */
function pathOf(kind, name) {
  if (kind === 'settings') return 'user-database/settings';
  return `user-database/${kind}s/${name === '.' || name === '..' ? `-?dot_name=${name}` : encodeURIComponent(name)}`;
}

/**
 * Fetches a page of entries.
 * @param {Kind} kind
 * @param {import('../api.js').Query} query
 * @param {AbortSignal} signal
 * @returns {Promise<{items: Entry[], next?: string}>}
 */
export const find = (kind, query, signal) => get(`user-database/${kind}s`, query, signal);

/**
 * @param {Kind | 'settings'} kind
 * @param {string} name
 * @returns {Promise<Tagged>}
 */
export async function read(kind, name) {
  const { value, etag } = await request('GET', `api/v1/${pathOf(kind, name)}`, { tagged: true });
  return { value, etag: etag.replace(/^W\//, '') }; // a proxy that compresses responses makes the tag weak
}

/** Adds an entry, unless its name is in use. @param {Kind} kind @param {Entry} body */
export const create = (kind, body) => send('POST', `user-database/${kind}s`, { body });

/** Replaces an entry, unless it was changed after it was read. @param {Kind | 'settings'} kind @param {Tagged} entry */
export const replace = (kind, { value, etag }) => send('PUT', pathOf(kind, nameOf(value)), { body: value, headers: { 'If-Match': etag } });

/** Deletes an entry, unless it was changed after it was read. @param {Kind} kind @param {Tagged} entry */
export const remove = (kind, { value, etag }) => send('DELETE', pathOf(kind, nameOf(value)), { headers: { 'If-Match': etag } });
