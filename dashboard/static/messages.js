// A list of a topic's messages.

import { h } from './dom.js';
import { moment, now, visible } from './format.js';
import { oneLine } from './payload.js';

/** @typedef {API.Received & {at?: string | undefined, gap?: string | undefined}} Message at is missing if the time is unknown; gap describes what may be missing before it */

/**
 * The message before m on the same topic.
 * @param {Message[]} messages oldest first
 * @param {Message} m
 */
export const previousOf = (messages, m) => messages.slice(0, messages.indexOf(m)).reverse().find((other) => other.topic === m.topic);

/**
 * List items for messages, newest first.
 * @param {Message[]} messages oldest first
 * @param {boolean} withTopic
 * @param {(m: Message, previous: Message | undefined) => void} choose
 */
export const messageItems = (messages, withTopic, choose) => messages.toReversed().flatMap((m) => [
  h('li', {}, h('button', { type: 'button', class: 'plain', onclick: () => choose(m, previousOf(messages, m)) },
    m.at && h('time', {}, moment(m.at)), withTopic && h('span', { class: 'id' }, visible(m.topic)), oneLine(m))),
  m.gap && gapItem(m.gap),
]);

/** A list item that marks where messages may be missing. @param {string} text */
export const gapItem = (text) => h('li', { class: 'gap' }, text);

/**
 * Describes an interruption of a live view that has just ended.
 * @param {{since: number, reason: string}} cut
 */
export const gapText = ({ since, reason }) => `Gap from ${moment(since)} to ${moment(now())}: ${reason}.`;
