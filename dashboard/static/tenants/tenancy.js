// Whether the broker has tenants, and whether the login is confined to one.

import { get } from '../api.js';

/** own is the tenant that the login is confined to, or "" for an operator. */
export const tenancy = { own: '' };

/** @type {Promise<boolean> | undefined} */
let enabled;

/** Starts a login. @param {string} tenant */
export function setOwnTenant(tenant) {
  tenancy.own = tenant;
  enabled = undefined;
}

/** Whether the login is an operator's, on a broker with tenants. */
export async function managesTenants() {
  if (tenancy.own) return false;
  enabled ??= get('tenants', { limit: 1 }).then((found) => found.enabled, () => {
    enabled = undefined; // the next page asks again
    return false;
  });
  return enabled;
}

/**
 * Hides an element unless the login manages tenants.
 * @template {HTMLElement} E
 * @param {E} element
 */
export function withTenants(element) {
  element.hidden = true;
  managesTenants().then((yes) => { element.hidden = !yes; });
  return element;
}
