// The records of the audit log, as sentences.

import { h } from './dom.js';
import { cut, localTimes, visible } from './format.js';
import { to } from './route.js';

/** The operations whose ID is add, change, delete or the like, followed by one of these. @type {Record<string, string>} */
const nouns = {
  Account: 'account', Backup: 'backup', Bridge: 'bridge', Consumer: 'consumer group', DatabaseGroup: 'group', DatabaseRole: 'role', DatabaseUser: 'user',
  FirstDatabaseUser: 'first user', History: 'history', Key: 'API key', Listener: 'listener', Machine: 'cluster node', Rule: 'rule', Tenant: 'tenant', User: 'user', Alarm: 'alarm',
};

/** The other operations. {} is the name of the object, and {topic} a detail of the record. @type {Record<string, string>} */
const phrases = {
  disconnectClient: 'disconnect the client {client_id}', deleteClient: 'delete the session of {client_id}', deleteClients: 'delete the selected sessions', deleteListedClients: 'delete the selected sessions',
  disconnectListedClients: 'disconnect the selected clients', banListedClients: 'ban the selected clients',
  forgetClient: 'remove the offline client {client_id}', retireClient: 'retire the device {client_id}', purgeClientQueue: 'purge the queue of {client_id}', purgeQueues: 'purge the queues for {filter}',
  subscribeClient: 'subscribe the client {client_id}', unsubscribeClient: 'unsubscribe the client {client_id}', addBan: 'add a ban', removeBan: 'remove a ban',
  publish: 'publish to {topic}', try: 'publish to {topic}', publishBulk: 'publish several messages', importRetained: 'import retained messages',
  deleteRetained: 'delete the retained message of {topic}', clearRetained: 'delete the retained messages of {filter}', deleteHistory: 'delete the recorded messages of {filter}',
  deleteDelayed: 'delete the delayed message {}', clearDelayed: 'delete delayed messages', watchTopics: 'start watching {filter}', unwatchTopics: 'stop watching {filter}',
  tryBridge: 'test the bridge {}', testBridge: 'test an unsaved bridge', testConsumer: 'validate settings for a consumer group', testHistory: 'validate settings for a history',
  sendTestMessage: 'send a test message through the bridge {bridge}', resendRefused: 'resend the dead letters of {}', deleteRefused: 'delete the dead letters of {}',
  replayIntoConsumerGroup: 'replay messages into the consumer group {}', skipFailingMessage: 'skip a message of the consumer group {}',
  retireSite: 'retire the site {client_id}', dismissRuleAlarms: 'dismiss the alarms of the rule {}', testNotifications: 'send a test notification',
  setUser: 'set the password of {}', setPassword: 'set the password of {}', putDatabaseSettings: 'change the defaults for users', importDatabase: 'import users', assignDatabaseRole: 'assign the role {name}', exportDatabase: 'export the users',
  convertToDatabase: 'convert the password file to the user database', issueCertificate: 'issue a certificate to {username}', revokeCertificates: 'revoke certificates of {username}',
  readmitCertificate: 'restore a revoked certificate', forgetLostCAs: 'accept the loss of earlier CAs',
  revokeEdgeCertificate: 'revoke the edge certificate {}', restoreEdgeCertificate: 'restore the edge certificate {}', transferCluster: 'move the cluster’s leadership',
  changeSettings: 'change settings', resetStoredChanges: 'discard stored changes', resetToFiles: 'reset the configuration to its files', acceptOverridden: 'accept the values of the files',
  setLogLevel: 'set the log level to {level}', reload: 'reload the configuration', restart: 'restart the broker', upgrade: 'upgrade the broker',
  backup: 'create a backup', createArchive: 'create an archive', exportArchive: 'download a new archive',
};

/** What a PUT has done to a user, a group or a role, if it is only one thing. @type {Record<string, string>} */
const verbsOfChanges = {
  added: 'add', disabled: 'disable', enabled: 'enable', 'password changed': 'change the password of', 'password removed': 'remove the password of', 'permissions changed': 'change the permissions of',
};

/** @type {Record<string, string>} */
const irregular = { find: 'found', send: 'sent', resend: 'resent', set: 'set', reset: 'reset', skip: 'skipped', stop: 'stopped' };

/** The consumer group whose queue is the session that a record is about, if any. @param {API.Change} c */
const groupOf = ({ details = {} }) => /^linnet:consumers:([^/]+)\//.exec(details['client_id'] ?? '')?.[1];

