# Linnet configuration file. All values shown are defaults, which also apply to omitted settings.
# Validate a file with linnet config check FILE. Look up a setting with linnet config doc KEY.

# Directory for the broker's persistent data. It is created if missing and is readable only by its owner. Only
# one process can use it at a time. The default is /data in the container image, and /var/lib/linnet under the
# systemd unit.
data_dir: linnet-data

# Time allowed for delivering pending messages at shutdown. With a store, the broker waits at most 0.5 s,
# because undelivered messages are persisted. A follower or an edge node disconnects its clients gradually
# within this time. Allowed: a duration from 0s to 1d, such as 10s.
shutdown_timeout: 10s

# Allow the API, the dashboard and commands to change the configuration. Set it to false if you deploy the
# file from version control. Existing stored changes stay in effect until they are reset. See
# docs/guides/configuration.md.
runtime_changes: true

# Period over which idle clients are disconnected during a restart or upgrade, so that they do not all
# reconnect at once. With 0s, they are disconnected immediately. Linux only. See docs/migrate/upgrade.md.
# Allowed: a duration from 0s to 1h, such as 10s.
restart_spread: 0s

# Network endpoints that accept client connections. A list in the file replaces the entire default list. A
# reload adds and removes listeners, which it identifies by id. See docs/guides/configuration.md.
listeners:
  - id: mqtt
    address: 0.0.0.0:1883
  - id: websocket
    protocol: ws
    address: 0.0.0.0:8083
    path: /mqtt
  # All settings of one listener:
  #   # Name that identifies the listener in logs, metrics and stored sessions. Default: derived from the
  #   # protocol; the first tcp listener is named mqtt. Allowed: a unique name.
  # - id: ""
  #   # Protocol of the listener. tcp, tls, ws, wss, unix and quic carry MQTT over TCP, TLS, WebSocket, a Unix
  #   # socket or QUIC (see docs/guides/quic.md). coap and coaps carry CoAP, unencrypted or over DTLS (see
  #   # docs/guides/coap.md). An http listener serves statistics as JSON, and its status 200 can be used as a
  #   # health check. A sources listener accepts HTTP requests from other services (see
  #   # docs/guides/sources.md). Allowed: tcp, tls, ws, wss, unix, quic, coap, coaps, http or sources.
  #   protocol: tcp
  #   # Host and port to listen on, or the path of a Unix socket. Omit the host (:1883) to listen on all
  #   # interfaces, and use port 0 to pick a free port. Default: 0.0.0.0:1883 for tcp, 0.0.0.0:8883 for tls,
  #   # 0.0.0.0:8083 for ws, 0.0.0.0:8084 for wss, 0.0.0.0:14567 for quic, 0.0.0.0:5683 for coap, 0.0.0.0:5684
  #   # for coaps, 127.0.0.1:8080 for http, 0.0.0.0:8090 for sources. Allowed: host:port, or a path for
  #   # protocol unix.
  #   address: ""
  #   # Which clients can connect to this listener without credentials. Default: the value of
  #   # access.anonymous. Allowed: everybody, loopback or nobody.
  #   anonymous: ""
  #   # Ignore usernames and passwords on this listener. All clients are treated as anonymous, so the
  #   # anonymous setting decides whether they can connect.
  #   ignore_users: false
  #   # Authentication backends for the clients of this listener. They are consulted in the order of
  #   # access.order.users. Default: all. Allowed: jwt, password_file, user_database, ledger_file, postgresql,
  #   # mysql, redis, http or ldap.
  #   backends: []
  #   # Password file for this listener, used instead of access.password_file. A username identifies the same
  #   # user on all listeners. The file is reloaded automatically within seconds of a change, and on a
  #   # configuration reload.
  #   password_file: ""
  #   # ACL file for this listener, used instead of access.acl_file. Anything that no ACL rule allows is
  #   # denied. The file is reloaded automatically within seconds of a change, and on a configuration reload.
  #   acl_file: ""
  #   # Pattern that client IDs must match on this listener, used instead of access.client_ids. * allows any
  #   # client ID. Allowed: a pattern such as %u:*, with * only at the end.
  #   client_ids: ""
  #   # Replace each client's ID with its username, so that a user has one session. Clients without a username
  #   # are refused.
  #   username_as_client_id: false
  #   # Tenant of all clients of this listener. It is created at startup or reload. See docs/scale/tenants.md.
  #   # Allowed: 1 to 64 ASCII letters, digits, dots, hyphens and underscores.
  #   tenant: ""
  #   # Treat the clients of this listener as operators, who see the topics of all tenants. This does not
  #   # apply to logins from a backend that returns tenants.
  #   operators: false
  #   # Prefix that is added to the topics of this listener's clients, and removed from the messages that they
  #   # receive. %u stands for the username and %c for the client ID. See docs/scale/tenants.md. Allowed: a
  #   # topic prefix such as site1/ or users/%u/.
  #   mount_point: ""
  #   # Match ACL rules against topics that include the mount point, as Mosquitto does.
  #   mount_point_in_acl: false
  #   # URL path that WebSocket clients connect to (ws and wss only). * accepts any path. Default: /mqtt.
  #   # Allowed: a path such as /mqtt, or * for any path.
  #   path: ""
  #   # Web origins that can connect, in addition to the origin of the requested host (ws and wss only). "*"
  #   # allows any origin, and "null" allows pages without an origin. Allowed: a scheme and host such as
  #   # https://app.example.com (without a wildcard or the scheme's default port), "*" or "null".
  #   origins: []
  #   # Compress the connections of clients that offer permessage-deflate (ws and wss only). It costs CPU
  #   # time, and browsers always offer it.
  #   compression: false
  #   # Require a PROXY protocol header on every connection, and use the address in it as the client's
  #   # address.
  #   proxy_protocol: false
  #   # Networks of trusted proxies. With proxy_protocol, connections from other addresses are closed; if the
  #   # list is empty, loopback and private addresses are trusted. On ws and wss listeners without
  #   # proxy_protocol, the address that these proxies report in X-Forwarded-For or Forwarded is used as the
  #   # client's address. WebSocket connections from a loopback address are treated as local only if that
  #   # address is listed here and no other client address is reported. Allowed: networks such as 10.0.0.0/8.
  #   proxy_trusted: []
  #   # Timeout for each of these steps: the PROXY header, the TLS, QUIC or DTLS handshake, and the WebSocket
  #   # upgrade. Allowed: a duration from 1ms to 1h, such as 10s.
  #   handshake_timeout: 10s
  #   # Idle time before and between TCP keepalive probes, which detect dead peers. Allowed: a duration from
  #   # 1s to 1d, such as 10s, or off.
  #   tcp_keep_alive: 15s
  #   # Durability level for acknowledgments to clients of this listener. Default: the value of
  #   # store.durability. Allowed: fsync, os or none.
  #   durability: ""
  #   # Which clients of a cluster's other nodes stay connected when the leader changes. durable: those with a
  #   # durable session. all: also those with a clean session, which is then stored, so that its QoS 1 and 2
  #   # messages cost as much as those of a durable one. See docs/scale/cluster.md. Allowed: durable, all or
  #   # none.
  #   keep_connections: durable
  #   # Maximum size of a packet from a client of this listener. It defaults to
  #   # capabilities.maximum_packet_size and cannot exceed that value. Allowed: a size from 16B to 268435460B,
  #   # such as 64KiB or 1MiB, or default.
  #   maximum_packet_size: default
  #   # MQTT versions that this listener accepts. capabilities.minimum_protocol_version applies as well.
  #   # Default: all. Allowed: MQTT versions: 3.1, 3.1.1 or 5.0.
  #   protocol_versions: []
  #   # Highest QoS for clients of this listener. A lower capabilities.maximum_qos takes precedence. Allowed:
  #   # an integer from 0 to 2.
  #   maximum_qos: 2
  #   # Maximum number of concurrent connections. Defaults to limits.connections_per_listener. Allowed: an
  #   # integer from 1 to 2147483647, or default.
  #   maximum_connections: default
  #   # Rate limit for CONNECT packets per IP address on this listener. Defaults to limits.connect_rate.
  #   connect_rate:
  #     # CONNECTs per second, on average. Allowed: an integer from 1 to 2147483647, or default.
  #     per_second: default
  #     # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: an integer
  #     # from 1 to 2147483647, or second.
  #     burst: second
  #   # Rate limit for the messages that each client of this listener publishes. Defaults to
  #   # limits.message_rate.
  #   message_rate:
  #     # Messages per second, on average. Allowed: an integer from 1 to 2147483647, or default.
  #     per_second: default
  #     # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: an integer
  #     # from 1 to 2147483647, or second.
  #     burst: second
  #   # Rate limit for the bytes that each client of this listener sends. Defaults to limits.byte_rate.
  #   byte_rate:
  #     # Bytes per second, on average. Allowed: a size of at least 1B, such as 64KiB or 1MiB, or default.
  #     per_second: default
  #     # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: a size of at
  #     # least 1B, such as 64KiB or 1MiB, or second.
  #     burst: second
  #   # IP versions that a listener on a TCP port accepts. If it is set, address can name a network interface
  #   # (eth0:1883), and a name stands for all the addresses that it has when the listener opens. Default:
  #   # 0.0.0.0 and [::] both accept IPv4 and IPv6, and a host name stands for one address. Allowed: ipv4,
  #   # ipv6 or both.
  #   address_family: ""
  #   # Permissions of the socket file (unix only). Default: determined by the process's umask. Allowed:
  #   # permission bits such as 0660.
  #   unix_mode: ""
  #   # TLS settings. Required for tls, wss, quic and coaps, and optional for http.
  #   tls:
  #     # Use the broker's own CA. It signs and renews the server certificate, unless you specify another.
  #     # With verify_client and without client_ca_file, the listener accepts the device certificates from
  #     # "linnet certs add". See docs/guides/tls.md.
  #     internal_ca: false
  #     # Names and addresses that the server certificate from the broker's CA is valid for. Required in a
  #     # cluster. Default: the host's name and IPv4 addresses, and localhost. Allowed: host names or IP
  #     # addresses, without a port.
  #     hosts: []
  #     # The server certificate and its intermediate certificates in PEM, instead of cert_file. Allowed:
  #     # certificates in PEM.
  #     cert_pem: ""
  #     # Private key for cert_pem, in PEM. The value is never logged or displayed.
  #     key_pem: ""
  #     # PEM file with the server certificate and its intermediate certificates.
  #     cert_file: ""
  #     # PEM file with the private key for the certificate.
  #     key_file: ""
  #     # PEM file with intermediate certificates that are missing from cert_file. Unrelated certificates in
  #     # it are ignored.
  #     chain_file: ""
  #     # CA certificates used to verify client certificates (mTLS): a PEM file, or a directory prepared with
  #     # openssl rehash.
  #     client_ca_file: ""
  #     # Directory of CA certificates, prepared with openssl rehash, that count as part of both chain_file
  #     # and client_ca_file.
  #     ca_directory: ""
  #     # Whether a client certificate signed by one of those CAs is required or optional (mTLS). Default: no
  #     # client certificate is requested. Allowed: optional or required.
  #     verify_client: ""
  #     # Also accept TLS 1.0 and 1.1, CBC ciphers and RSA key exchange, for legacy devices. These have known
  #     # weaknesses, so enable them only on a dedicated listener.
  #     old_devices: false
  #     # Maximum amount of data in each TLS record sent to a client (tls and wss only), for devices with
  #     # small buffers that cannot ask for a limit. By default it is 16KiB, or less if the client asks. See
  #     # docs/guides/tls.md. Allowed: a size from 256B to 16KiB, such as 64KiB or 1MiB, or default.
  #     maximum_record_size: default
  #     # Accepted ALPN protocol names, such as x-amzn-mqtt-ca (tls only). "*" accepts any name. Clients that
  #     # do not use ALPN are always accepted. Default: mqtt. Allowed: protocol names of 1 to 255 bytes, or *.
  #     alpn: []
  #     # Field of the client certificate that authenticates the client and becomes its username: the common
  #     # name, the whole subject, or the first subject alternative name of the given type. A CONNECT with a
  #     # different username is refused unless ignore_username is set. Behind a proxy that terminates TLS, the
  #     # name comes from the PROXY header (see docs/guides/proxy.md). Default: certificates are not used to
  #     # identify users. Allowed: common_name, san_dns, san_email, san_uri or subject.
  #     identity: ""
  #     # Ignore the username and password in CONNECT when identity is set.
  #     ignore_username: false
  #     # Accept a certificate only if the user database has a user with its identity, so that deleting the
  #     # user locks the certificate out.
  #     require_user: false
  #     # Field of the client certificate's subject that names the client's tenant. See docs/scale/tenants.md.
  #     # Allowed: organization, organizational_unit or common_name.
  #     tenant_from: ""
  #     # Hold TLS session ticket keys in memory only, instead of storing them in the data directory. Clients
  #     # then cannot resume TLS sessions after a restart or failover. See docs/scale/sizing.md.
  #     ticket_keys_in_memory: false
  #     # File with the certificate revocation lists (CRLs) of the client CAs, in PEM or DER. Clients are
  #     # refused if the CRL of their issuer is missing or out of date. Connected clients are disconnected
  #     # when their certificate is revoked.
  #     crl_file: ""
  #     # Allow CRLs in crl_file from intermediate CAs that clients present, and that are not in
  #     # client_ca_file.
  #     intermediate_crls: false
  #     # Minimum TLS version. Allowed: 1.2 or 1.3.
  #     minimum_version: "1.2"
  #     # Additional server certificates, each with cert_file and key_file, selected by the server name (SNI)
  #     # that the client requests. The main cert_file is used if the client sends no name or none matches.
  #     certificates: []
  #     # Obtain and renew the certificate automatically, from Let's Encrypt or another ACME CA, instead of
  #     # using cert_file and key_file. See docs/guides/tls.md.
  #     acme:
  #       # Names that the certificate is valid for. Setting this enables ACME and accepts the CA's terms of
  #       # service. A wildcard requires dns_command. Allowed: host names such as mqtt.example.com, without a
  #       # port, and in Punycode if they are not ASCII.
  #       domains: []
  #       # Contact address of the account. Some CAs require one. Allowed: an email address.
  #       email: ""
  #       # URL of the CA's ACME directory. Default: Let's Encrypt. Allowed: an https URL.
  #       directory_url: ""
  #       # CA certificates that verify the HTTPS server at directory_url. Default: the system's CAs.
  #       ca_file: ""
  #       # Address on which HTTP-01 challenges are answered. The CA connects to port 80. With off, the TLS
  #       # listeners answer TLS-ALPN-01 challenges instead, for which the CA connects to port 443. Default:
  #       # :80, unless dns_command is set. Allowed: host:port, or off.
  #       http_address: ""
  #       # Command that creates and deletes TXT records for DNS-01 challenges. It runs without a shell, with
  #       # three more arguments: present or cleanup, the record's name, and its value. Allowed: strings: an
  #       # executable and its arguments.
  #       dns_command: []
  #       # Time for new TXT records to reach all authoritative name servers, before the CA checks them.
  #       # Defaults to 1m. Allowed: a duration from 1ms to 1h, such as 10s, or default.
  #       dns_wait: default
  #       # Type of the certificate's key: ECDSA P-256, or RSA 2048 for legacy devices. Default: ecdsa.
  #       # Allowed: ecdsa or rsa.
  #       key_type: ""
  #       # Root to choose if the CA offers several chains. A change to this root raises no alarm. Default:
  #       # the root of the previous certificate, or else the CA's default. Allowed: the common name of a root
  #       # certificate.
  #       preferred_chain: ""
  #       # Certificate profile that the CA offers, such as shortlived. A change orders a new certificate.
  #       # Default: the CA chooses. Allowed: a profile name.
  #       profile: ""
  #       # Key ID for external account binding (EAB), if the CA requires it. Allowed: a key identifier.
  #       eab_key_id: ""
  #       # HMAC key for external account binding, in base64url as the CA provides it. The value is never
  #       # logged or displayed. Allowed: a string; set either eab_hmac_key or eab_hmac_key_file, not both,
  #       # and neither with eab_hmac_key_env.
  #       eab_hmac_key: ""
  #       # File that contains the value of eab_hmac_key on a single line.
  #       eab_hmac_key_file: ""
  #       # Environment variable that contains the value of eab_hmac_key. Allowed: the name of an environment
  #       # variable, without $; do not also set eab_hmac_key or eab_hmac_key_file.
  #       eab_hmac_key_env: ""

