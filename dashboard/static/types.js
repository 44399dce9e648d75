// The management API's response types, limited to the fields that the dashboard uses. See
// api/v1/openapi.json for the full description. This file contains no code.

/**
 * @typedef {object} Latency
 * @property {number} samples
 * @property {number} p50_seconds
 * @property {number} p99_seconds
 */

/**
 * A current or imminent problem.
 * @typedef {object} Alarm
 * @property {boolean} [client] whether the subject is a client ID
 * @property {string} name
 * @property {string} [subject]
 * @property {boolean} critical
 * @property {string} text
 * @property {string} help
 * @property {string} since
 * @property {string} [ended]
 */

/**
 * @typedef {object} Point
 * @property {string} at
 * @property {number} seconds
 * @property {number} messages_dropped
 * @property {number} [messages_withheld]
 * @property {number} [disk_free_bytes]
 * @property {number} inflight
 * @property {number} clients_connected
 * @property {number} queued
 * @property {number} queued_bytes
 * @property {number} memory_bytes
 * @property {number} messages_received_rate
 * @property {number} messages_sent_rate
 * @property {number} messages_dropped_rate
 * @property {number} bytes_received_rate
 * @property {number} bytes_sent_rate
 * @property {Latency} hand_over
 * @property {Latency} acknowledgement
 */

/**
 * @typedef {object} Client
 * @property {string} client_id
 * @property {string} username
 * @property {boolean} connected
 * @property {string} protocol
 * @property {string} [member]
 * @property {string} [remote]
 * @property {string} [listener]
 * @property {boolean} clean_start
 * @property {number} keep_alive
 * @property {string} [connected_at]
 * @property {string} [disconnected_at]
 * @property {number | null} session_expiry_interval
 * @property {string} [expires_at]
 * @property {string} durability
 * @property {number} subscriptions
 * @property {number} queued
 * @property {number} queued_maximum
 * @property {number} queued_bytes
 * @property {number} queued_bytes_maximum
 * @property {number} inflight
 * @property {number} inflight_maximum
 * @property {number} pending_bytes
 * @property {number} dropped
 * @property {number} [withheld]
 * @property {{topic: string, qos: number, retain: boolean, payload_bytes: number, delay_seconds: number}} [will]
 * @property {Record<string, number>} [lost]
 * @property {number} delivery_seconds
 * @property {number} bytes_received
 * @property {number} bytes_sent
 * @property {number} messages_received
 * @property {number} messages_sent
 */

/**
 * @typedef {object} Subscription
 * @property {string} client_id
 * @property {string} filter
 * @property {string} [member]
 * @property {number} qos
 * @property {boolean} no_local
 * @property {boolean} retain_as_published
 * @property {string} at
 * @property {boolean} connected
 * @property {boolean} [inline]
 * @property {boolean} [denied]
 */

/** @typedef {{member: string, reason: string}} Omission a member that is missing from a response */

/**
 * @typedef {object} Message
 * @property {string} topic
 * @property {string} [payload]
 * @property {string} [payload_base64]
 * @property {number} [qos]
 * @property {boolean} [retain]
 * @property {string} [content_type]
 * @property {string} [response_topic]
 * @property {string} [correlation_data]
 * @property {number} [payload_format_indicator]
 * @property {number} [message_expiry_interval]
 * @property {{key: string, value: string}[]} [user_properties]
 * @property {string} [publisher]
 * @property {string} [expires_at]
 * @property {string} [decode_at]
 * @property {string} [published_at]
 */

/**
 * A connection that ended, or a CONNECT that was refused.
 * @typedef {object} Ended
 * @property {string} client_id
 * @property {string} [username]
 * @property {string} [remote]
 * @property {string} [listener]
 * @property {string} [connected_at]
 * @property {string} at
 * @property {string} [reason]
 * @property {boolean} [refused]
 * @property {boolean} [session_ended]
 */

/**
 * Connections of a client that ended, or were refused, for one reason.
 * @typedef {{refused: boolean, reason?: string, count: number, first: string, last: string, username?: string, remote?: string}} Reason
 */

/** @typedef {{client_id: string, connections: number, refusals: number, reasons: Reason[]}} ConnectionSummary */