/**
 * The phrase for a record, in the infinitive. Records of other APIs, of forbidden requests and of later releases show the request.
 * @param {API.Change} c
 */
function phraseOf(c) {
  const { method, status, operation = '', details = {} } = c;
  if (method === 'PUBLISH') return `send the dynamic security command ${operation}${details['username'] ? ' for {username}' : ''}`;
  if (operation === 'deleteClient' && groupOf(c)) return 'purge the queue of the consumer group {group}';
  if (operation === 'resetStoredChanges' && status < 400 && details['changes'] === '[]') return 'find no stored changes to discard';
  if (operation === 'assignDatabaseRole' && details['remove'] === 'true') return 'unassign the role {name}';
  if (operation === 'changeTenant' && details['suspended']) return `${details['suspended'] === 'true' ? 'suspend' : 'resume'} the tenant {tenant}`;
  const [, verb, noun = ''] = /^(add|create|change|put|delete|remove|revoke|download|pause|resume|mute|unmute)(\w+)$/.exec(operation) ?? [];
  const regular = nouns[noun] && `${verb === 'put' ? verbsOfChanges[details['change'] ?? ''] ?? 'change' : verb} the ${nouns[noun]} {}`;
  return phrases[operation] ?? regular ?? 'send the request {request}';
}

/** The name of the object that a record is about, if it has one. @param {API.Change} c */
function nameOf({ path, operation = '', details = {} }) {
  const inPath = /^\/api\/v1\/(?:(?:config|cluster|user-database)\/)?[^/]+\/([^/]+)/.exec(path)?.[1] ?? '';
  const { name, username, listener, machine, tenant, after = '' } = details;
  if (/^(add|create)/.test(operation)) return name ?? username ?? listener ?? machine ?? tenant ?? /^\{?name: ([^\s,}]+)/m.exec(after)?.[1];
  return name ?? new URLSearchParams(`name=${inPath.replace(/[+&]/g, encodeURIComponent)}`).get('name'); // unlike decodeURIComponent, this accepts a truncated path
}

/** @param {string} key @param {string} value */
const shown = (key, value) => (key === 'client_id' ? h('a', { href: to(['client', value]) }, visible(value)) : visible(value));

/**
 * A sentence, and a line for each detail that it does not mention.
 * @param {API.Change} c
 */
export function describeChange(c) {
  const failed = c.status >= 400;
  const details = c.details ?? {};
  /** @type {Record<string, string | null | undefined>} */
  const values = { group: groupOf(c), ...details, '': nameOf(c), request: `${c.method} ${c.path}` };
  const phrase = phraseOf(c);
  const tense = failed ? `tried to ${phrase}` : details['dry_run'] === 'true' ? `ran a dry run to ${phrase}` : phrase.replace(/^\w+/, (verb) => irregular[verb] ?? verb.replace(/e?$/, 'ed'));
  // A failed request may lack the name: "add the user {}" becomes "add a user", and "publish to {topic}" becomes "publish".
  const [before, key = '', after] = tense.replace(/(?: the ((?:(?! the ).)+?))?( to| of| for)? \{(\w*)\}/, (all, noun, preposition, name) => (values[name] ? all
    : !noun ? '' : preposition ? ` the ${noun}` : ` ${/^[aeiou]/i.test(noun) && noun !== 'user' ? 'an' : 'a'} ${noun}`)).split(/\{(\w*)\}/);
  const subject = after !== undefined && values[key];
  const rank = (/** @type {string} */ name) => ['before', 'after'].indexOf(name.split(':')[0] ?? '');
  const rest = Object.entries(details).filter(([name, value]) => !(name === 'change' ? verbsOfChanges[value] : name === (key || 'name') && value === subject) && !(name === 'quota' && value === '{}'));
  return [
    h('b', {}, visible(c.who)), ` ${before}`, subject && h('b', {}, shown(key, subject)), after, failed && h('span', { class: 'bad' }, ` (failed, ${c.status})`),
    ...rest.sort(([a], [b]) => rank(a) - rank(b)).map(([name, value]) => h('small', { class: 'detail-line' }, `${visible(name)}: `, shown(name, name === 'client_id' ? value : localTimes(name === 'usernames' ? cut(value, 200) : value.replace(/\s+/g, ' '))))),
  ];
}
