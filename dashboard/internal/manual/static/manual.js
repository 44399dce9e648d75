// The manual's search. This file and the index are classic scripts, not modules,
// so that search also works from file: URLs.

'use strict';

{
  /**
   * An entry of search.js: URL, title, page title, text, kind, text of the links to it.
   * @typedef {[string, string, string, string, string, string]} Entry
   */

  // Apply the theme that the dashboard's main.js stored.
  document.documentElement.style.colorScheme = ['', 'light', 'dark'][Number(localStorage.getItem('theme'))] ?? '';

  const mostShown = 30;

  /** @type {Entry[]} */
  let entries = [];

  /** @type {Map<string, Map<Entry, number>>} for each stem, its weighted frequency in each entry */
  const index = new Map();

  // The words of a question that say nothing about its subject.
  const stopWords = new Set(`a about an and any are as at be by can could do does doesn don for from get go has have how i if in into is isn it its linnet many me much my need of on or our
    s should so t that the their there this to use using via want was way we what when where which with would you your`.split(/\s+/));

  // Terms that are written as one word or as two.
  const compounds = /(?<![a-z])(keep[ _-]alive|log in|back up|roll back|health check|web sockets?|user names?|e-mail|plug-ins?)\b/g;

  // Words that readers use interchangeably.
  const synonyms = `delete remove clear purge erase | add create new | alarm alert notification notify | tls ssl encrypt encryption https | certificate cert | maximum max limit largest
    | configuration config configure setting | authentication auth authenticate login | authorization acl permission restrict | ban block blacklist blocklist | kick disconnect
    | durable persistent persistence persist | store save storage write | directory folder | memory ram | upgrade update | rollback downgrade | kubernetes k8s helm | docker container podman
    | postgresql postgres | mysql mariadb | database db sql | email mail smtp | client device sensor | node server machine | dashboard ui gui console | websocket ws wss
    | lwt testament will | lost lose drop missing | refuse reject deny | expire expiry ttl expiration | throttle rate | monitor metric statistics | boot autostart startup systemd
    | debug troubleshoot diagnose verbose | migrate migration import convert | bridge forward | send publish | show list see view | disable off | performance benchmark throughput speed
    | ha failover availability | forgot forgotten reset recover | rotate rotation | renew renewal | revoke revocation | tenant tenancy multitenancy customer | sso oidc oauth
    | change set edit | broken corrupt damaged | schedule delay | duplicate twice | token key | big large size | bulk import
    | priority prioritize urgent | silent quiet inactive | firmware ota | response reply`.split('|').map((group) => wordsOf(group).map(stem));

  /** @type {Record<string, number>} A guide answers more questions than a row of a table does. */
  const kindWeights = { guides: 1.2, concepts: 1.15, start: 1.1, scale: 1.05, migrate: 0.95, benchmarks: 0.9, row: 0.85 };

  /**
   * Splits text, and names such as limits.memory_budget, into words.
   * @param {string} text
   * @returns {string[]}
   */
  function wordsOf(text) {
    return text.toLowerCase().replace(compounds, (term) => term.replace(/[ _-]/, '')).match(/%[a-z]\b|[\p{L}\p{N}]+/gu) ?? [];
  }

  /**
   * Removes common English endings, so that "dropped messages" finds "drops a message".
   * @param {string} word
   */
  function stem(word) {
    if (word.length <= 3 || word.startsWith('setting') || word === 'https') return word.replace('settings', 'setting');
    return word.replace(/ie[sd]$/, 'y').replace(/([^su])s$/, '$1').replace(/(.{3})(ing|ed)$/, '$1').replace(/(.{4}t)ion$/, '$1').replace(/(.{3})e$/, '$1').replace(/([bgmnpt])\1$/, '$1');
  }

  /**
   * The distinct stems of a string, without stop words unless it has no others.
   * @param {string} text
   */
  function termsOf(text) {
    const words = wordsOf(text);
    const telling = words.filter((word) => !stopWords.has(word));
    return [...new Set((telling.length > 0 ? telling : words).map(stem))];
  }

  // Counts the words of all entries. As in BM25F, a word counts for more in a title, and for less in a long text.
  function buildIndex() {
    /** @type {Map<string, Map<Entry, number>>} saves stemming a word again */
    const byWord = new Map();
    for (const entry of entries) {
      const [, title, page, text, , links] = entry;
      /** @type {[text: string, weight: number, typicalLength: number][]} */
      const fields = [[title, 4, 3], [page, 2, 3], [links, 2, 8], [text, 1, 70]];
      for (const [field, weight, typicalLength] of fields) {
        const words = wordsOf(field);
        const share = weight / (0.5 + 0.5 * words.length / typicalLength);
        for (const word of words) {
          let counts = byWord.get(word);
          if (!counts) {
            counts = index.get(stem(word)) ?? new Map();
            index.set(stem(word), counts);
            byWord.set(word, counts);
          }
          counts.set(entry, (counts.get(entry) ?? 0) + share);
        }
      }
    }
  }

  /**
   * Scores the entries that have a term, or with less weight a synonym or a word that starts with it. Rare terms score higher.
   * @param {string} term
   */
  function scoresOf(term) {
    const rarity = (/** @type {string} */ word) => Math.log(1 + entries.length / (10 + (index.get(word)?.size ?? 0)));
    const related = synonyms.filter((group) => group.includes(term)).flat();
    const mayBeIncomplete = term.length > 3 || !index.has(term);
    /** @type {Map<Entry, number>} */
    const scores = new Map();
    for (const [word, counts] of index) {
      const weight = word === term ? 1 : related.includes(word) ? 0.7 : mayBeIncomplete && word.startsWith(term) ? 0.6 : 0;
      if (weight === 0) continue;
      const most = weight * Math.min(rarity(term), rarity(word));
      for (const [entry, count] of counts) scores.set(entry, Math.max(scores.get(entry) ?? 0, most * count / (count + 1.2)));
    }
    return scores;
  }

  /**
   * The factor for an entry that has the query's own wording.
   * @param {Entry} entry
   * @param {string} asked
   * @param {string[]} terms
   * @param {RegExp[]} pairs each matches two consecutive terms with at most two short words between them
   */
  function wordingFactor([address, title, , text], asked, terms, pairs) {
    const name = title.toLowerCase();
    const isIdentifier = /^\S*[._$-]\S+$/.test(asked);
    if (isIdentifier && name.includes(asked.replace('linnet_', ''))) return name === asked ? 4 : 3;
    const titleTerms = termsOf(title);
    const titled = titleTerms.filter((term) => terms.includes(term)).length;
    const isPageAboutIt = titled === terms.length && !address.includes('#');
    const content = `${name} ${text.toLowerCase()}`;
    const phrases = isIdentifier ? Number(content.includes(asked)) : pairs.filter((pair) => pair.test(content)).length / Math.max(1, pairs.length);
    const isTitle = titled === terms.length && titled === titleTerms.length && !name.startsWith('-');
    return 1 + 0.3 * titled / Math.max(titleTerms.length, terms.length) + (isPageAboutIt || isTitle ? 0.35 : 0) + 0.4 * phrases;
  }

  /**
   * Returns the best entries. Those with more of the terms rank higher, and no page fills the top of the list.
   * @param {string} asked
   */
  function find(asked) {
    const terms = termsOf(asked);
    /** @type {Map<Entry, {entry: Entry, score: number, matched: number}>} */
    const matches = new Map();
    for (const term of terms) {
      for (const [entry, score] of scoresOf(term)) {
        const match = matches.get(entry) ?? { entry, score: 0, matched: 0 };
        match.score += score;
        match.matched++;
        matches.set(entry, match);
      }
    }
    let ranked = [...matches.values()];
    const rerank = (/** @type {(match: (typeof ranked)[number]) => number} */ factor, /** @type {number} */ count) => {
      for (const match of ranked) match.score *= factor(match);
      ranked = ranked.sort((a, b) => b.score - a.score).slice(0, count);
    };
    rerank(({ entry, matched }) => (kindWeights[entry[4]] ?? 1) * Math.sqrt(matched), 10 * mostShown);
    const pairs = terms.slice(1).map((term, i) => new RegExp(`\\b${terms[i]}[a-z]*[ _.-](?:[a-z]{1,3} ){0,2}${term}`));
    rerank(({ entry }) => wordingFactor(entry, asked, terms, pairs), 10 * mostShown);
    /** @type {Map<string, number>} */
    const perPage = new Map();
    rerank(({ entry }) => {
      const page = entry[0].replace(/#.*/, '');
      const better = perPage.get(page) ?? 0;
      perPage.set(page, better + 1);
      return 0.8 ** Math.min(better, 3);
    }, mostShown);
    return [...new Set([...logMessagesIn(asked), ...ranked.map((match) => match.entry)])].slice(0, mostShown);
  }

  /**
   * The rows whose message is part of a pasted log line or error, longest first.
   * @param {string} asked
   */
  function logMessagesIn(asked) {
    if (!/[=:;"]/.test(asked)) return [];
    return entries.filter(([, title, , , kind]) => kind === 'row' && title.length > 8 && title.includes(' ') && asked.includes(title.toLowerCase()))
      .sort((a, b) => b[1].length - a[1].length);
  }

  /**
   * Matches the words that start with one of the terms.
   * @param {string[]} terms
   */
  const patternOf = (terms) => new RegExp(`(?<![a-z0-9])((?:${terms.join('|')})[a-z]*)`, 'i');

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
    return text.split(patternOf(words)).map((part, i) => (i % 2 === 1 ? element('mark', part) : part));
  }

  /**
   * The excerpt around the first matching word.
   * @param {string} text
   * @param {string[]} words
   */
  function excerpt(text, words) {
    const at = text.search(patternOf(words));
    const from = at < 80 ? 0 : text.indexOf(' ', at - 60) + 1;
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
        entries = (/** @type {{manual: Entry[]}} */ (/** @type {unknown} */ (globalThis))).manual;
        buildIndex();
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
    const words = termsOf(asked);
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

  // The handlers are on the window, so that each element works as soon as it is visible.
  addEventListener('toggle', orient, true);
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
    orient();
    const field = searchField();
    if (field) field.value ||= new URLSearchParams(location.search).get('q') ?? '';
    search();
  });
}
