// The user database's routes.

import { APIError, get, request, send } from '../api.js';
import { to } from '../route.js';

/** @typedef {API.DatabaseAccount & API.DatabaseGroup & API.DatabaseRole & API.DatabaseSettings} Fields */
/** @typedef {Partial<Fields>} Entry a user, a group, a role or the settings */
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

/** @param {Kind} kind @param {string} name */
const entryPath = (kind, name) => /** @type {const} */ (`user-database/${kind}s/${name === '.' || name === '..' ? `-?dot_name=${name}` : encodeURIComponent(name)}`);

/** @param {Kind | 'settings'} kind @param {string} name */
const pathOf = (kind, name) => (kind === 'settings' ? 'user-database/settings' : entryPath(kind, name));

/**
 * Fetches a page of entries.
 * @param {Kind} kind
 * @param {API.Query<'GET', 'user-database/users'>} query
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
export const create = (kind, body) => send('POST', `user-database/${kind}s`, { body: /** @type {Fields} */ (body) });

/** Enables the database, and adds its first user. @param {Entry} body */
export const createFirst = (body) => send('POST', 'user-database/first-user', { body: /** @type {Fields} */ (body) });

/** Replaces an entry, unless it was changed after it was read. @param {Kind | 'settings'} kind @param {Tagged} entry */
export const replace = (kind, { value, etag }) => send('PUT', pathOf(kind, nameOf(value)), { body: /** @type {Fields} */ (value), headers: { 'If-Match': etag } });

/** Deletes an entry, unless it was changed after it was read. @param {Kind} kind @param {Tagged} entry */
export const remove = (kind, { value, etag }) => send('DELETE', entryPath(kind, nameOf(value)), { headers: { 'If-Match': etag } });

/** Deletes an entry that the page has just created, without a question. @param {Kind} kind @param {string} name */
export const discard = (kind, name) => request('DELETE', `api/v1/${entryPath(kind, name)}`);
