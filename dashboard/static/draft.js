// Unsaved changes. Every editor that fills a page marks, keeps and submits them through a Draft. They may contain
// passwords, so they are only in memory: they survive navigation, and end with the login.

import { attempt, complain } from './dialog.js';
import { h, put } from './dom.js';
import { entryError, markInvalid } from './forms/fields.js';
import { reopen } from './route.js';

/** @type {Map<string, {title: string, value: any}>} by the URL of the editor */
const drafts = new Map();
let displayed = ''; // the URL of the open editor

/** Links to the drafts of other pages. */
export const otherDrafts = h('ul', { class: 'drafts', 'aria-label': 'Unsaved changes', hidden: true });

function drawOthers() {
  const others = [...drafts].filter(([href]) => href !== displayed);
  otherDrafts.hidden = others.length === 0;
  put(otherDrafts, others.map(([href, { title }]) => h('li', {}, 'Unsaved changes to ', h('a', { href }, title), h('button', {
    type: 'button', class: 'plain', 'aria-label': `Discard the changes to ${title}`, onclick: () => {
      drafts.delete(href);
      drawOthers();
    },
  }, 'Discard'))));
}

/** The titles of all drafts, and of the dialogs with input. */
export const unsaved = () => [...drafts.values()].map((d) => d.title).concat([...document.querySelectorAll('dialog.edited')].map((d) => `“${d.ariaLabel}”`));

/** Discards all drafts. */
export function dropDrafts() {
  drafts.clear();
  for (const dialog of document.querySelectorAll('dialog')) dialog.remove();
  drawOthers();
}

addEventListener('beforeunload', (event) => unsaved().length > 0 && event.preventDefault());

/** @template T what the editor needs to restore its input */
export class Draft {
  /**
   * @param {string} title what is edited, such as "the user ann"
   * @param {string} href of the editor
   * @param {AbortSignal} signal aborts when the editor closes
   */
  constructor(title, href, signal) {
    this.title = title;
    this.href = href;
    this.signal = signal;
    this.mark = h('span', { class: 'warn', hidden: !drafts.has(href) }, 'Unsaved changes');
    this.problem = h('div', { role: 'alert' });
    this.element = h('form');
    if (!signal.aborted) displayed = href;
    drawOthers();
    signal.addEventListener('abort', () => {
      displayed = '';
      drawOthers();
    }, { once: true });
  }

  /** @returns {T | undefined} */
  get value() { return drafts.get(this.href)?.value; }

  /** Call after every edit. @param {T} value */
  keep(value) {
    drafts.set(this.href, { title: this.title, value });
    this.mark.hidden = false;
    put(this.problem);
  }

  drop() {
    drafts.delete(this.href);
    this.mark.hidden = true;
    put(this.problem);
    drawOthers();
  }

  /**
   * The editor's form. Enter submits it.
   * @param {() => Promise<string | void>} save returns the success message
   * @param {import('./dom.js').Child[]} fields
   * @param {import('./dom.js').Child[]} buttons
   * @param {'pinned' | 'chosen'} [bar] the style of the buttons' bar: inside a card, or below cards
   */
  form(save, fields, buttons, bar = 'pinned') {
    this.element = h('form', { onsubmit: () => this.submit(save) }, ...fields, h('div', { class: bar }, this.problem, h('div', { class: 'actions' }, ...buttons, this.mark)));
    return this.element;
  }

  /**
   * Sends a change. Meanwhile the form is locked, so that it shows what is saved. An error keeps the input.
   * @param {() => Promise<string | void>} change returns the success message
   */
  async submit(change) {
    const [form, focused] = [this.element, document.activeElement];
    form.inert = true;
    put(this.problem);
    markInvalid(form);
    await attempt(change, (err) => {
      if (this.signal.aborted) complain(err);
      put(this.problem, entryError(err, form));
      markInvalid(form, err);
    });
    form.inert = false;
    if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  }

  /**
   * Shows someone else's change that conflicts with the draft, and lets the user choose.
   * @param {string} theirs
   * @param {() => Promise<string | void>} overwrite
   * @param {string} [label] of the button that overwrites it
   */
  conflict(theirs, overwrite, label = 'Save anyway') {
    const load = () => {
      this.drop();
      reopen();
    };
    if (this.signal.aborted) complain(`Your changes to ${this.title} were not saved, because someone else saved another version.`);
    put(this.problem, h('p', { class: 'bad' }, 'Someone else saved another version after you opened this one. Your changes are not saved.'), h('pre', { tabindex: '0' }, theirs),
      h('p', { class: 'inline' }, h('button', { type: 'button', onclick: load }, 'Load their version'),
        h('button', { type: 'button', class: 'danger', onclick: () => this.submit(overwrite) }, label)));
  }
}
