// The test client: an MQTT client inside the broker, controlled with JSON over a
// WebSocket of the management API.

import { get } from './api.js';
import { visible } from './format.js';

/** @typedef {API.Received} Message */
/** @typedef {{id: number, ok: boolean, reason_code: number, reason: string, delayed_until?: string}} Answer */

export class Trial {
  /**
   * @param {(message: Message) => void} onMessage
   * @param {(reason: string) => void} onEnd
   */
  constructor(onMessage, onEnd) {
    this.onMessage = onMessage;
    this.onEnd = onEnd;
    this.next = 0;
    /** @type {Map<number, (answer: Answer) => void>} */
    this.waiting = new Map();
    /** @type {Promise<WebSocket> | undefined} */
    this.socket = undefined;
    /** @type {Map<string, object>} by filter */
    this.subscriptions = new Map();
  }

  /** Connects, if it is not connected. */
  open() {
    this.socket ??= new Promise((resolve, reject) => {
      const socket = new WebSocket('api/v1/try');
      const ended = () => {
        this.socket = undefined;
        for (const answer of this.waiting.values()) answer({ id: 0, ok: false, reason_code: 0, reason: 'the connection was closed' });
        this.waiting.clear();
        this.onEnd('the connection to the broker was closed');
        // Browsers do not report why a WebSocket failed, so check whether the login has expired.
        get('health').then(() => reject(new Error('The WebSocket connection failed. If you use a proxy, it must forward WebSocket connections and the Host header.')), reject);
      };
      socket.onopen = () => resolve(socket);
      socket.onclose = ended;
      socket.onmessage = ({ data }) => {
        const found = JSON.parse(data);
        if (found.message) {
          this.onMessage(found.message);
          return;
        }
        this.waiting.get(found.id)?.(found);
        this.waiting.delete(found.id);
      };
    });
    return this.socket;
  }

  /**
   * Sends one request, and throws if the broker refuses it.
   * @param {object} what
   * @returns {Promise<Answer>}
   */
  async ask(what) {
    const socket = await this.open();
    const id = ++this.next;
    /** @type {Answer} */
    const answer = await new Promise((resolve) => {
      this.waiting.set(id, resolve);
      socket.send(JSON.stringify({ id, ...what }));
    });
    if (!answer.ok) throw new Error(`Refused: ${visible(answer.reason)}.`);
    return answer;
  }

  /** @param {{filter: string} & Record<string, unknown>} subscribe */
  async subscribe(subscribe) {
    const answer = await this.ask({ subscribe });
    this.subscriptions.set(subscribe.filter, subscribe);
    return answer;
  }

  /** @param {string} filter */
  async unsubscribe(filter) {
    this.subscriptions.delete(filter);
    if (this.socket) await this.ask({ unsubscribe: filter });
  }

  /** Restores the subscriptions after the connection was closed. */
  async resubscribe() {
    for (const subscribe of this.subscriptions.values()) await this.ask({ subscribe });
  }

  close() {
    this.socket?.then((socket) => socket.close(), () => {});
  }
}
