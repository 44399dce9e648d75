// The entry point. It loads only the login form, so that the form appears quickly on a
// slow connection. The pages load while the user types.

import { h, put } from './dom.js';
import { askLogin } from './login.js';

const load = () => import('./main.js');

const who = await askLogin(() => load().catch(() => {})); // a failure is handled below
const main = await load().catch(() => undefined);
if (main) {
  main.enter(who);
} else { // browsers do not retry a failed module import
  put(document.body, h('main', { class: 'login' }, h('p', { role: 'alert' }, 'The connection was lost while the page was loading.'),
    h('button', { type: 'button', class: 'main', onclick: () => location.reload() }, 'Reload page')));
}