# Authentication and authorization.
access:
  # Which clients can connect without credentials: everybody (from any address), loopback (from localhost
  # only) or nobody. Default: loopback if no authentication is configured, otherwise nobody. Authentication is
  # configured if there is a password_file (here or on a listener), a ledger_file, user_database, an external
  # database or a certificate identity; without any of these, a client that sends a username is still
  # anonymous. A listener can override this setting. After a change, clients that are no longer allowed are
  # disconnected. Allowed: everybody, loopback or nobody.
  #anonymous: ""
  # File of usernames and password hashes, in Linnet's or Mosquitto's format. A client that sends a username
  # must also send the matching password. The file is reloaded automatically within seconds of a change, and
  # on a configuration reload.
  #password_file: ""
  # Enable the built-in database of users, groups, roles and ACL rules, which is in the store and is changed
  # at run time. It is checked after password_file and before acl_file. Anything that no ACL rule or default
  # allows is then denied, also for users of other backends. See docs/guides/users.md.
  user_database: false
  # JSON Lines file, as written by linnet users export, to import at startup if the user database is empty. It
  # is imported only once, and can then be deleted. Requires user_database.
  #initial_users_file: ""
  # Manage the user database with the commands of Mosquitto's dynamic security plugin. See
  # docs/migrate/coming-from-mosquitto.md.
  dynamic_security:
    # Accept commands on $CONTROL/dynamic-security/v1 from clients that a rule in the user database allows to
    # publish there. Requires user_database.
    enabled: false
    # Mosquitto's dynamic-security.json, which is imported into the user database once and never written. If
    # it does not exist and the database is empty, Mosquitto's default users and roles are created.
    #import: ""
    # File whose first line is the password of the user admin, who is created if the database is empty and
    # there is no file to import. Default: the environment variable MOSQUITTO_DYNSEC_PASSWORD.
    #admin_password_file: ""
    # Tenant of the users that createClient adds, unless the command has the field tenant or operator.
    # Requires tenants.enabled. Allowed: a tenant name.
    #tenant: ""
  # ACL file in the five-column, Mosquitto or EMQX format. Anything that no ACL rule allows is denied. The
  # file is reloaded automatically within seconds of a change, and on a configuration reload.
  #acl_file: ""
  # Accept a wildcard subscription, such as #, even if the ACL allows only some of the matching topics. The
  # client receives only the allowed topics. If false, the subscription is refused. With a Mosquitto acl_file,
  # a subscription to any topic is accepted, and the file is checked when each message is delivered.
  partial_subscriptions: false
  # Pattern that client IDs must match. %u stands for the username, and a trailing * matches any characters.
  # For example, %u requires the client ID to equal the username, and %u:* requires it to start with the
  # username and a colon, which prevents one user from taking over another user's client ID. IDs assigned by
  # the broker start with capabilities.assigned_client_id_prefix and might not match. Default: any client ID
  # is allowed. See docs/guides/users.md. Allowed: a pattern such as %u:*, with * only at the end.
  #client_ids: ""
  # Ledger file with users and ACL rules in YAML or JSON, in the format of comqtt and mochi. It is checked
  # after password_file and acl_file. The file is reloaded automatically within seconds of a change, and on a
  # configuration reload.
  #ledger_file: ""
  # Order in which the authentication and authorization backends are checked. See docs/guides/users.md.
  order:
    # Backends used for authentication, in order. Backends that are not listed are skipped. Default: all.
    # Allowed: jwt, password_file, user_database, ledger_file, postgresql, mysql, redis, http, ldap or none.
    #users: []
    # Backends used for authorization, in order, after any permissions returned at login. Backends that are
    # not listed are skipped. Default: all. Allowed: user_database, acl_file, ledger_file, postgresql, mysql,
    # redis, http or ldap.
    #rights: []
    # Result of a PUBLISH or SUBSCRIBE that no backend allows or denies. Allowed: deny or allow.
    otherwise: deny
  # Random secret of at least 16 characters. If set, successful password checks are cached in the store, so
  # passwords do not have to be hashed again after a restart. A cluster needs no key for a failover. Store it
  # separately from the data directory and its backups. See docs/scale/sizing.md. The value is never logged or
  # displayed. Allowed: a string; set either remember_key or remember_key_file, not both, and neither with
  # remember_key_env.
  #remember_key: ""
  # File that contains the value of remember_key on a single line.
  #remember_key_file: ""
  # Environment variable that contains the value of remember_key. Allowed: the name of an environment
  # variable, without $; do not also set remember_key or remember_key_file.
  #remember_key_env: ""
  # Authentication and authorization with PostgreSQL. See docs/guides/databases.md.
  postgresql:
    # Database URL, such as postgres://user:password@host/database?sslmode=verify-full. The value is never
    # logged or displayed. Allowed: a string; set either url or url_file, not both, and neither with url_env.
    #url: ""
    # File that contains the value of url on a single line.
    #url_file: ""
    # Environment variable that contains the value of url. Allowed: the name of an environment variable,
    # without $; do not also set url or url_file.
    #url_env: ""
    # Query that looks up a user. It returns the column password, and optionally salt, allow, is_superuser and
    # tenant. It can contain ${username}, ${clientid}, ${cert_common_name} and the other placeholders listed
    # in docs/guides/databases.md. Allowed: a query.
    users_query: "SELECT username, password, allow FROM mqtt_user WHERE username = ${username}"
    # Query that returns the user's permissions. The columns are topic and access; or permission, action and
    # topic; or only topic. With none, acl_file and ledger_file decide. Allowed: a query, or none.
    rights_query: "SELECT topic, access FROM mqtt_acl WHERE username = ${username}"
    # Query whose result changes whenever a user or permission changes. While the result stays the same, the
    # users of connected clients are reloaded only once an hour instead of at every refresh. Allowed: a query.
    #changes_query: ""
    # Maximum number of database connections. Allowed: an integer from 1 to 1000.
    connections: 8
    # Hash algorithm of the stored passwords. auto detects bcrypt, argon2id and PBKDF2 hashes that include an
    # algorithm prefix. For other hashes, specify the algorithm. Allowed: auto, bcrypt, pbkdf2, plain, md5,
    # sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key for the hmac-* hash algorithms. The value is never logged or displayed. Allowed: a string; set
    # either password_key or password_key_file, not both, and neither with password_key_env.
    #password_key: ""
    # File that contains the value of password_key on a single line.
    #password_key_file: ""
    # Environment variable that contains the value of password_key. Allowed: the name of an environment
    # variable, without $; do not also set password_key or password_key_file.
    #password_key_env: ""
    # Position of a salt that is stored in a separate column: before or after (behind) the password. Allowed:
    # before or behind.
    salt: before
    # Encoding of the salt in mosquitto-go-auth hashes that start with PBKDF2$. It corresponds to
    # hasher_salt_encoding. Allowed: base64 or utf-8.
    salt_encoding: base64
    # Digest for password_hash: pbkdf2. Allowed: sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Number of iterations for password_hash: pbkdf2. Allowed: an integer from 1 to 10000000.
    pbkdf2_rounds: 4096
    # Timeout for a request to the backend. Clients that depend on a request that timed out are refused with
    # "server unavailable". Allowed: a duration from 1ms to 1m, such as 10s.
    timeout: 5s
    # Interval at which the users and permissions of connected clients are reloaded. Changes take effect
    # within this interval, or shortly after a configuration reload. Allowed: a duration from 1s to 1d, such
    # as 10s.
    refresh: 1m
    # While the backend is unreachable, how long after its last successful lookup a client can still log in
    # with the same password. Allowed: a duration from 1s to 365d, such as 10s, or off.
    admit_known: "off"
  # Authentication and authorization with MySQL or MariaDB. See docs/guides/databases.md.
  mysql:
    # Database URL, such as mysql://user:password@host/database?tls=true. The value is never logged or
    # displayed. Allowed: a string; set either url or url_file, not both, and neither with url_env.
    #url: ""
    # File that contains the value of url on a single line.
    #url_file: ""
    # Environment variable that contains the value of url. Allowed: the name of an environment variable,
    # without $; do not also set url or url_file.
    #url_env: ""
    # Query that looks up a user. It returns the column password, and optionally salt, allow, is_superuser and
    # tenant. It can contain ${username}, ${clientid}, ${cert_common_name} and the other placeholders listed
    # in docs/guides/databases.md. Allowed: a query.
    users_query: "SELECT username, password, allow FROM auth WHERE username = ${username}"
    # Query that returns the user's permissions. The columns are topic and access; or permission, action and
    # topic; or only topic. With none, acl_file and ledger_file decide. Allowed: a query, or none.
    rights_query: "SELECT topic, access FROM acl WHERE username = ${username}"
    # Query whose result changes whenever a user or permission changes. While the result stays the same, the
    # users of connected clients are reloaded only once an hour instead of at every refresh. Allowed: a query.
    #changes_query: ""
    # Maximum number of database connections. Allowed: an integer from 1 to 1000.
    connections: 8
    # Hash algorithm of the stored passwords. auto detects bcrypt, argon2id and PBKDF2 hashes that include an
    # algorithm prefix. For other hashes, specify the algorithm. Allowed: auto, bcrypt, pbkdf2, plain, md5,
    # sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key for the hmac-* hash algorithms. The value is never logged or displayed. Allowed: a string; set
    # either password_key or password_key_file, not both, and neither with password_key_env.
    #password_key: ""
    # File that contains the value of password_key on a single line.
    #password_key_file: ""
    # Environment variable that contains the value of password_key. Allowed: the name of an environment
    # variable, without $; do not also set password_key or password_key_file.
    #password_key_env: ""
    # Position of a salt that is stored in a separate column: before or after (behind) the password. Allowed:
    # before or behind.
    salt: before
    # Encoding of the salt in mosquitto-go-auth hashes that start with PBKDF2$. It corresponds to
    # hasher_salt_encoding. Allowed: base64 or utf-8.
    salt_encoding: base64
    # Digest for password_hash: pbkdf2. Allowed: sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Number of iterations for password_hash: pbkdf2. Allowed: an integer from 1 to 10000000.
    pbkdf2_rounds: 4096
    # Timeout for a request to the backend. Clients that depend on a request that timed out are refused with
    # "server unavailable". Allowed: a duration from 1ms to 1m, such as 10s.
    timeout: 5s
    # Interval at which the users and permissions of connected clients are reloaded. Changes take effect
    # within this interval, or shortly after a configuration reload. Allowed: a duration from 1s to 1d, such
    # as 10s.
    refresh: 1m
    # While the backend is unreachable, how long after its last successful lookup a client can still log in
    # with the same password. Allowed: a duration from 1s to 365d, such as 10s, or off.
    admit_known: "off"
  # Authentication and authorization with Redis. See docs/guides/databases.md.
  redis:
    # Redis URL, such as redis://user:password@host:6379/0. The schemes rediss:// and unix:// are also
    # supported. For Redis Cluster and Sentinel, see docs/guides/databases.md. The value is never logged or
    # displayed. Allowed: a string; set either url or url_file, not both, and neither with url_env.
    #url: ""
    # File that contains the value of url on a single line.
    #url_file: ""
    # Environment variable that contains the value of url. Allowed: the name of an environment variable,
    # without $; do not also set url or url_file.
    #url_env: ""
    # Layout of the Redis keys: that of comqtt, EMQX or mosquitto-go-auth. Allowed: comqtt, emqx or go-auth.
    layout: comqtt
    # Name of the Redis hash that has one field per user, containing JSON with password and allow. With
    # layout: emqx, this is the key prefix of the per-user hashes and defaults to mqtt_user.
    users_key: comqtt-auth
    # Key prefix of the hashes that contain permissions. The full key is the prefix, a colon and the username,
    # and its fields are topic filters. With layout: emqx, the default is mqtt_acl.
    rights_key: comqtt-acl
    # Look up users by client ID instead of username.
    by_client_id: false
    # PEM file of CA certificates used to verify a rediss:// server. Default: the system's CAs.
    #ca_file: ""
    # Hash algorithm of the stored passwords. auto detects bcrypt, argon2id and PBKDF2 hashes that include an
    # algorithm prefix. For other hashes, specify the algorithm. Allowed: auto, bcrypt, pbkdf2, plain, md5,
    # sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key for the hmac-* hash algorithms. The value is never logged or displayed. Allowed: a string; set
    # either password_key or password_key_file, not both, and neither with password_key_env.
    #password_key: ""
    # File that contains the value of password_key on a single line.
    #password_key_file: ""
    # Environment variable that contains the value of password_key. Allowed: the name of an environment
    # variable, without $; do not also set password_key or password_key_file.
    #password_key_env: ""
    # Position of a salt that is stored in a separate column: before or after (behind) the password. Allowed:
    # before or behind.
    salt: before
    # Encoding of the salt in mosquitto-go-auth hashes that start with PBKDF2$. It corresponds to
    # hasher_salt_encoding. Allowed: base64 or utf-8.
    salt_encoding: base64
    # Digest for password_hash: pbkdf2. Allowed: sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Number of iterations for password_hash: pbkdf2. Allowed: an integer from 1 to 10000000.
    pbkdf2_rounds: 4096
    # Timeout for a request to the backend. Clients that depend on a request that timed out are refused with
    # "server unavailable". Allowed: a duration from 1ms to 1m, such as 10s.
    timeout: 5s
    # Interval at which the users and permissions of connected clients are reloaded. Changes take effect
    # within this interval, or shortly after a configuration reload. Allowed: a duration from 1s to 1d, such
    # as 10s.
    refresh: 1m
    # While the backend is unreachable, how long after its last successful lookup a client can still log in
    # with the same password. Allowed: a duration from 1s to 365d, such as 10s, or off.
    admit_known: "off"
  # Authentication and authorization with an HTTP service. See docs/guides/databases.md.
  http:
    # URL that is called to authenticate each login. The value is never logged or displayed. Allowed: a
    # string; set either url or url_file, not both, and neither with url_env.
    #url: ""
    # File that contains the value of url on a single line.
    #url_file: ""
    # Environment variable that contains the value of url. Allowed: the name of an environment variable,
    # without $; do not also set url or url_file.
    #url_env: ""
    # Request and response format of the service: that of comqtt, mosquitto-go-auth or EMQX 5. The last two
    # send an authorization request for each topic. Allowed: comqtt, go-auth or emqx.
    format: comqtt
    # URL that is called for authorization. If it is unset or none, acl_file and ledger_file decide. With
    # format: emqx and no URL, the acl field of the authentication response applies. Allowed: a URL, or none.
    #rights_url: ""
    # HTTP method. Allowed: post, get or put.
    method: post
    # Encoding of the request body. Allowed: json or form.
    body: json
    # With format: go-auth, the URL that is called to check whether a user is a superuser. Allowed: a URL.
    #superuser_url: ""
    # With format: go-auth, the response that grants access. json: {"ok":true}. status: any 2xx status. text:
    # the word ok. Allowed: json, status or text.
    answer: json
    # With format: go-auth or emqx, set this to true if the service evaluates wildcard filters according to
    # MQTT rules. If false, wildcard subscriptions are refused.
    wildcards: false
    # With format: emqx, the request parameters. Values can contain ${username}, ${password}, ${clientid},
    # ${peerhost}, ${topic}, ${action} and the other placeholders listed in docs/guides/databases.md. Default:
    # these placeholders, each under its own name. Allowed: parameters such as user=${username}.
    #parameters: []
    # With format: emqx, the parameters sent to rights_url. Default: the same as parameters. Allowed:
    # parameters such as topic=${topic}, or none.
    #rights_parameters: []
    # Look up users by client ID instead of username.
    by_client_id: false
    # PEM file of CA certificates used to verify the service. Default: the system's CAs.
    #ca_file: ""
    # Header added to each request, such as Authorization: Bearer TOKEN. The value is never logged or
    # displayed. Allowed: a string; set either header or header_file, not both, and neither with header_env.
    #header: ""
    # File that contains the value of header on a single line.
    #header_file: ""
    # Environment variable that contains the value of header. Allowed: the name of an environment variable,
    # without $; do not also set header or header_file.
    #header_env: ""
    # Timeout for a request to the backend. Clients that depend on a request that timed out are refused with
    # "server unavailable". Allowed: a duration from 1ms to 1m, such as 10s.
    timeout: 5s
    # Interval at which the users and permissions of connected clients are reloaded. Changes take effect
    # within this interval, or shortly after a configuration reload. Allowed: a duration from 1s to 1d, such
    # as 10s.
    refresh: 1m
    # While the backend is unreachable, how long after its last successful lookup a client can still log in
    # with the same password. Allowed: a duration from 1s to 365d, such as 10s, or off.
    admit_known: "off"
  # Authentication and authorization with LDAP or Active Directory. See docs/guides/ldap.md.
  ldap:
    # Server URL, such as ldaps://ldap.example.com. Separate several hosts with commas. The value is never
    # logged or displayed. Allowed: a string; set either url or url_file, not both, and neither with url_env.
    #url: ""
    # File that contains the value of url on a single line.
    #url_file: ""
    # Environment variable that contains the value of url. Allowed: the name of an environment variable,
    # without $; do not also set url or url_file.
    #url_env: ""
    # Encrypt an ldap:// connection with StartTLS.
    start_tls: false
    # PEM file of CA certificates used to verify the server. Default: the system's CAs.
    #ca_file: ""
    # Service account that searches for users and groups. Default: search anonymously. Allowed: a
    # distinguished name.
    #bind_dn: ""
    # Password of the service account. The value is never logged or displayed. Allowed: a string; set either
    # bind_password or bind_password_file, not both, and neither with bind_password_env.
    #bind_password: ""
    # File that contains the value of bind_password on a single line.
    #bind_password_file: ""
    # Environment variable that contains the value of bind_password. Allowed: the name of an environment
    # variable, without $; do not also set bind_password or bind_password_file.
    #bind_password_env: ""
    # Entry under which to search for users. It can contain ${username}. Allowed: a distinguished name.
    #base_dn: ""
    # Search filter that matches exactly one entry for a user. Allowed: a search filter.
    filter: "(uid=${username})"
    # Groups whose members get roles of the user database.
    #groups:
      # All settings of one group:
      #   # Group, such as cn=sensors,dc=example,dc=com. Allowed: a distinguished name.
      # - dn: ""
      #   # Roles of the group's members, in the order of evaluation. Allowed: role names.
      #   roles: []
    # Attribute that lists a user's groups, unless group_base_dn is set. Allowed: an attribute name.
    group_attribute: memberOf
    # Entry under which to search for a user's groups, for nested groups or a server without memberOf.
    # Allowed: a distinguished name.
    #group_base_dn: ""
    # With group_base_dn, the search filter that matches a user's groups. ${dn} is the user's entry. Allowed:
    # a search filter.
    group_filter: "(|(member=${dn})(uniqueMember=${dn})(memberUid=${username}))"
    # Attribute with the topic filters that a user may publish to. Allowed: an attribute name.
    #publish_attribute: ""
    # Attribute with the topic filters that a user may subscribe to. Allowed: an attribute name.
    #subscribe_attribute: ""
    # Attribute with the topic filters that a user may publish and subscribe to. Allowed: an attribute name.
    #all_attribute: ""
    # Attribute that is TRUE for users who may access all topics. Allowed: an attribute name.
    #superuser_attribute: ""
    # Size of each of the two connection pools: one for searches, and one for password checks. Allowed: an
    # integer from 1 to 1000.
    connections: 8
    # Number of incorrect passwords at which the directory locks an account. The broker stays below it. auto
    # reads it from an Active Directory domain. Allowed: an integer from 2 to 65535, or auto.
    lockout_threshold: auto
    # Time after which the directory forgets incorrect passwords. auto reads it from an Active Directory
    # domain, and is otherwise 30m. Allowed: a duration from 1s to 365d, such as 10s, or auto.
    lockout_window: auto
    # Timeout for a request to the backend. Clients that depend on a request that timed out are refused with
    # "server unavailable". Allowed: a duration from 1ms to 1m, such as 10s.
    timeout: 5s
    # Interval at which the users and permissions of connected clients are reloaded. Changes take effect
    # within this interval, or shortly after a configuration reload. Allowed: a duration from 1s to 1d, such
    # as 10s.
    refresh: 1m
    # While the backend is unreachable, how long after its last successful lookup a client can still log in
    # with the same password. Allowed: a duration from 1s to 365d, such as 10s, or off.
    admit_known: "off"
  # Authentication with JSON Web Tokens (JWT). See docs/guides/databases.md.
  jwt:
    # Shared secret for verifying HMAC-signed tokens. The value is never logged or displayed. Allowed: a
    # string; set either secret or secret_file, not both, and neither with secret_env.
    #secret: ""
    # File that contains the value of secret on a single line.
    #secret_file: ""
    # Environment variable that contains the value of secret. Allowed: the name of an environment variable,
    # without $; do not also set secret or secret_file.
    #secret_env: ""
    # PEM file with a public key or certificate for verifying tokens. Use it instead of secret.
    #public_key_file: ""
    # URL of a JSON Web Key Set (JWKS). Use it instead of secret or public_key_file. Allowed: a URL.
    #jwks_url: ""
    # TLS settings for jwks_url.
    tls:
      # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash.
      # Default: the system's CAs.
      #ca_file: ""
      # Client certificate for mTLS, including its chain.
      #cert_file: ""
      # Private key for the client certificate.
      #key_file: ""
    # Interval at which the key set is reloaded. It is also reloaded when a token refers to an unknown key.
    # Allowed: a duration from 1s to 365d, such as 10s.
    refresh: 1h
    # Allowed signing algorithms. Default: HS256 with a secret, otherwise RS256 and ES256. Allowed: algorithms
    # such as ES256.
    #algorithms: []
    # CONNECT field that contains the token. Allowed: password or username.
    token_in: password
    # Required value of the iss claim.
    #issuer: ""
    # Value that the aud claim must contain. Default: tokens that have an aud claim are refused.
    #audience: ""
    # Required values of other claims. %c stands for the client ID and %u for the username that the client
    # sends. Allowed: claims such as client_id=%c.
    #claims: []
    # Claim that is used as the username, regardless of the name that the client sends. With none, the client
    # can send any name. Allowed: a string, or none.
    user_claim: sub
    # Claim that contains the client's permissions. With none, acl_file and the other backends decide.
    # Allowed: a string, or none.
    rights_claim: acl
    # Claim that names the client's tenant, if tenants.from lists jwt.
    tenant_claim: tenant
    # Accept quoted numbers in the exp and nbf claims, and ignore iat, as EMQX does.
    lenient_times: false

