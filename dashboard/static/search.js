// The syntax of topic searches.

/**
 * Whether a string has a wildcard as one of its levels.
 * @param {string} text
 */
export const hasWildcard = (text) => /(^|\/)[+#](\/|$)/.test(text);

/**
 * Splits a search into the API's parameters. It is text ("door"), a filter ("home/+/state"), or both ("home/# door").
 * @param {string} text
 */
export function parseSearch(text) {
  const [, filter, search] = /^((?:.*?\/)?#) +(.*)$/.exec(text) ?? [];
  if (filter) return { filter, search };
  if (hasWildcard(text)) return { filter: text };
  const reserved = /^\$[a-z]\w*(?=\/|$)/i.exec(text); // # does not match topics that start with $
  return { filter: reserved ? `${reserved[0]}/#` : '#', search: text };
}
