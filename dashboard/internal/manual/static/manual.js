// The manual's search. This file and the index are classic scripts, not modules,
// so that search also works from file: URLs.

'use strict';

{
  /**
   * An entry of search.js: URL, title, page title, text.
   * @typedef {[string, string, string, string]} Entry
   */

  // Apply the theme that the dashboard's main.js stored.
  document.documentElement.style.colorScheme = ['', 'light', 'dark'][Number(localStorage.getItem('theme'))] ?? '';

  const mostShown = 30;

  /** @type {{entry: Entry, title: string, text: string}[]} in lower case */
  let entries = [];

  /**
   * The search terms. Short words match everywhere, so they are used only if there are no longer ones.
   * The manual omits the linnet_ prefix of metric names.
   * @param {string} asked
   */
  function wordsOf(asked) {
    const words = [...new Set(asked.replaceAll('linnet_', '').split(/[^\p{L}\p{N}_$.-]+/u).map((word) => word.replace(/^[.-]+|[.-]+$/g, '')).filter(Boolean))]
      .map((word) => (word.length > 3 ? word.replace(/s$/, '') : word)); // "passwords" finds "password", too
    const long = words.filter((word) => word.length > 2);
    return long.length > 0 ? long : words;
  }

  /**
   * Scores an entry by the length of the matching words. Matches in the title weigh most.
   * @param {{entry: Entry, title: string, text: string}} of
   * @param {string} asked
   * @param {string[]} words
   */
  function judge({ entry, title, text }, asked, words) {
    let rank = 0;
    let titled = 0;
    for (const word of words) {
      const at = title.indexOf(word);
      if (at >= 0) titled += /[\p{L}\p{N}]/u.test(title[at - 1] ?? '') ? word.length : 2 * word.length; // the start of a word
      if (at >= 0 || text.includes(word)) rank += 2 * word.length;
    }
    if (rank === 0) return 0;
    rank += titled;
    if (title === asked) rank += asked.length;
    if (text.includes(asked)) rank += asked.length / 2;
    if (titled > 0 && !entry[0].includes('#')) rank += 2 * titled; // a page as a whole
    // A pasted log line that contains the message.
    if (title.length > 8 && title.includes(' ') && asked.includes(title)) rank += 100 * title.length;
    return rank - title.length / 100;
  }

  /**
   * Returns the best match and those that score close to it.
   * @param {string} asked
   */
  function find(asked) {
    const words = wordsOf(asked);
    const judged = entries.map((of) => ({ entry: of.entry, rank: judge(of, asked, words) })).filter((j) => j.rank > 0).sort((a, b) => b.rank - a.rank);
    const least = (judged[0]?.rank ?? 0) / 3;
    return judged.filter((j) => j.rank > least).slice(0, mostShown).map((j) => j.entry);
  }

  /**
   * @param {string} tag
   * @param {...(Node | string)} children
   */
  function element(tag, ...children) {
    const made = document.createElement(tag);
    made.append(...children);
    return made;
  }

  /**
   * Highlights words in a string.
   * @param {string} text
   * @param {string[]} words
   */
  function marked(text, words) {
    const any = new RegExp(`(${words.map((word) => word.replace(/[.$-]/g, '\\$&')).join('|')})`, 'i');
    return text.split(any).map((part, i) => (i % 2 === 1 ? element('mark', part) : part));
  }

  /**
   * The excerpt around the first matching word.
   * @param {string} text
   * @param {string[]} words
   */
  function excerpt(text, words) {
    const at = Math.min(...words.map((word) => text.toLowerCase().indexOf(word)).filter((n) => n >= 0), text.length);
    const from = at < 80 || at === text.length ? 0 : text.indexOf(' ', at - 60) + 1;
    return (from > 0 ? '… ' : '') + text.slice(from, from + 180) + (from + 180 < text.length ? ' …' : '');
  }

  /**
   * @param {Entry} entry
   * @param {string[]} words
   */
  function result([address, title, page, text], words) {
    const link = element('a', ...marked(title, words));
    link.setAttribute('href', address);
    return element('li', link, ' ', element('small', title === page ? '' : page), element('p', ...marked(excerpt(text, words), words)));
  }

  const searchField = () => document.querySelector('input');
  const resultLinks = () => [...document.querySelector('#results')?.querySelectorAll('a') ?? []];

  /** @type {Promise<void> | undefined} */
  let loading;

  // Loads the index, which is large, on first use. The script comes from a template, because
  // Trusted Types forbid setting its URL here.
  function loadIndex() {
    loading ??= new Promise((done) => {
      const script = document.importNode(/** @type {Element} */ (document.querySelector('template')?.content.firstElementChild));
      script.addEventListener('load', () => {
        entries = (/** @type {{manual: Entry[]}} */ (/** @type {unknown} */ (globalThis))).manual
          .map((entry) => ({ entry, title: entry[1].toLowerCase(), text: entry[3].toLowerCase() }));
        done();
      });
      script.addEventListener('error', () => {
        loading = undefined; // the next key tries again
        done();
      });
      document.head.append(script);
    });
    return loading;
  }

  // Replaces the page with the results while the search field is not empty.
  async function search() {
    if (entries.length === 0 && searchField()?.value) await loadIndex();
    const results = document.querySelector('section');
    const main = document.querySelector('main');
    if (!results || !main) return; // repeated once the page is parsed
    const asked = searchField()?.value.trim().toLowerCase() ?? '';
    const words = wordsOf(asked);
    results.hidden = words.length === 0;
    main.hidden = !results.hidden;
    if (results.hidden) return;
    const found = find(asked);
    const none = entries.length === 0 ? 'The search index could not be loaded.' : 'No results.';
    const count = element('p', found.length === 0 ? none : found.length === mostShown ? `Top ${mostShown} results` : `${found.length} result${found.length === 1 ? '' : 's'}`);
    count.setAttribute('role', 'status');
    results.replaceChildren(count, element('ol', ...found.map((entry) => result(entry, words))));
  }

  // Scrolls the navigation to the current page.
  function orient() {
    const nav = document.querySelector('nav');
    if (!nav) return;
    const current = nav.querySelector('[aria-current]')?.getBoundingClientRect().top ?? 0;
    nav.scrollTop += current - nav.getBoundingClientRect().top - nav.clientHeight / 3;
  }

  // Goes to the new address of a section that has moved.
  function redirect() {
    const link = document.getElementById(location.hash.slice(1));
    if (link instanceof HTMLAnchorElement && link.matches('.moved')) location.replace(link.href);
  }

  // The handlers are on the window, so that each element works as soon as it is visible.
  addEventListener('toggle', orient, true);
  addEventListener('hashchange', redirect);
  addEventListener('input', search);
  addEventListener('focusin', ({ target }) => { if (target === searchField()) loadIndex(); });

  addEventListener('click', ({ target }) => {
    if (!(target instanceof Element)) return;
    const nav = target.closest('nav');
    if (nav?.matches(':popover-open')) nav.hidePopover();
    // Save the query in the URL, so that the Back button returns to the results.
    if (target.closest('#results')) history.replaceState(null, '', `?q=${encodeURIComponent(searchField()?.value ?? '')}`);
  });

  addEventListener('keydown', (event) => {
    const field = searchField();
    const links = resultLinks();
    const at = links.findIndex((link) => link === document.activeElement);
    const inField = event.target === field;
    if (event.key === '/' && !inField && !event.ctrlKey && !event.metaKey) field?.select();
    else if (event.key === 'Enter' && inField) search().then(() => resultLinks()[0]?.click());
    else if (event.key === 'ArrowDown' && (inField || at >= 0)) links[at + 1]?.focus();
    else if (event.key === 'ArrowUp' && at >= 0) (links[at - 1] ?? field)?.focus();
    else return;
    event.preventDefault();
  });

  addEventListener('DOMContentLoaded', () => {
    redirect();
    orient();
    const field = searchField();
    if (field) field.value ||= new URLSearchParams(location.search).get('q') ?? '';
    search();
  });
}