# The management API.
admin:
  # Host and port that the management API listens on, or off to disable it. Commands such as "linnet clients"
  # and "linnet stats" use this API. It can share the address of a ws listener, which then passes all HTTP
  # requests other than WebSocket upgrades to the API. See docs/reference/rest.md. Allowed: host:port, or off.
  address: 127.0.0.1:8081
  # Networks of trusted HTTP proxies, which report the client address in X-Forwarded-For or Forwarded. Users
  # with loopback: true can log in only if this list includes the loopback networks 127.0.0.0/8 and ::1/128,
  # because otherwise a remote request forwarded by a local proxy would appear to be local. Allowed: networks
  # such as 10.0.0.0/8.
  #proxy_trusted: []
  # TLS settings. With cert_file and key_file, or with acme, the API uses HTTPS. Without them, it is
  # unencrypted.
  tls:
    # PEM file with the server certificate and its intermediate certificates.
    #cert_file: ""
    # PEM file with the private key for the certificate.
    #key_file: ""
    # PEM file with intermediate certificates that are missing from cert_file. Unrelated certificates in it
    # are ignored.
    #chain_file: ""
    # CA certificates used to verify client certificates (mTLS): a PEM file, or a directory prepared with
    # openssl rehash.
    #client_ca_file: ""
    # Directory of CA certificates, prepared with openssl rehash, that count as part of both chain_file and
    # client_ca_file.
    #ca_directory: ""
    # Whether a client certificate signed by one of those CAs is required or optional (mTLS). Default: no
    # client certificate is requested. Allowed: optional or required.
    #verify_client: ""
    # File with the certificate revocation lists (CRLs) of the client CAs, in PEM or DER. Clients are refused
    # if the CRL of their issuer is missing or out of date. Connected clients are disconnected when their
    # certificate is revoked.
    #crl_file: ""
    # Allow CRLs in crl_file from intermediate CAs that clients present, and that are not in client_ca_file.
    intermediate_crls: false
    # Minimum TLS version. Allowed: 1.2 or 1.3.
    minimum_version: "1.2"
    # Additional server certificates, each with cert_file and key_file, selected by the server name (SNI) that
    # the client requests. The main cert_file is used if the client sends no name or none matches.
    #certificates:
      # All settings of one certificate:
      #   # PEM file with the certificate and its intermediate certificates.
      # - cert_file: ""
      #   # PEM file with the private key for the certificate.
      #   key_file: ""
    # Obtain and renew the certificate automatically, from Let's Encrypt or another ACME CA, instead of using
    # cert_file and key_file. See docs/guides/tls.md.
    acme:
      # Names that the certificate is valid for. Setting this enables ACME and accepts the CA's terms of
      # service. A wildcard requires dns_command. Allowed: host names such as mqtt.example.com, without a
      # port, and in Punycode if they are not ASCII.
      #domains: []
      # Contact address of the account. Some CAs require one. Allowed: an email address.
      #email: ""
      # URL of the CA's ACME directory. Default: Let's Encrypt. Allowed: an https URL.
      #directory_url: ""
      # CA certificates that verify the HTTPS server at directory_url. Default: the system's CAs.
      #ca_file: ""
      # Address on which HTTP-01 challenges are answered. The CA connects to port 80. With off, the TLS
      # listeners answer TLS-ALPN-01 challenges instead, for which the CA connects to port 443. Default: :80,
      # unless dns_command is set. Allowed: host:port, or off.
      #http_address: ""
      # Command that creates and deletes TXT records for DNS-01 challenges. It runs without a shell, with
      # three more arguments: present or cleanup, the record's name, and its value. Allowed: strings: an
      # executable and its arguments.
      #dns_command: []
      # Time for new TXT records to reach all authoritative name servers, before the CA checks them. Defaults
      # to 1m. Allowed: a duration from 1ms to 1h, such as 10s, or default.
      dns_wait: default
      # Type of the certificate's key: ECDSA P-256, or RSA 2048 for legacy devices. Default: ecdsa. Allowed:
      # ecdsa or rsa.
      #key_type: ""
      # Root to choose if the CA offers several chains. A change to this root raises no alarm. Default: the
      # root of the previous certificate, or else the CA's default. Allowed: the common name of a root
      # certificate.
      #preferred_chain: ""
      # Certificate profile that the CA offers, such as shortlived. A change orders a new certificate.
      # Default: the CA chooses. Allowed: a profile name.
      #profile: ""
      # Key ID for external account binding (EAB), if the CA requires it. Allowed: a key identifier.
      #eab_key_id: ""
      # HMAC key for external account binding, in base64url as the CA provides it. The value is never logged
      # or displayed. Allowed: a string; set either eab_hmac_key or eab_hmac_key_file, not both, and neither
      # with eab_hmac_key_env.
      #eab_hmac_key: ""
      # File that contains the value of eab_hmac_key on a single line.
      #eab_hmac_key_file: ""
      # Environment variable that contains the value of eab_hmac_key. Allowed: the name of an environment
      # variable, without $; do not also set eab_hmac_key or eab_hmac_key_file.
      #eab_hmac_key_env: ""
  # Users who log in with a username and password. The user admin can have a password here in addition to the
  # secret in data_dir. For applications, use API keys, which can have limited permissions: see linnet keys.
  #users:
    # All settings of one user:
    #   # Username. Allowed: a string without a colon.
    # - name: ""
    #   # Password, at least 8 characters long. The value is never logged or displayed. Allowed: a string; set
    #   # either password or password_file, not both, and neither with password_env.
    #   password: ""
    #   # File that contains the value of password on a single line.
    #   password_file: ""
    #   # Environment variable that contains the value of password. Allowed: the name of an environment
    #   # variable, without $; do not also set password or password_file.
    #   password_env: ""
    #   # Hash to use in place of password, from "linnet passwd hash". Bcrypt hashes also work. The value is
    #   # never logged or displayed. Allowed: a string; set either password_hash or password_hash_file, not
    #   # both, and neither with password_hash_env.
    #   password_hash: ""
    #   # File that contains the value of password_hash on a single line.
    #   password_hash_file: ""
    #   # Environment variable that contains the value of password_hash. Allowed: the name of an environment
    #   # variable, without $; do not also set password_hash or password_hash_file.
    #   password_hash_env: ""
    #   # The user's permissions, as for API keys. Default: admin, which is full access. Allowed: scopes:
    #   # metrics, inspect, read, publish or admin.
    #   scopes: []
    #   # Confine the user to this tenant. Default: the user manages the whole broker. Allowed: the name of a
    #   # tenant.
    #   tenant: ""
    #   # Allow this user to log in from localhost only. Requires admin.proxy_trusted. The minimum password
    #   # length does not apply.
    #   loopback: false
  # Single sign-on with OpenID Connect. See docs/guides/accounts.md.
  oidc:
    # Issuer URL, exactly as the provider reports it, including any trailing slash. It must use https, except
    # on localhost. Default: single sign-on is disabled. Allowed: an http or https URL.
    #issuer: ""
    # Client ID that is registered with the provider.
    #client_id: ""
    # Client secret. Omit it for a public client. The value is never logged or displayed. Allowed: a string;
    # set either client_secret or client_secret_file, not both, and neither with client_secret_env.
    #client_secret: ""
    # File that contains the value of client_secret on a single line.
    #client_secret_file: ""
    # Environment variable that contains the value of client_secret. Allowed: the name of an environment
    # variable, without $; do not also set client_secret or client_secret_file.
    #client_secret_env: ""
    # PEM file with the CA certificates that verify the provider. Default: the system's CAs.
    #ca_file: ""
    # The dashboard's public URL, followed by login/oidc/callback. Default: derived from the address that the
    # browser uses. Allowed: an http or https URL.
    #redirect_url: ""
    # Scopes to request from the provider, in addition to openid. Default: profile and email. Allowed: OAuth
    # scopes such as groups.
    #scopes: []
    # Claim that names the user in the audit log. If it is missing, email or sub is used. Allowed: a claim
    # name.
    username_claim: preferred_username
    # Claim whose values are looked up in grants. Use dots for a nested claim, as in realm_access.roles.
    # Allowed: a claim name.
    groups_claim: groups
    # The groups that have each scope of the management API. Names are case-sensitive. A user who is in none
    # of them has no access.
    grants:
      # Groups that have the scope metrics. Allowed: group names.
      #metrics: []
      # Groups that have the scope inspect. Allowed: group names.
      #inspect: []
      # Groups that have the scope read. Allowed: group names.
      #read: []
      # Groups that have the scope publish. Allowed: group names.
      #publish: []
      # Groups that have the scope admin. Allowed: group names.
      #admin: []
    # Accept the provider's JWTs as bearer tokens if their aud claim contains this value. Default: the API
    # does not accept the provider's tokens.
    #api_audience: ""
    # Maximum duration of a dashboard login. Changes to a user's groups take effect at the next login.
    # Allowed: a duration from 1m to 7d, in whole seconds.
    session_lifetime: 8h
  # Single sign-on through an authenticating proxy, such as Authelia or oauth2-proxy. See
  # docs/guides/accounts.md.
  trusted_headers:
    # Accept the user and groups that a proxy reports. The proxy must overwrite or remove both headers in
    # every request.
    enabled: false
    # Networks of the authenticating proxies. Anyone who connects from them can act as any user. This list is
    # independent of admin.proxy_trusted. Allowed: networks such as 10.0.0.5/32.
    #networks: []
    # Header that contains the username. Allowed: a header name.
    user_header: Remote-User
    # Header that contains the user's groups. Allowed: a header name.
    groups_header: Remote-Groups
    # Separator between the groups in groups_header.
    groups_separator: ","
    # The groups that have each scope of the management API. Names are case-sensitive. A user who is in none
    # of them has no access.
    grants:
      # Groups that have the scope metrics. Allowed: group names.
      #metrics: []
      # Groups that have the scope inspect. Allowed: group names.
      #inspect: []
      # Groups that have the scope read. Allowed: group names.
      #read: []
      # Groups that have the scope publish. Allowed: group names.
      #publish: []
      # Groups that have the scope admin. Allowed: group names.
      #admin: []

