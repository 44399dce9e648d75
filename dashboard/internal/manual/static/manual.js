// The search of the manual. A script and no module, and with an index that is one, too,
// so that it also works where the pages are opened as files.

'use strict';

{
  /**
   * What search.js lists: address, title, title of the page, text.
   * @typedef {[string, string, string, string]} Entry
   */

  // The theme that was chosen in the dashboard, as its main.js keeps it.
  document.documentElement.style.colorScheme = ['', 'light', 'dark'][Number(localStorage.getItem('theme'))] ?? '';

  const mostShown = 30;

  /** @type {{entry: Entry, title: string, text: string}[]} in lower case */
  let entries = [];

  /**
   * The words to look for. Short ones are in every text, and count only where there are no others.
   * The manual leaves out how the names of all metrics begin.
   * @param {string} asked
   */
  function wordsOf(asked) {
    const words = [...new Set(asked.replaceAll('linnet_', '').split(/[^\p{L}\p{N}_$.-]+/u).map((word) => word.replace(/^[.-]+|[.-]+$/g, '')).filter(Boolean))]
      .map((word) => (word.length > 3 ? word.replace(/s$/, '') : word)); // "passwords" finds "password", too
    const long = words.filter((word) => word.length > 2);
    return long.length > 0 ? long : words;
  }

  /**
   * How well an entry fits: by the letters of the words that it has, those in its title most.
   * @param {{entry: Entry, title: string, text: string}} of
   * @param {string} asked
   * @param {string[]} words
   */
  function judge({ entry, title, text }, asked, words) {
    let rank = 0;
    let titled = 0;
    for (const word of words) {
      const at = title.indexOf(word);
      if (at >= 0) titled += /[\p{L}\p{N}]/u.test(title[at - 1] ?? '') ? word.length : 2 * word.length; // the begin of a word
      if (at >= 0 || text.includes(word)) rank += 2 * word.length;
    }
    if (rank === 0) return 0;
    rank += titled;
    if (title === asked) rank += asked.length;
    if (text.includes(asked)) rank += asked.length / 2;
    if (titled > 0 && !entry[0].includes('#')) rank += 2 * titled; // a page as a whole
    // A line of a log, with more around the message.
    if (title.length > 8 && title.includes(' ') && asked.includes(title)) rank += 100 * title.length;
    return rank - title.length / 100;
  }

  /**
   * Finds what fits best, and what fits nearly as well.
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
   * Marks words in a text.
   * @param {string} text
   * @param {string[]} words
   */
  function marked(text, words) {
    const any = new RegExp(`(${words.map((word) => word.replace(/[.$-]/g, '\\$&')).join('|')})`, 'i');
    return text.split(any).map((part, i) => (i % 2 === 1 ? element('mark', part) : part));
  }

  /**
   * The part of a text that has the first of the words.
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

  /**
   * Puts what is found in the place of the page, while there is something to look for.
   * @param {HTMLInputElement} field
   * @param {HTMLElement} results
   * @param {HTMLElement} main
   */
  function search(field, results, main) {
    const asked = field.value.trim().toLowerCase();
    const words = wordsOf(asked);
    results.hidden = words.length === 0;
    main.hidden = !results.hidden;
    if (results.hidden) return;
    const found = find(asked);
    const count = element('p', found.length === 0 ? 'Nothing has these words.' : found.length === mostShown ? `The best ${mostShown}` : `${found.length} found`);
    count.setAttribute('role', 'status');
    results.replaceChildren(count, element('ol', ...found.map((entry) => result(entry, words))));
  }

  /**
   * Has the list of pages show where one is, and on a telephone closes it when a page is chosen.
   * @param {HTMLElement} nav
   */
  function orient(nav) {
    const show = () => {
      const current = nav.querySelector('[aria-current]')?.getBoundingClientRect().top ?? 0;
      nav.scrollTop += current - nav.getBoundingClientRect().top - nav.clientHeight / 3;
    };
    show();
    nav.addEventListener('toggle', show);
    nav.addEventListener('click', () => { if (nav.matches(':popover-open')) nav.hidePopover(); });
  }

  addEventListener('DOMContentLoaded', () => {
    const field = document.querySelector('header input');
    const results = document.querySelector('#results');
    const main = document.querySelector('main');
    const nav = document.querySelector('nav');
    if (nav) orient(nav);
    if (!(field instanceof HTMLInputElement && results instanceof HTMLElement && main)) return;

    entries = (/** @type {{manual: Entry[]}} */ (/** @type {unknown} */ (globalThis))).manual
      .map((entry) => ({ entry, title: entry[1].toLowerCase(), text: entry[3].toLowerCase() }));
    field.value = new URLSearchParams(location.search).get('q') ?? '';
    const show = () => search(field, results, main);
    show();
    field.addEventListener('input', show);
    // Who comes back from a result finds the others.
    results.addEventListener('click', () => history.replaceState(null, '', `?q=${encodeURIComponent(field.value)}`));

    addEventListener('keydown', (event) => {
      const links = [...results.querySelectorAll('a')];
      const at = links.findIndex((link) => link === document.activeElement);
      const inField = event.target === field;
      if (event.key === '/' && !inField && !event.ctrlKey && !event.metaKey) field.select();
      else if (event.key === 'Enter' && inField) links[0]?.click();
      else if (event.key === 'ArrowDown' && (inField || at >= 0)) links[at + 1]?.focus();
      else if (event.key === 'ArrowUp' && at >= 0) (links[at - 1] ?? field).focus();
      else return;
      event.preventDefault();
    });
  });
}