/**
 * A bridge to another system.
 * @typedef {object} Bridge
 * @property {string} name
 * @property {string} target
 * @property {boolean} connected
 * @property {string} [since]
 * @property {boolean} [refusing]
 * @property {boolean} paused
 * @property {string[]} [addresses]
 * @property {string[]} [filters]
 * @property {number} refused
 * @property {number} waiting
 * @property {number} waiting_maximum
 * @property {number} waiting_bytes
 * @property {number} waiting_bytes_maximum
 * @property {number} inflight
 * @property {string} [oldest]
 * @property {number} forwarded
 * @property {number} received
 * @property {Record<string, number>} dropped
 * @property {string} [last_error]
 * @property {string} [last_error_at]
 */

/**
 * An input message of a rule.
 * @typedef {object} RuleMessage
 * @property {string} topic
 * @property {string} [payload]
 * @property {string} [payload_base64]
 * @property {string} [client_id]
 * @property {string} [username]
 * @property {number} [qos]
 * @property {boolean} [retain]
 * @property {string} [at]
 */

/**
 * A rule's result for one message.
 * @typedef {object} RuleOutcome
 * @property {string} rule
 * @property {RuleMessage} message
 * @property {'passes' | 'stays' | 'fails' | 'other_topic'} result
 * @property {string} [why]
 * @property {boolean} [later]
 * @property {{key: string, expression: string, depth: number, value?: string, error?: string}[]} [steps]
 * @property {{bridge?: string, topic: string, payload: string, qos?: number, retain?: boolean}[]} makes
 */

/**
 * A running rule and its statistics.
 * @typedef {object} Rule
 * @property {string} name
 * @property {string[]} filters
 * @property {string} [when]
 * @property {string} [value]
 * @property {string} [split]
 * @property {number} [silence_seconds]
 * @property {number} [window_seconds]
 * @property {number} [every_seconds]
 * @property {string} [per]
 * @property {string[]} [watch]
 * @property {{publish?: string, qos?: number, retain?: boolean, bridge?: string, topic?: string, key?: string, payload?: string}[]} to
 * @property {number} matched
 * @property {number} passed
 * @property {number} failed
 * @property {number} [limited]
 * @property {number} [keys]
 * @property {number} forwarded
 * @property {number} waiting
 * @property {number} waiting_maximum
 * @property {string} [oldest]
 * @property {Record<string, number>} dropped
 * @property {boolean} connected
 * @property {boolean} [refusing]
 * @property {string} [last_error]
 * @property {string} [last_error_at]
 * @property {{error: string, count: number, at: string, message: RuleMessage}[]} [failures]
 * @property {RuleOutcome[]} recent
 */

/**
 * A rule as written in the configuration file.
 * @typedef {{name: string, enabled: boolean, text: string, etag: string}} WrittenRule
 */

/** @typedef {{file?: string, read_only?: string, rules: WrittenRule[]}} WrittenRules */

/** @typedef {{name: string, text: string, etag: string, enabled?: boolean, restricted?: string, discarded_secrets?: string[]}} ConfigEntry */

/** @typedef {{file?: string, read_only?: string, entries: ConfigEntry[]}} ConfigEntries */

/** @typedef {{allow: boolean, action: string, topic: string, match?: string, priority?: number, client_id?: string}} ACLRule */

/** @typedef {{name: string, priority?: number}} Link a reference to a role or group */

/**
 * A user, a group, a role or the settings of the user database. Each has only some of the fields.
 * @typedef {object} Entry
 * @property {string} [username]
 * @property {string} [name]
 * @property {string} [display_name]
 * @property {string} [description]
 * @property {string} [password]
 * @property {boolean} [has_password]
 * @property {string} [tenant]
 * @property {boolean} [operator]
 * @property {string} [client_id]
 * @property {boolean} [disabled]
 * @property {boolean} [read_only]
 * @property {string} [expires]
 * @property {ACLRule[]} [rules]
 * @property {Link[]} [roles]
 * @property {Link[]} [groups]
 * @property {boolean} [deny_wildcards]
 * @property {Record<string, boolean>} [defaults]
 * @property {string} [anonymous_group]
 * @property {string} [common_group]
 * @property {string} [enforced_group]
 * @property {string} [login_method]
 */

export {};