# MQTT features and limits that the broker advertises to clients, named as in the MQTT specification.
capabilities:
  # Maximum time that a session is kept after its client disconnects. This is also the expiry interval of
  # persistent MQTT 3.x sessions. It applies to existing sessions too: lowering it expires those that have
  # been offline for longer. Allowed: a duration from 1s to 49710d6h28m15s, such as 10s, in whole seconds, or
  # never.
  maximum_session_expiry_interval: never
  # Maximum lifetime of a message, including retained messages. Allowed: a duration from 1s to 49710d6h28m15s,
  # such as 10s, in whole seconds, or never.
  maximum_message_expiry_interval: never
  # Maximum number of unacknowledged QoS 1 and 2 messages from a client. Allowed: an integer from 1 to 65535.
  receive_maximum: 1024
  # Maximum number of unacknowledged QoS 1 and 2 messages sent to a client, unless the client sets a lower
  # limit. More than 1,024 are sent only while their total size is less than
  # limits.maximum_client_writes_pending. Allowed: an integer from 1 to 65535.
  maximum_inflight: 65535
  # Number of unacknowledged messages sent at first to a client that sets no Receive Maximum, such as an MQTT
  # 3.x client. The number grows up to maximum_inflight while the client keeps up. Allowed: an integer from 1
  # to 65535.
  initial_inflight: 20
  # Highest QoS that clients can publish with. Allowed: an integer from 0 to 2.
  maximum_qos: 2
  # Maximum size of a packet from a client. A client that sends a larger packet is disconnected. Allowed: a
  # size from 16B to 268435460B, such as 64KiB or 1MiB.
  maximum_packet_size: 16MiB
  # Maximum payload size of a message from a client. A larger message is dropped, but the client stays
  # connected; MQTT 5.0 clients receive reason code 0x99. With none, only maximum_packet_size applies.
  # Allowed: a size from 1B to 268435460B, such as 64KiB or 1MiB, or none.
  maximum_payload_size: none
  # Maximum number of topic aliases per client. 0 disables topic aliases. Allowed: an integer from 0 to 65535.
  topic_alias_maximum: 32
  # Support retained messages.
  retain_available: true
  # How long a new message stays retained if it has no expiry interval. Queued copies are not affected.
  # Allowed: a duration from 1s to 49710d6h28m15s, such as 10s, in whole seconds, or never.
  default_retained_expiry: never
  # Maximum number of retained messages. At the limit, a message on another topic is delivered, but not
  # retained. Allowed: an integer from 1 to 2147483647, or none.
  maximum_retained_messages: none
  # Maximum payload size of a retained message. A larger message is delivered, and the previous one is
  # deleted. Allowed: a size from 1B to 268435460B, such as 64KiB or 1MiB, or none.
  maximum_retained_payload_size: none
  # Allow the wildcards + and # in subscriptions.
  wildcard_subscription_available: true
  # Allow subscription identifiers.
  subscription_identifiers_available: true
  # Allow shared subscriptions ($share).
  shared_subscription_available: true
  # Allow exclusive subscriptions: $exclusive/a/b subscribes to a/b, for one session at a time. If false,
  # $exclusive/a/b is an ordinary topic.
  exclusive_subscription_available: true
  # Refuse messages published to $CONTROL/... topics, except the commands of access.dynamic_security.
  # Mosquitto's management commands use these topics and contain passwords. If false, they are ordinary
  # topics.
  control_topics_reserved: true
  # Oldest MQTT version that the broker accepts. Allowed: 3.1, 3.1.1 or 5.0.
  minimum_protocol_version: "3.1"
  # Maximum Keep Alive for MQTT 5.0 clients. A client that requests a longer Keep Alive, or disables it, is
  # assigned this value. With none, the client's value is used. Allowed: a duration from 1s to 18h12m15s, such
  # as 10s, in whole seconds, or none.
  server_keep_alive: none
  # Prefix of the client IDs that the broker assigns to clients that connect without one. Allowed: a string
  # such as auto-.
  #assigned_client_id_prefix: ""
  # Response Information returned to MQTT 5.0 clients that request it. Clients use it as the basis for their
  # response topics.
  #response_information: ""
  # Alternative server that is sent to clients with reason codes 0x9C and 0x9D. Allowed: a string such as
  # broker2.example.com:1883.
  #server_reference: ""
  # Nonstandard behavior that some clients require.
  compatibilities:
    # Refuse unauthorized subscriptions with reason code 0x80 instead of 0x87.
    obscure_not_authorized: false
    # After sending DISCONNECT, wait up to two seconds for the client to close the connection.
    passive_client_disconnect: false
    # Preserve the $SYS counters across restarts. If false, they restart from zero.
    restore_sys_info: false
    # Use Mosquitto's conventions under $SYS/broker: messages/received and messages/sent count packets of all
    # types, and uptime includes its unit.
    mosquitto_sys: false
    # Allow MQTT 3.1 client IDs longer than 23 bytes.
    long_client_ids: true
    # Refuse clients that connect without a client ID. If false, the broker assigns one.
    refuse_empty_client_ids: false
    # Refuse MQTT 3.x clients that disable Keep Alive or request a longer one than server_keep_alive. MQTT 3.x
    # has no way to assign a different value.
    refuse_long_keep_alive: false
    # Send Response Information even to clients that did not request it.
    always_return_response_info: false

# Resource and rate limits that protect the broker.
limits:
  # Maximum number of connected clients. Lowering the limit does not disconnect existing clients. Allowed: an
  # integer from 1 to 9223372036854775807, or none.
  maximum_clients: none
  # Maximum number of subscriptions per client. Allowed: an integer from 1 to 2147483647.
  maximum_subscriptions_per_client: 1000000
  # Maximum number of topics that a request for the latest messages per topic can match. Each topic uses about
  # 200 bytes of memory while the request runs. Larger requests are refused. Allowed: an integer from 1 to
  # 2147483647.
  maximum_history_topics: 250000
  # Total memory for the queues and buffers of all clients. Near the limit, publishers are throttled. At the
  # limit, queues in memory stop growing. auto is a quarter of the memory of the host, the container or
  # GOMEMLIMIT, whichever is least, and does not limit retained messages. Allowed: a size of at least 1MiB,
  # such as 512MiB or 2GiB, or auto, or none.
  memory_budget: auto
  # Time allowed for a new connection to send its complete CONNECT packet. Time spent queued for
  # authentication is not included. Allowed: a duration from 1ms to 1h, such as 10s.
  connect_timeout: 10s
  # Maximum packet size before a client is authenticated. Allowed: a size from 16B to 268435460B, such as
  # 64KiB or 1MiB.
  maximum_connect_packet_size: 64KiB
  # Maximum number of bytes buffered for a slow connection. Above half of this limit, QoS 1 and 2 messages
  # stay in the queue. Above the limit, QoS 0 messages join it too. Allowed: a size from 1KiB to 2147483647B,
  # such as 64KiB or 1MiB.
  maximum_client_writes_pending: 4MiB
  # Maximum number of concurrent connections per username. Additional connections are refused with reason code
  # 0x97 (return code 3 in MQTT 3.x). Allowed: an integer from 1 to 2147483647, or none.
  connections_per_user: none
  # Maximum number of concurrent connections per IP address (per /64 network for IPv6). Additional connections
  # are refused with reason code 0x97 (return code 3 in MQTT 3.x). The same number, but at least 64, can also
  # be open without having sent CONNECT; if no limit is set, half of the open file limit applies. Connections
  # beyond that are closed immediately. Allowed: an integer from 1 to 2147483647, or none.
  connections_per_address: none
  # Maximum number of concurrent connections per listener, unless the listener sets maximum_connections.
  # Additional connections are refused with reason code 0x97 (return code 3 in MQTT 3.x). Allowed: an integer
  # from 1 to 2147483647, or none.
  connections_per_listener: none
  # Rate limit for CONNECT packets per IP address. Connections over the limit are refused with reason code
  # 0x9F (return code 3 in MQTT 3.x).
  connect_rate:
    # CONNECTs per second, on average. Allowed: an integer from 1 to 2147483647, or none.
    per_second: none
    # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: an integer from 1
    # to 2147483647, or second.
    burst: second
  # Rate limit for the messages that each client publishes.
  message_rate:
    # Messages per second, on average. Allowed: an integer from 1 to 2147483647, or none.
    per_second: none
    # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: an integer from 1
    # to 2147483647, or second.
    burst: second
  # Messages per second for individual clients, written CLIENT=NUMBER. Overrides message_rate, including that
  # of a listener. Allowed: entries such as sensor1=5: a client ID without ://, and a positive integer.
  #client_message_rates: []
  # Rate limit for the bytes that each client sends. If publish_too_fast is throttle, all bytes are counted;
  # otherwise only the topics and payloads of published messages are.
  byte_rate:
    # Bytes per second, on average. Allowed: a size of at least 1B, such as 64KiB or 1MiB, or none.
    per_second: none
    # Maximum burst after an idle period. The value "second" sets it to per_second. Allowed: a size of at
    # least 1B, such as 64KiB or 1MiB, or second.
    burst: second
  # Action when a client exceeds message_rate or byte_rate. throttle: read from the client more slowly; its
  # backlog is lost if it reconnects. reject: refuse its messages with reason code 0x97; QoS 0 messages are
  # dropped, and MQTT 3.x clients are disconnected at QoS 1 or 2. disconnect: disconnect the client with
  # reason code 0x96. Allowed: throttle, reject or disconnect.
  publish_too_fast: throttle
  # Maximum number of levels in a topic or topic filter. Violations are refused with reason code 0x90 or 0x8F.
  # Allowed: an integer from 1 to 2147483647, or none.
  topic_levels: none
  # Maximum length of a topic or topic filter, in bytes. Violations are refused with reason code 0x90 or 0x8F.
  # Allowed: an integer from 1 to 2147483647, or none.
  topic_bytes: none
  # Topic filters that no client can subscribe to, such as #. Subscriptions are refused with reason code 0x80.
  # Filters are compared literally; use the ACL to control which topics a client can receive. Allowed: topic
  # filters such as #, without $share.
  #refused_filters: []
  # Flapping detection: temporarily ban clients that connect too often. A ban applies to the combination of
  # client ID, username and IP address.
  flapping:
    # Maximum number of times that a client can connect within the window. Allowed: an integer from 1 to
    # 2147483647, or off.
    count: "off"
    # Period over which connections are counted. Allowed: a duration from 1s to 1d, such as 10s.
    window: 1m
    # Duration of the ban. These bans do not survive a broker restart. Allowed: a duration from 1s to 365d,
    # such as 10s.
    ban: 5m
  # Maximum number of bytes read from a connection at a time. Allowed: a size from 512B to 1GiB, such as 64KiB
  # or 1MiB.
  read_buffer_size: 256KiB
  # Number of bytes buffered for a client during a batch before they are written. Allowed: a size from 512B to
  # 1GiB, such as 64KiB or 1MiB.
  write_buffer_size: 256KiB
  # Skip the write of a message that its only durable receiver acknowledges at once, and under load, batch
  # writes and the reading of acknowledgments. This saves CPU time and disk writes, and adds up to about 5 ms
  # to a PUBACK.
  batching: true

# Multi-tenancy: separate topics, client IDs and quotas for each customer. See docs/scale/tenants.md.
tenants:
  # Give each tenant its own topics, client IDs and quotas. Every client must then belong to a tenant or be an
  # operator.
  enabled: false
  # Authentication backends that return the tenant of each login. The user database always does. Allowed:
  # postgresql, mysql, redis, http or jwt.
  #from: []
  # Users who see the topics of all tenants, unless their login has a tenant. Allowed: usernames.
  #operators: []
  # Create a tenant when its first client logs in, unless topics under its name are in use.
  create_on_login: false
  # Tenants that accept tokens, certificates and accounts that may belong to an earlier tenant or user with
  # the same name. Use it if the same customer returns. * covers all names without a recorded deletion.
  # Allowed: tenant names or *.
  #accept_old_credentials: []
  # Default quota for each tenant. Use linnet tenants to change it for one tenant.
  quota:
    # Maximum number of connections. Allowed: an integer from 1 to 2147483647, or none.
    connections: none
    # Maximum number of sessions, connected or not. Allowed: an integer from 1 to 2147483647, or none.
    sessions: none
    # Maximum number of subscriptions. Allowed: an integer from 1 to 2147483647, or none.
    subscriptions: none
    # Maximum number of messages published per second. Allowed: an integer from 1 to 2147483647, or none.
    messages_per_second: none
    # Maximum size of the topics, payloads and properties published per second. Allowed: a size from 1B to
    # 1048576GiB, such as 64KiB or 1MiB, or none.
    bytes_per_second: none
    # Maximum size of the messages that are queued or in flight. Allowed: a size from 1B to 1048576GiB, such
    # as 64KiB or 1MiB, or none.
    queued_bytes: none
    # Maximum size of the retained messages. Allowed: a size from 1B to 1048576GiB, such as 64KiB or 1MiB, or
    # none.
    retained_bytes: none
    # Maximum size of the messages in histories. Allowed: a size from 1B to 1048576GiB, such as 64KiB or 1MiB,
    # or none.
    history_bytes: none
    # Maximum size of the delayed messages. Allowed: a size from 1B to 1048576GiB, such as 64KiB or 1MiB, or
    # none.
    delayed_bytes: none

# Behavior of sessions and shared subscriptions.
sessions:
  # Allow a client to resume a session that was created under a different username.
  open_to_any_user: false
  # Load-balancing strategy that selects which subscriber of a shared subscription receives a message.
  # Allowed: round_robin, random, sticky, hash_client or hash_topic.
  shared_strategy: round_robin
  # Time after which an unacknowledged message is resent to a connected MQTT 3.x client. MQTT 5.0 does not
  # allow such retries. Allowed: a duration from 1s to 1d, such as 10s, or never.
  retry_interval: never
  # Resend an unacknowledged QoS 1 message even if it has expired, as MQTT requires. Set it to false if a late
  # command could do harm.
  resend_expired: true
  # Time allowed for clients to reconnect after a broker restart before their Will Messages are published.
  # Allowed: a duration from 1s to 1d, such as 10s.
  will_restart_delay: 1m

# Limits on the messages queued for slow or offline clients.
queues:
  # Maximum number of messages queued for a non-durable session, which ends when its client disconnects.
  # Allowed: an integer from 1 to 2147483647, or none.
  maximum_messages: none
  # Maximum total size of those messages. auto: 64MiB. Allowed: a size of at least 1KiB, such as 64KiB or
  # 1MiB, or auto.
  maximum_bytes: auto
  # Maximum number of messages queued for a durable session. Allowed: an integer from 1 to 2147483647, or
  # none.
  durable_maximum_messages: none
  # Maximum total size of those messages. auto: the queue is full when it is larger than both 64MiB and the
  # space that is left in the store. With Redis or without a store: 256MiB. Allowed: a size of at least 1KiB,
  # such as 64KiB or 1MiB, or auto.
  durable_maximum_bytes: auto
  # Maximum time that a QoS 1 or 2 message stays queued for a durable session. Expired messages are dropped
  # when the queue is read or needs space. The Message Expiry Interval sent to MQTT 5.0 subscribers never
  # exceeds this value. Allowed: a duration from 1s to 49710d6h28m15s, such as 10s, in whole seconds, or none.
  durable_maximum_age: none
  # Maximum number of messages queued across all sessions. At the limit, the policy applies to every queue
  # that is not empty. The total size is limited by limits.memory_budget and store.maximum_bytes. Allowed: an
  # integer from 1 to 9223372036854775807, or none.
  total_maximum_messages: none
  # Action when a queue is full and contains no QoS 0 message to drop. auto: drop_newest at a limit that you
  # have set; at any other, the session ends, and a durable one first delivers its queue. drop_newest: drop
  # the new message. drop_oldest: drop the oldest message. disconnect: disconnect the subscriber.
  # reject_publish: refuse the message before it is delivered to any subscriber. Allowed: auto, drop_newest,
  # drop_oldest, disconnect or reject_publish.
  policy: auto
  # Queue QoS 0 messages for offline durable sessions.
  qos0_messages: false

# Persistence of durable sessions (also called persistent sessions), their queued messages, and retained
# messages.
store:
  # Storage engine. pebble, bolt and badger use the store subdirectory of the data directory. redis uses a
  # Redis server. none holds everything in memory, so it is lost when the broker exits. An engine cannot read
  # data written by another engine. Allowed: pebble, bolt, badger, redis or none.
  engine: pebble
  # Durability level that must be reached before the broker acknowledges data that it stores. fsync: the data
  # is on disk and survives a crash of the host. os: the data has been written to the operating system and
  # survives a crash of the broker. none: acknowledgments do not wait for the store. Allowed: fsync, os or
  # none.
  durability: fsync
  # How long the PUBACK for a QoS 1 message may wait, if its client has been silent for twice as long, so that
  # devices share their syncs. With 1s, an SD card wears much less, and the guarantees stay the same.
  # Deliveries do not wait. See docs/concepts/durability.md. Allowed: a duration from 0s to 2s.
  sync_delay: 0s
  # Report the applicable durability level to MQTT 5.0 clients, in the CONNACK user property durability.
  announce_durability: false
  # Maximum size of the store's files (pebble only). Above this size, operations that need space are refused
  # as if the disk were full: MQTT 5.0 clients receive reason code 0x97, and MQTT 3.x clients are
  # disconnected. Allowed: a size of at least 64MiB, such as 512MiB or 2GiB, or none.
  maximum_bytes: none
  # Per-topic durability levels. The first matching entry applies and overrides the listener's durability.
  #topics:
    # All settings of one rule:
    #   # Topic filter that this entry applies to. Allowed: a topic filter such as sensors/#.
    # - filter: ""
    #   # Durability level for messages on these topics. Allowed: fsync, os or none.
    #   durability: fsync
  # URL of the Redis server (redis engine only), such as redis://user:password@localhost:6379/0. The schemes
  # rediss:// and unix:// are also supported. For Redis Cluster and Sentinel, see docs/guides/databases.md.
  # The value is never logged or displayed. Allowed: a string; set either redis_url or redis_url_file, not
  # both, and neither with redis_url_env.
  #redis_url: ""
  # File that contains the value of redis_url on a single line.
  #redis_url_file: ""
  # Environment variable that contains the value of redis_url. Allowed: the name of an environment variable,
  # without $; do not also set redis_url or redis_url_file.
  #redis_url_env: ""
  # Prefix of all Redis keys (redis engine only). Two brokers cannot use the same prefix at the same time.
  redis_prefix: linnet
  # Path of a mosquitto.db file to import into a new store: retained messages, sessions and their queued
  # messages. An existing store is not modified.
  #mosquitto_db: ""

# Backups of the running broker, and their schedule. See docs/guides/backup.md.
backups:
  # Directory for backups, preferably on another disk. Default: backups in the data directory.
  #directory: ""
  # Interval between scheduled backups. Allowed: a duration from 1s to 365d, such as 10s, in whole seconds, or
  # off.
  interval: "off"
  # Time of a scheduled backup within the interval. With an interval of 24h, 3h means 03:00 UTC. Allowed: a
  # duration from 0s to 365d, such as 10s, in whole seconds.
  offset: 0s
  # Number of scheduled backups to keep. Other backups are never deleted automatically. Allowed: an integer
  # from 1 to 1000.
  keep: 7
  # Age of the last good backup at which an alarm is raised. auto is twice the interval, or no alarm without a
  # schedule. Allowed: a duration from 1s to 730d, such as 10s, in whole seconds, or auto.
  maximum_age: auto
  # Include API keys and bans in backups of only the store.
  include_keys_and_bans: false
  # Make each scheduled backup an archive of the whole broker, including its configuration and secrets. If
  # false, it has only the store.
  archive: true
  # Let all API keys and accounts with the admin scope download archives, and thus all secrets.
  admins_download_archives: false

# Message history: topics whose messages are stored so that clients can replay or query them later. See
# docs/guides/history.md.
#history:
  # All settings of one history:
  #   # Name used in the store, logs and metrics. A renamed history starts empty. Allowed: at most 64 letters,
  #   # digits, dots, underscores and hyphens.
  # - name: ""
  #   # Topic filters that select the messages to store. A message is stored only by the first entry that
  #   # matches. Allowed: topic filters such as sensors/#, without $share.
  #   filters: []
  #   # Retention limits. All of them apply.
  #   keep:
  #     # Maximum age of a message. Allowed: a duration from 1s to 36500d, such as 10s, in whole seconds, or
  #     # none.
  #     age: none
  #     # Maximum total size, before compression by the store. The oldest messages are deleted first. With
  #     # auto, it is 1 GiB if no other limit is set. Otherwise nothing is deleted for its size, and
  #     # publishers are refused when the history runs out of space. Allowed: a size from 64KiB to 1048576GiB,
  #     # such as 64KiB or 1MiB, or auto.
  #     bytes: auto
  #     # Maximum number of messages per topic. Allowed: an integer from 1 to 2147483647, or none.
  #     messages: none

# Consumer groups: shared subscriptions with their own queue, which keeps each message until a worker has
# acknowledged it. See docs/guides/consumers.md.
#consumers:
  # All settings of one consumer group:
  #   # Name of the group. Workers subscribe to $share/NAME/FILTER. A renamed group starts empty. Allowed: at
  #   # most 64 letters, digits, dots, underscores and hyphens.
  # - name: ""
  #   # Topic filter that selects the messages. If it is changed, the group keeps its queue, and dead-letters
  #   # the messages that no longer match. Allowed: a topic filter such as meter/#, without $share.
  #   filter: ""
  #   # topic: the messages of each topic are with one worker at a time, and arrive in order. client: the same
  #   # for the messages of each publisher. An ordered group delivers at QoS 1 at most. Allowed: none, topic
  #   # or client.
  #   order: none
  #   # Deliver messages that were published at QoS 0 at QoS 1, so that a failing worker does not lose them.
  #   # Recommended if devices publish at QoS 0. It departs from the MQTT specification.
  #   upgrade_qos: false
  #   # Time that a worker has for its oldest unacknowledged message. It is then disconnected, and other
  #   # workers get its messages. Allowed: a duration from 1s to 1d, such as 10s, in whole seconds, or none.
  #   ack_timeout: 30s
  #   # Tenant whose clients are the workers. The filter is then relative to its topics, and the queue counts
  #   # against its quotas. Allowed: the name of a tenant.
  #   tenant: ""
  #   # Limits on the messages that no worker has acknowledged. The limits under queues do not apply.
  #   queue:
  #     # Maximum total size of the messages. Each counts as its topic, payload and properties plus 128 bytes.
  #     # With auto, the queue is full when it is larger than both 64 MiB and the space that is left in the
  #     # store. Allowed: a size from 1KiB to 1048576GiB, such as 64KiB or 1MiB, or auto.
  #     maximum_bytes: auto
  #     # Maximum time that a message stays queued. Allowed: a duration from 1s to 3650d, such as 10s, in
  #     # whole seconds, or none.
  #     maximum_age: none
  #     # Action when the queue is full. drop_newest: drop the new message. drop_oldest: drop the oldest
  #     # message. reject_publish: refuse the message before it is delivered to any subscriber. auto:
  #     # drop_oldest if a maximum size or number is set, otherwise reject_publish. Allowed: drop_newest,
  #     # drop_oldest or reject_publish, or auto.
  #     policy: auto
  #   # Dead-letter queue for messages that workers reject, or that keep crashing them.
  #   refused:
  #     # Number of workers that can disconnect or time out with a message before it is dead-lettered.
  #     # Failures during an outage do not count. Allowed: an integer from 3 to 1000.
  #     tries: 5
  #     # What an ordered group does with a failing message while no other message succeeds. wait: keep
  #     # retrying it. dead_letter: dead-letter it after its tries. An outage then dead-letters a few valid
  #     # messages too, with growing pauses. Allowed: wait or dead_letter.
  #     blocking: wait
  #     # Maximum number of messages in the dead-letter queue. While it is full, further ones stay in the
  #     # group's queue. Allowed: an integer from 1 to 1000000.
  #     maximum_messages: 10000
  #     # Maximum total size of the messages in the dead-letter queue. Allowed: a size of at least 1KiB, such
  #     # as 64KiB or 1MiB.
  #     maximum_bytes: 64MiB

# Delayed messages, which the broker publishes at a later time. See docs/guides/delayed.md.
delayed:
  # Enable delayed messages: a message sent to $delayed/60/a/b is published to a/b after 60 seconds. If false,
  # $delayed/60/a/b is an ordinary topic.
  enabled: true
  # Maximum number of pending delayed messages. Additional messages are refused. Allowed: an integer from 1 to
  # 100000000.
  maximum_messages: 100000
  # Maximum total size of pending delayed messages. Additional messages are refused. Allowed: a size from 1KiB
  # to 1048576GiB, such as 64KiB or 1MiB.
  maximum_bytes: 64MiB
  # Maximum number of pending delayed messages per user. Clients without a username are counted by client ID.
  # Allowed: an integer from 1 to 100000000, or none.
  maximum_messages_per_publisher: none
  # Maximum total size of pending delayed messages per user. Allowed: a size from 1KiB to 1048576GiB, such as
  # 64KiB or 1MiB, or none.
  maximum_bytes_per_publisher: none

# High-availability cluster. The nodes replicate one store with Raft, so the cluster survives the loss of any
# one node. See docs/scale/cluster.md.
cluster:
  # Host and port at which the other nodes reach this node. It also identifies the node in the cluster.
  # Default: clustering is disabled. Allowed: host:port.
  #address: ""
  # Address on which this node listens for the other nodes. Default: the value of address, or its port on all
  # interfaces if it contains a host name. Allowed: host:port.
  #listen: ""
  # Addresses of all data nodes. Use the same list on each of them. Allowed: addresses such as a.example:7401.
  #machines: []
  # Run as an edge node, which serves clients and stores nothing. List one or more data nodes, or a DNS name
  # for them; the others are found automatically. The default port is 7401. Allowed: addresses such as
  # a.example:7401.
  #join: []
  # Let edge nodes join. An edge node is trusted with the identity of every client. A cluster that uses only
  # loopback addresses always allows this.
  allow_join: false
  # When the leader moves its clients to the other nodes. It then fails /readyz, so that a load balancer sends
  # it no clients, and gradually disconnects its own remote clients once. With busy, this starts after 30
  # seconds above 70% CPU use, and ends after 5 minutes below 35%. Allowed: never, busy or always.
  shed_clients: never
  # Certificate file of this node, created by "linnet certs --machine". It must be valid for the host in
  # address. For an edge node, use "linnet certs --edge". Without a certificate, only loopback addresses are
  # allowed.
  #cert_file: ""
  # Private key file for the certificate.
  #key_file: ""
  # Certificate file of the CA that signed the certificates of all nodes. It is reloaded automatically,
  # together with cert_file and key_file.
  #ca_file: ""

# Presence events, published to $SYS/broker/connection/clients/CLIENT_ID when a client connects or
# disconnects. Clients can read them only if an ACL rule allows it.
notices:
  # Publish presence events.
  enabled: false
  # QoS of presence events. Allowed: an integer from 0 to 2.
  qos: 0
  # Retain the latest presence event of each client.
  retain: false
  # Include the username.
  username: false
  # Include the client's address.
  remote: false
  # Include the reason for the disconnect.
  reason: false

# Compatibility with clients written for EMQX. See docs/migrate/coming-from-emqx.md.
emqx:
  # Enable EMQX compatibility: $queue/ subscriptions, the topics under $SYS/brokers, and the other settings in
  # this section.
  enabled: false
  # Node name, used as the topic level after $SYS/brokers. Allowed: a name such as emqx@127.0.0.1.
  node: "emqx@127.0.0.1"
  # Client events to publish under $SYS/brokers. Clients can read them only if an ACL rule allows it. Default:
  # connected and disconnected. Allowed: connected, disconnected, subscribed, unsubscribed or none.
  #events: []
  # Topic rewrite rules. Only the first rule whose filter matches is tried.
  #rewrite:
    # All settings of one rule:
    #   # Operations that the rule applies to. Allowed: all, publish or subscribe.
    # - action: all
    #   # Topic filter that this entry applies to. Allowed: a topic filter such as old/#.
    #   filter: ""
    #   # Regular expression applied to the topic. A topic that does not match is not rewritten. Allowed: a
    #   # regular expression such as ^old/(.+)$.
    #   match: ""
    #   # New topic. It can contain $1 to $9 for the capture groups of match, ${clientid} and ${username}.
    #   # Allowed: a topic such as new/$1.
    #   to: ""
  # Automatic subscriptions, created for each client when it connects if the ACL allows them.
  #subscriptions:
    # All settings of one subscription:
    #   # Topic filter. It can contain the client's ${clientid}, ${username}, ${host} and ${port}. Allowed: a
    #   # topic filter such as commands/${clientid}.
    # - filter: ""
    #   # Maximum QoS of the subscription. Allowed: an integer from 0 to 2.
    #   qos: 0
    #   # Do not deliver the client's own messages.
    #   no_local: false
    #   # Preserve the retain flag of delivered messages.
    #   retain_as_published: false
    #   # When to send retained messages: on every subscribe (0), only for a new subscription (1), or never (2).
    #   # Allowed: an integer from 0 to 2.
    #   retain_handling: 0

# Act as a Sparkplug-aware broker: retain birth certificates under $sparkplug/certificates/ and set the
# timestamp of each NDEATH to its delivery time. See docs/guides/sparkplug.md.
sparkplug: false

# Formats of binary payloads by topic, so that the dashboard, rules and bridges can decode them. See
# docs/reference/templates.md.
#payloads:
  # All settings of one entry:
  #   # Topic filters that select the messages with this format. Allowed: topic filters such as sensors/#,
  #   # without $share.
  # - filters: []
  #   # Payload encoding. Default: protobuf if schema_file is set. Allowed: cbor, msgpack, protobuf or
  #   # sparkplug.
  #   format: ""
  #   # Protobuf schema: a .proto file, with its imports in the same or a parent directory, or a descriptor
  #   # set.
  #   schema_file: ""
  #   # Protobuf message type of the payloads. Default: the only type in the schema. Allowed: a name such as
  #   # plant.Reading.
  #   message: ""

# HTTP endpoints that receive broker events in batches. See docs/reference/bridge-targets.md.
#webhooks:
  # All settings of one webhook:
  #   # URL that receives the batches as POST requests. Allowed: an http or https URL.
  # - url: ""
  #   # Name of the webhook's queue, which then survives a change of the URL. Default: a hash of the URL.
  #   # Allowed: at most 64 letters, digits, dots, underscores and hyphens.
  #   name: ""
  #   # Events to send. Default: all except started, which indicates that the broker has started and no
  #   # clients are connected. Allowed: started, connected, disconnected, subscribed, unsubscribed or
  #   # published.
  #   events: []
  #   # Topic filters that select the messages to send. Default: no messages are sent. Allowed: topic filters
  #   # such as alarm/#.
  #   filters: []
  #   # Secret used to sign each batch, so that the receiver can verify the sender. The value is never logged
  #   # or displayed. Allowed: a string; set either secret or secret_file, not both, and neither with
  #   # secret_env.
  #   secret: ""
  #   # File that contains the value of secret on a single line.
  #   secret_file: ""
  #   # Environment variable that contains the value of secret. Allowed: the name of an environment variable,
  #   # without $; do not also set secret or secret_file.
  #   secret_env: ""
  #   # Header added to each request, such as Authorization: Bearer TOKEN. The value is never logged or
  #   # displayed. Allowed: a string; set either header or header_file, not both, and neither with header_env.
  #   header: ""
  #   # File that contains the value of header on a single line.
  #   header_file: ""
  #   # Environment variable that contains the value of header. Allowed: the name of an environment variable,
  #   # without $; do not also set header or header_file.
  #   header_env: ""
  #   # TLS settings for an https URL.
  #   tls:
  #     # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash.
  #     # Default: the system's CAs.
  #     ca_file: ""
  #     # Client certificate for mTLS, including its chain.
  #     cert_file: ""
  #     # Private key for the client certificate.
  #     key_file: ""
  #   # Maximum number of queued events. Additional events are dropped and counted. With none, publishers are
  #   # refused when the queue runs out of space. Allowed: an integer from 1 to 10000000, or none.
  #   queue_size: none
  #   # Maximum number of events per request. Allowed: an integer from 1 to 100000.
  #   batch_size: 100
  #   # Maximum time to wait for a batch to fill. Allowed: a duration from 1ms to 1m, such as 10s.
  #   batch_delay: 100ms
  #   # Number of times a failing event is sent before it is dead-lettered. Events stay queued while the
  #   # receiver is unreachable or the URL or credentials are wrong. Allowed: an integer from 1 to 1000.
  #   attempts: 8

# Bridges forward messages to external systems, each through its own durable queue. An MQTT bridge can also
# receive messages from the remote broker. See docs/guides/bridges.md.
#bridges:
  # All settings of one bridge:
  #   # Name used in commands, metrics and logs. It also identifies the bridge's queue across restarts, so a
  #   # renamed bridge starts with an empty queue. Allowed: at most 64 letters, digits, dots, underscores and
  #   # hyphens.
  # - name: ""
  #   # Topic filters that select the messages to forward. MQTT bridges use mqtt.topics instead. Allowed:
  #   # topic filters such as sensors/#, without $share.
  #   filters: []
  #   # Events to forward: client events, and started, which indicates that the broker has started and no
  #   # clients are connected. Not supported by MQTT bridges. Default: none. Allowed: started, connected,
  #   # disconnected, subscribed or unsubscribed.
  #   events: []
  #   # Maximum number of bridges that a message can pass through, including this one. With 1, messages
  #   # received from another bridge are not forwarded, which allows a full mesh of three or more brokers.
  #   # Allowed: an integer from 1 to 100, or any.
  #   hops: any
  #   # Maximum number of messages in flight to the target. After a crash, up to this many messages can be
  #   # delivered twice. Allowed: an integer from 1 to 65535.
  #   window: 10000
  #   # Limits on the messages queued while the target is slow or unreachable.
  #   queue:
  #     # Maximum number of queued messages. Allowed: an integer from 1 to 2147483647, or none.
  #     maximum_messages: none
  #     # Maximum total size of the queued messages. With auto, the queue is full when it is larger than both
  #     # 64 MiB and the space that is left in the store. Allowed: a size of at least 1KiB, such as 64KiB or
  #     # 1MiB, or auto.
  #     maximum_bytes: auto
  #     # Action when the queue is full. drop_newest: drop the new message. drop_oldest: drop the oldest
  #     # message. reject_publish: refuse the message before it is delivered to any subscriber. auto:
  #     # drop_oldest if a maximum size or number is set, otherwise reject_publish. Allowed: drop_newest,
  #     # drop_oldest or reject_publish, or auto.
  #     policy: auto
  #     # Queue QoS 0 messages in the same way as QoS 1 messages. If false, they are forwarded only while the
  #     # target is accepting messages.
  #     qos0_messages: true
  #   # Dead-letter queue for messages that the target refuses. See docs/guides/bridges.md.
  #   refused:
  #     # Number of times a message that fails for an unknown reason is sent. It is then dead-lettered, but
  #     # only if the target has accepted another message in the meantime. Allowed: an integer from 2 to 100.
  #     tries: 10
  #     # Maximum number of messages in the dead-letter queue. While it is full, the next refused message
  #     # stays queued and blocks the bridge. With auto, dead letters share the space of the bridge's queue.
  #     # With 0, refused messages are discarded. Allowed: an integer from 0 to 1000000, or auto.
  #     maximum_messages: auto
  #     # Maximum total size of the dead letters. Allowed: a size of at least 1KiB, such as 64KiB or 1MiB, or
  #     # auto.
  #     maximum_bytes: auto
  #     # Topic to which each dead-lettered message is also published, as JSON that includes the reason.
  #     # Another bridge can forward this topic to a file or any other target. Allowed: a topic such as
  #     # refused/warehouse, without wildcards or a leading $.
  #     topic: ""
  #   # Bridge to another MQTT broker. See docs/guides/bridge-mqtt.md.
  #   mqtt:
  #     # URLs of the remote broker: mqtt://host:1883, mqtts://host:8883, ws://host/mqtt, wss://host/mqtt,
  #     # quic://host:14567 or unix:///path. The bridge uses the first reachable address and fails back when
  #     # an earlier one becomes reachable again. Allowed: URLs such as mqtt://host:1883.
  #     addresses: []
  #     # Treat all addresses as equal. The bridge does not fail back, and each reconnect starts with the next
  #     # address in the list.
  #     round_robin: false
  #     # Topics to bridge. The first entry that matches a message applies.
  #     topics: []
  #     # Client ID on the remote broker, where it must be unique. Default: the host name, a dot and the
  #     # bridge name. The host name is stored when it is first used, so the ID stays the same on another
  #     # host.
  #     client_id: ""
  #     # Username on the remote broker.
  #     username: ""
  #     # Password for username. A file is read again for each connection attempt. The value is never logged
  #     # or displayed. Allowed: a string; set either password or password_file, not both, and neither with
  #     # password_env.
  #     password: ""
  #     # File that contains the value of password on a single line.
  #     password_file: ""
  #     # Environment variable that contains the value of password. Allowed: the name of an environment
  #     # variable, without $; do not also set password or password_file.
  #     password_env: ""
  #     # TLS settings for mqtts, wss and quic.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #     # Local IP address to connect from. Default: chosen by the operating system. Allowed: an IP address.
  #     local_address: ""
  #     # Compress the connection, if the remote broker accepts that (ws and wss addresses only).
  #     compression: false
  #     # MQTT version. auto tries 5.0 and falls back to 3.1.1 if the remote broker refuses it. Allowed: auto,
  #     # 5.0, 3.1.1 or 3.1.
  #     version: auto
  #     # With MQTT 3.x, identify the connection as a bridge (Mosquitto's try_private). Many brokers then do
  #     # not echo messages back and preserve the retain flag. If the remote broker refuses, the bridge
  #     # connects as an ordinary client.
  #     announce: true
  #     # Use a clean session. The remote broker then discards the subscriptions on disconnect, so messages
  #     # published while the bridge is disconnected are not received.
  #     clean_start: false
  #     # How long a remote MQTT 5.0 broker keeps the session of a disconnected bridge. Allowed: a duration
  #     # from 1s to 49710d6h28m15s, such as 10s, in whole seconds, or never.
  #     session_expiry: never
  #     # Keep Alive interval, used to detect a dead connection. Allowed: a duration from 5s to 18h12m15s,
  #     # such as 10s, in whole seconds.
  #     keep_alive: 1m
  #     # Timeout for each connection attempt, and for an acknowledgment. Allowed: a duration from 1ms to 1h,
  #     # such as 10s.
  #     timeout: 30s
  #     # Minimum delay between connection attempts. The delay increases with random jitter, so that many
  #     # bridges do not reconnect at the same time. Allowed: a duration from 1ms to 1h, such as 10s.
  #     retry_minimum: 1s
  #     # Maximum delay between connection attempts. If it equals retry_minimum, the delay is constant.
  #     # Allowed: a duration from 1ms to 2h, such as 10s.
  #     retry_maximum: 30s
  #     # When to connect. automatic: reconnect whenever the connection is lost. lazy: connect only while
  #     # there are messages to send. once: do not reconnect. Allowed: automatic, lazy or once.
  #     start: automatic
  #     # With start: lazy, how long an idle connection stays open. Allowed: a duration from 1s to 1d, such as
  #     # 10s.
  #     idle_timeout: 1m
  #     # Maximum number of messages that a remote MQTT 5.0 broker can send before the first is stored
  #     # locally. Outgoing messages are limited by window. Allowed: an integer from 1 to 65535.
  #     receive_maximum: 65535
  #     # Maximum size of a packet sent to an MQTT 3.x broker; MQTT 5.0 brokers advertise their own limit.
  #     # Larger messages are dropped, counted and logged. Allowed: a size from 20B to 268435460B, such as
  #     # 64KiB or 1MiB, or off.
  #     maximum_packet_size: "off"
  #     # Maximum number of messages sent per second on a connection; the rest stay queued. Set it below the
  #     # quota of the remote broker. auto is 90 for AWS IoT Core, and otherwise off. Allowed: an integer from
  #     # 1 to 1000000, or auto, or off.
  #     maximum_rate: auto
  #     # Whether to keep retained messages equal on both brokers after an outage. auto: for inbound topics,
  #     # only while they have few retained messages. never: send no value twice, as for retained commands or
  #     # on a metered link. Allowed: auto, always or never.
  #     sync_retained: auto
  #     # Which outbound messages are queued while the bridge is disconnected. If a retained message is
  #     # discarded, the next connection sends its topic's current value. Allowed: all, except_qos0 or none.
  #     offline_queue: all
  #     # Additional room in the queue while the bridge is connected: this many bytes, and one message for
  #     # each 128 of them. Allowed: a size from 1KiB to 1024GiB, such as 64KiB or 1MiB, or off.
  #     queue_burst: "off"
  #     # Preserve the retain flag on messages sent to the remote broker.
  #     retain: true
  #     # Unsubscribe on the remote broker from outgoing-only topics, to remove subscriptions left by an
  #     # earlier configuration.
  #     unsubscribe: true
  #     # Where to publish the connection state (1 or 0) as a retained message. both: on both brokers. here:
  #     # on the local broker only. off: do not publish it. Allowed: both, here or off.
  #     state: both
  #     # Topic for the connection state. Default: $SYS/broker/connection/CLIENT_ID/state. Allowed: a topic.
  #     state_topic: ""
  #   # Forward messages to Apache Kafka. See docs/reference/bridge-targets.md.
  #   kafka:
  #     # Bootstrap brokers. The other brokers of the Kafka cluster are discovered automatically. Allowed:
  #     # addresses such as kafka1:9092.
  #     brokers: []
  #     # Kafka topic. It can contain placeholders such as ${topic[0]}; slashes are replaced with dots. See
  #     # docs/reference/bridge-targets.md. Allowed: a name such as mqtt.
  #     topic: mqtt
  #     # Record key. Records with the same key stay in order. Allowed: a string such as ${client_id}.
  #     key: "${client_id}"
  #     # Record value: raw is the payload as published, with metadata in headers; json is the webhook JSON
  #     # format; comqtt is the JSON format of comqtt. Allowed: raw, json or comqtt.
  #     format: raw
  #     # Record value as a template with placeholders. Use it instead of format. Allowed: a string such as
  #     # {"temp": ${payload.temp}}.
  #     payload: ""
  #     # Ask Kafka to create missing topics.
  #     create_topics: false
  #     # SASL username. Default: no authentication.
  #     username: ""
  #     # Password for username. The value is never logged or displayed. Allowed: a string; set either
  #     # password or password_file, not both, and neither with password_env.
  #     password: ""
  #     # File that contains the value of password on a single line.
  #     password_file: ""
  #     # Environment variable that contains the value of password. Allowed: the name of an environment
  #     # variable, without $; do not also set password or password_file.
  #     password_env: ""
  #     # SASL mechanism. It must be enabled for this user in Kafka. Allowed: scram-sha-512, scram-sha-256,
  #     # plain or aws-msk-iam.
  #     mechanism: scram-sha-512
  #     # Compression codec for records. Some services and consumers do not support every codec. Allowed:
  #     # none, gzip, snappy, lz4 or zstd.
  #     compression: none
  #     # Maximum time to wait for a batch to fill. Allowed: a duration from 1ms to 1m, such as 10s.
  #     linger: 5ms
  #     # Maximum record size. Larger messages are dead-lettered. The Kafka topic's max.message.bytes must be
  #     # at least this large. Allowed: a size from 1KiB to 64MiB, such as 64KiB or 1MiB.
  #     maximum_message_size: 1MiB
  #     # Connect with TLS.
  #     encrypted: false
  #     # TLS settings, used if encrypted is true.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # Forward messages to RabbitMQ. See docs/reference/bridge-targets.md.
  #   rabbitmq:
  #     # RabbitMQ nodes. The first reachable node is used. Allowed: addresses such as rabbit1:5672.
  #     addresses: []
  #     # RabbitMQ virtual host. Allowed: a string such as /.
  #     virtual_host: /
  #     # Exchange to publish to. It must already exist. An empty string selects the default exchange, where
  #     # the routing key is the name of a queue. Allowed: a name such as amq.topic.
  #     exchange: amq.topic
  #     # Routing key. It can contain placeholders such as ${topic[0]}; slashes in ${topic} are replaced with
  #     # dots. See docs/reference/bridge-targets.md. Allowed: a string such as ${topic}.
  #     routing_key: "${topic}"
  #     # Treat a message that is not routed to any queue as refused, and log it. If false, it is counted as
  #     # forwarded.
  #     mandatory: true
  #     # Message body: raw is the payload as published, with metadata in headers; json is the webhook JSON
  #     # format. Allowed: raw or json.
  #     format: raw
  #     # Message body as a template with placeholders. Use it instead of format. Allowed: a string such as
  #     # {"temp": ${payload.temp}}.
  #     payload: ""
  #     # RabbitMQ username. Default: authenticate with the client certificate in tls.
  #     username: ""
  #     # Password for username. The value is never logged or displayed. Allowed: a string; set either
  #     # password or password_file, not both, and neither with password_env.
  #     password: ""
  #     # File that contains the value of password on a single line.
  #     password_file: ""
  #     # Environment variable that contains the value of password. Allowed: the name of an environment
  #     # variable, without $; do not also set password or password_file.
  #     password_env: ""
  #     # Connect with TLS.
  #     encrypted: false
  #     # TLS settings, used if encrypted is true.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # Forward messages to Apache RocketMQ. See docs/reference/bridge-targets.md.
  #   rocketmq:
  #     # RocketMQ 5 proxies. The first reachable proxy is used. Allowed: addresses such as rocketmq1:8081.
  #     endpoints: []
  #     # RocketMQ namespace of the topics, if namespaces are in use.
  #     namespace: ""
  #     # RocketMQ topic, of type FIFO or NORMAL. It must already exist. It can contain placeholders such as
  #     # ${topic[0]}; slashes are replaced with hyphens. See docs/reference/bridge-targets.md. Allowed: a
  #     # name such as mqtt.
  #     topic: mqtt
  #     # Message group. Messages in the same group stay in order. It can contain placeholders. Allowed: a
  #     # string such as ${client_id}.
  #     message_group: "${client_id}"
  #     # Message tag, which consumers can filter on. It can contain placeholders. Allowed: a string such as
  #     # ${topic[0]}.
  #     tag: ""
  #     # Space-separated message keys, which RocketMQ's tools use to look up messages. They can contain
  #     # placeholders. Allowed: a string such as ${client_id}.
  #     keys: ""
  #     # Message body: raw is the payload as published, with metadata in properties; json is the webhook JSON
  #     # format. Allowed: raw or json.
  #     format: raw
  #     # Message body as a template with placeholders. Use it instead of format. Allowed: a string such as
  #     # {"temp": ${payload.temp}}.
  #     payload: ""
  #     # RocketMQ access key (username). Default: no authentication.
  #     access_key: ""
  #     # Secret for access_key. The value is never logged or displayed. Allowed: a string; set either
  #     # secret_key or secret_key_file, not both, and neither with secret_key_env.
  #     secret_key: ""
  #     # File that contains the value of secret_key on a single line.
  #     secret_key_file: ""
  #     # Environment variable that contains the value of secret_key. Allowed: the name of an environment
  #     # variable, without $; do not also set secret_key or secret_key_file.
  #     secret_key_env: ""
  #     # Connect with TLS.
  #     encrypted: false
  #     # TLS settings, used if encrypted is true.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # Forward messages to an HTTP service. See docs/reference/bridge-targets.md.
  #   http:
  #     # Request URL. The path and query can contain placeholders such as ${topic[1]}. See
  #     # docs/reference/templates.md. Allowed: an http or https URL without placeholders in the host.
  #     url: ""
  #     # File that contains the value of url on a single line. Use it if the URL includes a secret.
  #     url_file: ""
  #     # HTTP method. Allowed: POST, PUT, PATCH, DELETE, GET or a placeholder.
  #     method: POST
  #     # Request headers. Values can contain placeholders. Put headers that contain secrets in header_file.
  #     # Allowed: quoted strings such as "X-Device: ${client_id}".
  #     headers: []
  #     # Template for the request body, with placeholders. Default: the webhook JSON format. Allowed: a
  #     # string such as {"text": ${payload}}.
  #     body: ""
  #     # Format of body, which determines how values are escaped. With auto, a body that starts with a brace
  #     # or bracket is json, and any other body is text. Allowed: auto, json, json_lines, line_protocol, form
  #     # or text.
  #     format: auto
  #     # JSON template that wraps the bodies of several messages in one request. Default: each JSON body is
  #     # sent in a separate request. Allowed: a string such as {"rows": [${bodies}]}.
  #     batch: ""
  #     # Fields to read from JSON responses, for services that report failures with status 200.
  #     answer:
  #       # Path of the list that contains one result per message. Default: the entire response is the result.
  #       # Allowed: a path such as index.status.
  #       list: ""
  #       # Path of the status within a result: an HTTP status code, or true or false. Allowed: a path such as
  #       # index.status.
  #       status: ""
  #       # Path of the error message within a result. Allowed: a path such as index.status.
  #       reason: ""
  #       # Path of the number of seconds to wait before retrying. Allowed: a path such as index.status.
  #       retry_after: ""
  #     # Secret used to sign each batch, so that the receiver can verify the sender. The value is never
  #     # logged or displayed. Allowed: a string; set either secret or secret_file, not both, and neither with
  #     # secret_env.
  #     secret: ""
  #     # File that contains the value of secret on a single line.
  #     secret_file: ""
  #     # Environment variable that contains the value of secret. Allowed: the name of an environment
  #     # variable, without $; do not also set secret or secret_file.
  #     secret_env: ""
  #     # Header added to each request, such as Authorization: Bearer TOKEN. The value is never logged or
  #     # displayed. Allowed: a string; set either header or header_file, not both, and neither with
  #     # header_env.
  #     header: ""
  #     # File that contains the value of header on a single line.
  #     header_file: ""
  #     # Environment variable that contains the value of header. Allowed: the name of an environment
  #     # variable, without $; do not also set header or header_file.
  #     header_env: ""
  #     # Authentication with the OAuth 2 client credentials flow.
  #     oauth:
  #       # Token endpoint of the OAuth provider. Allowed: an http or https URL.
  #       token_url: ""
  #       # OAuth client ID.
  #       client_id: ""
  #       # OAuth client secret. The value is never logged or displayed. Allowed: a string; set either
  #       # client_secret or client_secret_file, not both, and neither with client_secret_env.
  #       client_secret: ""
  #       # File that contains the value of client_secret on a single line.
  #       client_secret_file: ""
  #       # Environment variable that contains the value of client_secret. Allowed: the name of an environment
  #       # variable, without $; do not also set client_secret or client_secret_file.
  #       client_secret_env: ""
  #       # Scopes to request. Allowed: .
  #       scopes: []
  #       # Audience to request, if the provider requires one.
  #       audience: ""
  #       # PEM file of CA certificates used to verify the provider. Default: the system's CAs.
  #       ca_file: ""
  #     # TLS settings for an https URL.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #     # Maximum number of messages and events per request. Allowed: an integer from 1 to 10000.
  #     batch_size: 100
  #     # Maximum time to wait for a batch to fill. Allowed: a duration from 1ms to 1m, such as 10s.
  #     batch_delay: 100ms
  #     # Request timeout. If requests time out for all messages, the timeout doubles, up to two minutes.
  #     # Allowed: a duration from 100ms to 1h, such as 10s.
  #     timeout: 10s
  #     # Number of times a failing event in the webhook JSON format is sent before it is dead-lettered. With
  #     # unlimited, it is dead-lettered only if the service accepts other events. Events stay queued while
  #     # the service is unreachable or the URL or credentials are wrong. Allowed: an integer from 1 to 1000,
  #     # or unlimited.
  #     attempts: unlimited
  #   # Write messages to a table in PostgreSQL, MySQL or MariaDB. See docs/reference/bridge-targets.md.
  #   sql:
  #     # Database URL, such as postgres://user:password@host/database or mysql://user:password@host/database
  #     # (also for MariaDB). The value is never logged or displayed. Allowed: a string; set either url or
  #     # url_file, not both, and neither with url_env.
  #     url: ""
  #     # File that contains the value of url on a single line.
  #     url_file: ""
  #     # Environment variable that contains the value of url. Allowed: the name of an environment variable,
  #     # without $; do not also set url or url_file.
  #     url_env: ""
  #     # SQL statement to execute for each message. Placeholders in ${} are passed as bound parameters. See
  #     # docs/reference/bridge-targets.md. Allowed: a statement such as INSERT INTO readings (at, topic,
  #     # value) VALUES (${at}, ${topic}, ${payload}).
  #     statement: ""
  #     # Maximum number of rows per transaction. Allowed: an integer from 1 to 65535.
  #     batch_size: 1000
  #     # Transaction timeout, after which the transaction is retried. Allowed: a duration from 1s to 1h, such
  #     # as 10s.
  #     timeout: 1m
  #   # Write messages to files in a directory, one message per line. See docs/reference/bridge-targets.md.
  #   file:
  #     # Directory for the output files. It is created if missing.
  #     directory: ""
  #     # Name of a directory under bridge-files in the data directory, used instead of directory. The
  #     # dashboard and the API accept only this setting. Allowed: at most 64 letters, digits, underscores and
  #     # hyphens.
  #     subdirectory: ""
  #     # File name prefix, which is followed by a timestamp. Placeholder values cannot select another
  #     # directory. Default: the bridge name. Allowed: a string such as ${topic[1]}.
  #     name: ""
  #     # JSON template for each line. Default: the webhook JSON format. Allowed: a string such as {"temp":
  #     # ${payload.temp}}.
  #     payload: ""
  #     # Size at which a new file is started. Allowed: a size of at least 1KiB, such as 64KiB or 1MiB.
  #     maximum_size: 100MiB
  #     # Age at which a new file is started. Allowed: a duration from 1m to 365d.
  #     maximum_age: 1d
  #     # Maximum number of files to keep per name. The oldest files are deleted. Allowed: an integer from 1
  #     # to 1000000, or none.
  #     maximum_files: none
  #     # Maximum number of distinct names. Messages that would exceed the limit are dead-lettered. Allowed:
  #     # an integer from 1 to 1000000.
  #     maximum_names: 1000

# The rule engine. Rules use expressions to filter, transform and route messages, for example to raise alerts
# or convert units. See docs/guides/rules.md.
#rules:
  # All settings of one rule:
  #   # Name used in commands, metrics and logs. It also identifies the rule's queue across restarts. Allowed:
  #   # at most 64 letters, digits, dots, underscores and hyphens.
  # - name: ""
  #   # Enable the rule. A disabled rule is still validated and can be tested.
  #   enabled: true
  #   # Topic filters that select the rule's input messages. Allowed: topic filters such as sensors/#, without
  #   # $share.
  #   filters: []
  #   # When the rule runs. published (the default): when a message arrives. acknowledged, dropped: when a QoS
  #   # 1 or 2 message has that outcome for a subscriber; expressions can then use event, receiver and reason.
  #   # See docs/guides/device-commands.md. Allowed: events: published, or acknowledged and dropped.
  #   events: []
  #   # Client IDs that do not count as receivers in a rule on outcomes, such as a monitor on cmd/#. They get
  #   # no receipts, and a message that only they receive is dropped with no_subscriber. A tenant's client is
  #   # @TENANT/ID, and a bridge is linnet:bridge:NAME. Allowed: client IDs.
  #   observers: []
  #   # Condition: a boolean expression that selects which messages pass. Default: all messages pass. Allowed:
  #   # an expression such as payload.temp > 30.
  #   when: ""
  #   # Expression that computes the output payload. Default: the payload is unchanged. Allowed: an expression
  #   # such as payload.temp * 1.8 + 32.
  #   value: ""
  #   # Expression that returns a list. Each element becomes the payload of a separate message. Allowed: an
  #   # expression such as payload.values.
  #   split: ""
  #   # Treat the result of value or split as complete messages, such as {topic: "a/b", payload: 1, retain:
  #   # true}, instead of payloads. See docs/reference/rule-reference.md.
  #   envelope: false
  #   # Length of an aggregation window, aligned to the clock. The rule emits one message at the end of each
  #   # window. Expressions can use window.count, window.average(payload) and similar aggregates. Allowed: a
  #   # duration from 1s to 31d, such as 10s, in whole seconds, or off.
  #   window: "off"
  #   # Interval between the ends of overlapping (sliding) windows. The window can be at most 60 times this
  #   # interval. Allowed: a duration from 1s to 31d, such as 10s, in whole seconds, or window.
  #   every: window
  #   # Expression for the grouping key. Windows and functions such as changed() hold separate state for each
  #   # key. Default: the topic. Allowed: an expression such as topic[1].
  #   per: ""
  #   # Topic filters whose latest messages are available to latest(), in addition to topics passed to it as
  #   # string literals. Default: the value of filters. Allowed: topic filters such as limits/+, without
  #   # $share.
  #   watch: []
  #   # Detect inactivity: instead of passing messages as they arrive, emit the last message of a topic when
  #   # no new message has arrived for this long. Allowed: a duration from 1s to 31d, such as 10s, in whole
  #   # seconds, or off.
  #   silence: "off"
  #   # Limits on the state used by windows, silence, and functions such as changed() and latest().
  #   state:
  #     # Maximum number of keys (topics, or values of per) for which the rule holds state. At the limit,
  #     # messages with a new key fail and an alarm is raised. limits.memory_budget always applies. Allowed:
  #     # an integer from 1 to 100000000, or none.
  #     maximum_keys: none
  #     # Time that a key must be idle before a new key can replace it. Keys are evicted only when the state
  #     # is full. Allowed: a duration from 1s to 366d, such as 10s, in whole seconds.
  #     idle_timeout: 1h
  #   # Targets of the rule. Every output message is sent to every target.
  #   to: []
  #   # Name the queue and dead-letter queue rule:RULE:BRIDGE even if that bridge is the only target, so that
  #   # the names stay when you add another. With several targets, each bridge always has its own.
  #   separate_queues: false
  #   # Limits on the messages queued while a target is slow or unreachable.
  #   queue:
  #     # Maximum number of queued messages. Allowed: an integer from 1 to 2147483647, or none.
  #     maximum_messages: none
  #     # Maximum total size of the queued messages. With auto, the queue is full when it is larger than both
  #     # 64 MiB and the space that is left in the store. Allowed: a size of at least 1KiB, such as 64KiB or
  #     # 1MiB, or auto.
  #     maximum_bytes: auto
  #     # Action when the queue is full. drop_newest: drop the new message. drop_oldest: drop the oldest
  #     # message. reject_publish: refuse the message before it is delivered to any subscriber. auto:
  #     # drop_oldest if a maximum size or number is set, otherwise reject_publish. Allowed: drop_newest,
  #     # drop_oldest or reject_publish, or auto.
  #     policy: auto
  #     # Queue QoS 0 messages in the same way as QoS 1 messages. If false, they are forwarded only while the
  #     # target is accepting messages.
  #     qos0_messages: true
  #   # Dead-letter queue for messages that a target refuses. See docs/guides/bridges.md.
  #   refused:
  #     # Number of times a message that fails for an unknown reason is sent. It is then dead-lettered, but
  #     # only if the target has accepted another message in the meantime. Allowed: an integer from 2 to 100.
  #     tries: 10
  #     # Maximum number of messages in the dead-letter queue. While it is full, the next refused message
  #     # stays queued and blocks the bridge. With auto, dead letters share the space of the bridge's queue.
  #     # With 0, refused messages are discarded. Allowed: an integer from 0 to 1000000, or auto.
  #     maximum_messages: auto
  #     # Maximum total size of the dead letters. Allowed: a size of at least 1KiB, such as 64KiB or 1MiB, or
  #     # auto.
  #     maximum_bytes: auto
  #     # Topic to which each dead-lettered message is also published, as JSON that includes the reason.
  #     # Another bridge can forward this topic to a file or any other target. Allowed: a topic such as
  #     # refused/warehouse, without wildcards or a leading $.
  #     topic: ""

# Lookup tables for rules, loaded into memory from files or database queries. See
# docs/reference/rule-reference.md.
#tables:
  # All settings of one table:
  #   # Name used in rules, as in lookup("devices", client_id). Allowed: at most 64 letters, digits, dots,
  #   # underscores and hyphens.
  # - name: ""
  #   # CSV file with column names in the first line, or JSON file. It is reloaded when it changes.
  #   file: ""
  #   # Column used to look up rows. It also identifies the header row below a title. Default: the first
  #   # column. Allowed: the name of a column.
  #   key: ""
  #   # Decimal mark of numbers in a CSV file. The other mark is treated as the thousands separator. Default:
  #   # the mark that the file shows; an ambiguous number is an error. Allowed: point or comma.
  #   decimal_mark: ""
  #   # Columns of a CSV file whose cells stay strings even if they look like numbers, such as version 1.10.
  #   # Allowed: column names such as firmware.
  #   string_columns: []
  #   # Database URL, such as postgres://user:password@host/database or mysql://user:password@host/database.
  #   # Use it instead of file. The value is never logged or displayed. Allowed: a string; set either url or
  #   # url_file, not both, and neither with url_env.
  #   url: ""
  #   # File that contains the value of url on a single line.
  #   url_file: ""
  #   # Environment variable that contains the value of url. Allowed: the name of an environment variable,
  #   # without $; do not also set url or url_file.
  #   url_env: ""
  #   # SQL query that returns the rows. Requires url. Allowed: a query such as SELECT id, room FROM devices.
  #   query: ""
  #   # Interval at which the query is run. Requires url. Allowed: a duration from 1s to 31d, such as 10s, in
  #   # whole seconds.
  #   refresh: 1m

# Sources publish data from external systems as MQTT messages: Kafka records and incoming HTTP requests. See
# docs/guides/sources.md.
#sources:
  # All settings of one source:
  #   # Name used in metrics and logs, and the URL path of an HTTP source. It also identifies the source's
  #   # stored position, so a renamed source starts over. Allowed: at most 64 letters, digits, dots,
  #   # underscores and hyphens.
  # - name: ""
  #   # Topic to publish to. It can contain placeholders. Allowed: a topic such as orders/${key}.
  #   publish: ""
  #   # Topic filters that the resulting topic must match. Required if the first topic level comes from the
  #   # record. Allowed: topic filters such as devices/#.
  #   within: []
  #   # Payload template, with placeholders. Default: the record value or the request body. Allowed: a string
  #   # such as {"temp": ${payload.temp}}.
  #   payload: ""
  #   # QoS of the published messages. Only QoS 2 guarantees that subscribers receive no duplicates. Allowed:
  #   # an integer from 0 to 2.
  #   qos: 2
  #   # Publish the messages as retained.
  #   retain: false
  #   # Consume records from Apache Kafka topics.
  #   kafka:
  #     # Bootstrap brokers. The other brokers of the Kafka cluster are discovered automatically. Allowed:
  #     # addresses such as kafka1:9092.
  #     brokers: []
  #     # Kafka topics to consume. All partitions are read. Allowed: names such as orders.
  #     topics: []
  #     # Where to start in a topic that the source has not read before. latest: at the next new record.
  #     # earliest: at the oldest available record. Allowed: latest or earliest.
  #     start: latest
  #     # Maximum total time that the source pauses for connected subscribers with full queues. After that,
  #     # queues.policy applies to them. Allowed: a duration from 1s to 1d, such as 10s, or off.
  #     maximum_wait: 30s
  #     # SASL username. Default: no authentication.
  #     username: ""
  #     # Password for username. The value is never logged or displayed. Allowed: a string; set either
  #     # password or password_file, not both, and neither with password_env.
  #     password: ""
  #     # File that contains the value of password on a single line.
  #     password_file: ""
  #     # Environment variable that contains the value of password. Allowed: the name of an environment
  #     # variable, without $; do not also set password or password_file.
  #     password_env: ""
  #     # SASL mechanism. It must be enabled for this user in Kafka. Allowed: scram-sha-512, scram-sha-256 or
  #     # plain.
  #     mechanism: scram-sha-512
  #     # Connect with TLS.
  #     encrypted: false
  #     # TLS settings, used if encrypted is true.
  #     tls:
  #       # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl
  #       # rehash. Default: the system's CAs.
  #       ca_file: ""
  #       # Client certificate for mTLS, including its chain.
  #       cert_file: ""
  #       # Private key for the client certificate.
  #       key_file: ""
  #       # Directory of CA certificates, prepared with openssl rehash, that are trusted in addition to
  #       # ca_file.
  #       ca_directory: ""
  #       # How the server certificate is verified. host: verify the CA and the host name. common_name: also
  #       # accept the host name in the common name of a certificate without alternative names. authority:
  #       # verify the CA only. none: do not verify, which allows a man-in-the-middle to read and modify all
  #       # traffic. Allowed: host, common_name, authority or none.
  #       verify: host
  #       # ALPN protocol name to request, for servers that offer several protocols on one port.
  #       alpn: ""
  #       # Minimum TLS version. Allowed: 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # Accept HTTP POST requests (incoming webhooks) on listeners with the protocol sources.
  #   http:
  #     # Header that every request must include, such as Authorization: Bearer TOKEN. The value is never
  #     # logged or displayed. Allowed: a string; set either header or header_file, not both, and neither with
  #     # header_env.
  #     header: ""
  #     # File that contains the value of header on a single line.
  #     header_file: ""
  #     # Environment variable that contains the value of header. Allowed: the name of an environment
  #     # variable, without $; do not also set header or header_file.
  #     header_env: ""
  #     # Username that every request must send with HTTP basic authentication.
  #     username: ""
  #     # Password for username. The value is never logged or displayed. Allowed: a string; set either
  #     # password or password_file, not both, and neither with password_env.
  #     password: ""
  #     # File that contains the value of password on a single line.
  #     password_file: ""
  #     # Environment variable that contains the value of password. Allowed: the name of an environment
  #     # variable, without $; do not also set password or password_file.
  #     password_env: ""
  #     # HMAC-SHA256 signature that every request must include.
  #     signature:
  #       # Header that contains the signature, in hex or Base64. Allowed: a name such as X-Hub-Signature-256.
  #       header: ""
  #       # Secret that the sender signs requests with. The value is never logged or displayed. Allowed: a
  #       # string; set either secret or secret_file, not both, and neither with secret_env.
  #       secret: ""
  #       # File that contains the value of secret on a single line.
  #       secret_file: ""
  #       # Environment variable that contains the value of secret. Allowed: the name of an environment
  #       # variable, without $; do not also set secret or secret_file.
  #       secret_env: ""
  #       # Template for the signed content, with placeholders. Default: the request body. Allowed: a string
  #       # such as ${header.X-Timestamp}.${payload}.
  #       signed: ""
  #       # Header that contains the time of the request as a Unix timestamp in seconds. Requests that are
  #       # more than five minutes off are denied. Allowed: a name such as X-Timestamp.
  #       timestamp_header: ""
  #     # Template for a request ID used for deduplication. A request whose ID was seen within the last day is
  #     # not published again. Allowed: a string such as ${header.X-Request-ID}.
  #     id: ""
  #     # Maximum size of a request body. Allowed: a size from 1KiB to 32MiB, such as 64KiB or 1MiB.
  #     maximum_size: 1MiB

# Thresholds and notifications for the alarms that "linnet alarms" lists.
alarms:
  # How long a message may be queued or unacknowledged for a connected client before the slow_subscriber alarm
  # is raised. Allowed: a duration from 1s to 1d, such as 10s, in whole seconds.
  subscriber_lag: 30s
  # Email notifications, sent when an alarm is raised or cleared. After a burst of ten, at most one is sent
  # per minute; changes in between are included in the next email.
  mail:
    # SMTP server. Port 465 uses implicit TLS, and all other ports use STARTTLS. Unencrypted connections are
    # allowed only to localhost. Default: no email is sent. Allowed: host:port, such as smtp.example.com:587.
    #server: ""
    # Sender address. Allowed: an email address such as linnet@example.com.
    #from: ""
    # Recipient addresses. Allowed: email addresses such as admin@example.com.
    #to: []
    # SMTP username. Default: no authentication.
    #username: ""
    # TLS settings for the SMTP server.
    tls:
      # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash.
      # Default: the system's CAs.
      #ca_file: ""
      # Client certificate for mTLS, including its chain.
      #cert_file: ""
      # Private key for the client certificate.
      #key_file: ""
    # SMTP password. The value is never logged or displayed. Allowed: a string; set either password or
    # password_file, not both, and neither with password_env.
    #password: ""
    # File that contains the value of password on a single line.
    #password_file: ""
    # Environment variable that contains the value of password. Allowed: the name of an environment variable,
    # without $; do not also set password or password_file.
    #password_env: ""
  # Webhook notifications, sent when an alarm is raised or cleared. After a burst of ten, at most one is sent
  # per minute.
  webhook:
    # URL to send notifications to, such as a Slack or Mattermost incoming webhook. Default: no notifications
    # are sent. Allowed: an http or https URL.
    #url: ""
    # Template for the request body, for services such as ntfy, Teams and Discord (see
    # docs/guides/monitoring.md). Default: JSON with the fields text, broker and alarms. Allowed: up to 1500
    # bytes of JSON or plain text with ${text}, ${title} or ${broker}; in JSON, put them inside strings.
    #body: ""
    # Secret used to sign each notification, so that the receiver can verify the sender. The value is never
    # logged or displayed. Allowed: a string; set either secret or secret_file, not both, and neither with
    # secret_env.
    #secret: ""
    # File that contains the value of secret on a single line.
    #secret_file: ""
    # Environment variable that contains the value of secret. Allowed: the name of an environment variable,
    # without $; do not also set secret or secret_file.
    #secret_env: ""
    # TLS settings for an https URL.
    tls:
      # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash.
      # Default: the system's CAs.
      #ca_file: ""
      # Client certificate for mTLS, including its chain.
      #cert_file: ""
      # Private key for the client certificate.
      #key_file: ""
    # Header added to each request, such as Authorization: Bearer TOKEN. The value is never logged or
    # displayed. Allowed: a string; set either header or header_file, not both, and neither with header_env.
    #header: ""
    # File that contains the value of header on a single line.
    #header_file: ""
    # Environment variable that contains the value of header. Allowed: the name of an environment variable,
    # without $; do not also set header or header_file.
    #header_env: ""

# OpenTelemetry tracing of messages. See docs/guides/monitoring.md.
tracing:
  # URL of the collector that receives spans by OTLP over HTTP. The path defaults to /v1/traces. With off,
  # tracing is disabled. Allowed: a URL such as http://localhost:4318, or off.
  endpoint: "off"
  # Fraction of messages to trace among those that carry no trace context. For messages that do, the
  # publisher's sampling decision applies. Allowed: a number from 0 to 1, such as 0.01.
  sample_ratio: 0.01
  # Topic filters that select the messages to trace. Default: all topics. Allowed: topic filters such as
  # orders/#.
  #filters: []
  # Header added to each request, such as Authorization: Bearer TOKEN. The value is never logged or displayed.
  # Allowed: a string; set either header or header_file, not both, and neither with header_env.
  #header: ""
  # File that contains the value of header on a single line.
  #header_file: ""
  # Environment variable that contains the value of header. Allowed: the name of an environment variable,
  # without $; do not also set header or header_file.
  #header_env: ""
  # TLS settings for an https endpoint.
  tls:
    # CA certificates used to verify the server: a PEM file, or a directory prepared with openssl rehash.
    # Default: the system's CAs.
    #ca_file: ""
    # Client certificate for mTLS, including its chain.
    #cert_file: ""
    # Private key for the client certificate.
    #key_file: ""
  # Service name of this broker in traces.
  service_name: linnet

# Metrics collected in addition to the built-in broker metrics.
metrics:
  # Up to 100 topic filters to count messages for. The counts appear in "linnet topics watched" and in
  # /metrics, with the label filter. Allowed: topic filters such as alarm/#, without $share.
  #topics: []

# The $SYS topics.
sys:
  # Interval at which broker statistics are published under $SYS/broker. Allowed: a duration from 1s to 1d,
  # such as 10s, in whole seconds, or off.
  interval: 10s

# Log level, format and destination.
log:
  # Minimum severity of logged messages. Allowed: debug, info, warn or error.
  level: info
  # Log format. Default: text on a terminal, otherwise json. Allowed: text or json.
  #format: ""
  # Log destination: standard error, the log file, both, or off. Default: the file if one is set, otherwise
  # standard error. Allowed: stderr, file, both or off.
  #output: ""
  # File that log messages are appended to. It is reopened on a reload, so external tools such as logrotate
  # can rotate it.
  #file: ""
  # Size at which the log file is rotated. Rotated files have a timestamp in their name. With none, the file
  # is never rotated. Allowed: a size of at least 1KiB, such as 64KiB or 1MiB, or none.
  maximum_size: 100MiB
  # Age at which rotated log files are deleted. Allowed: a duration from 1h to 36500d, or none.
  maximum_age: none
  # Maximum number of rotated log files to keep. With none, all are kept. Allowed: an integer from 1 to
  # 2147483647, or none.
  maximum_backups: none
  # Compress rotated log files with gzip.
  compress: false

# Profiling of the broker process.
profile:
  # File for a CPU profile of the entire run, for use with go tool pprof. The profile is complete when the
  # broker exits.
  #cpu_file: ""
  # File for a heap profile, written when the broker exits.
  #memory_file: ""
