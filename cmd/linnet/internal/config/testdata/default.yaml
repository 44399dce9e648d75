# Linnet's configuration. These are the defaults: a key that is left out keeps its default.
# linnet config check FILE examines a file; linnet config doc KEY tells more about a key.

# Directory for what the broker keeps, made when missing, readable by its owner only. One process owns it.
data_dir: linnet-data

# How long clients may take their last messages when the broker ends. With a store it is half a second at
# most, since the next start has what waits. Use a duration from 0s to 1d, like 10s, 5m or 1h30m.
shutdown_timeout: 10s

# Over which time idle clients are disconnected at a restart or upgrade, so that not all connect again at
# once; 0s for at once. Linux only. See docs/backup.md. Use a duration from 0s to 1h, like 10s, 5m or 1h30m.
restart_spread: 0s

# Where clients are accepted. A list in the file replaces the default one as a whole.
listeners:
  - id: mqtt
    address: 0.0.0.0:1883
  - id: websocket
    protocol: ws
    address: 0.0.0.0:8083
    path: /mqtt
  # All keys of one listener:
  #   # Its name in log lines and figures. Not given: the protocol's, mqtt for the first of tcp. Use a unique
  #   # name.
  # - id: ""
  #   # What is spoken: MQTT over TCP, TLS, WebSocket (ws, wss), a Unix socket or QUIC (docs/quic.md); CoAP,
  #   # plain or over DTLS (coap, coaps, docs/coap.md); http, statistics in JSON whose answer 200 is also a
  #   # sign of health; or sources, posts of other services, see docs/sources.md. Use tcp, tls, ws, wss, unix,
  #   # quic, coap, coaps, http or sources.
  #   protocol: tcp
  #   # Address of this machine and port, :1883 for every address, port 0 for a free one; of a Unix socket its
  #   # path. Not given: 0.0.0.0:1883 for tcp, 0.0.0.0:8883 for tls, 0.0.0.0:8083 for ws, 0.0.0.0:8084 for
  #   # wss, 0.0.0.0:14567 for quic, 0.0.0.0:5683 for coap, 0.0.0.0:5684 for coaps, 127.0.0.1:8080 for http,
  #   # 0.0.0.0:8090 for sources. Use host:port, or a path for protocol unix.
  #   address: ""
  #   # Who is admitted here without credentials. Not given: as access.anonymous says. Use everybody, loopback
  #   # or nobody.
  #   anonymous: ""
  #   # Whether user names and passwords do not count here: everybody is a client without credentials, which
  #   # anonymous decides about.
  #   ignore_users: false
  #   # File of users for clients of this listener, in place of access.password_file. The same name is the
  #   # same user at every listener. Changes of the file count within seconds, and at a reload; another name
  #   # needs a restart.
  #   password_file: ""
  #   # File of access rules for clients of this listener, in place of access.acl_file. What no rule allows is
  #   # refused here. Changes of the file count within seconds, and at a reload; another name needs a restart.
  #   acl_file: ""
  #   # Which client identifiers a user may have here, in place of access.client_ids; * for every one. Use a
  #   # text like %u:*, with * at its end alone.
  #   client_ids: ""
  #   # Of ws and wss: the path that clients ask for. Not given: /mqtt. * stands for every path. Use a path
  #   # like /mqtt, or * for every path.
  #   path: ""
  #   # Of ws and wss: web origins whose pages may connect, besides those of the host that was asked. "*" lets
  #   # every page in, "null" those without an origin. Use scheme and host like https://app.example.com,
  #   # without a wildcard and without the port that the scheme has anyway, or "*" or "null".
  #   origins: []
  #   # Whether every connection begins with a PROXY protocol header, whose address counts as the client's.
  #   proxy_protocol: false
  #   # Networks of the proxies. With proxy_protocol others are closed; not given, every peer is believed,
  #   # which is right only where nobody else reaches the listener. Of ws and wss without proxy_protocol: the
  #   # address that these proxies name in X-Forwarded-For or Forwarded counts as the client's. WebSockets
  #   # from loopback addresses count as clients of this machine only where these are listed here, and no
  #   # other client is named. Use networks like 10.0.0.0/8.
  #   proxy_trusted: []
  #   # Time for the PROXY header, the handshake of TLS, QUIC or DTLS, and the WebSocket upgrade, each. Use a
  #   # duration from 1ms to 1h, like 10s, 5m or 1h30m.
  #   handshake_timeout: 10s
  #   # Idle time before and between the TCP probes that find dead peers. Use a duration from 1s to 1d, like
  #   # 10s, 5m or 1h30m, or off.
  #   tcp_keep_alive: 15s
  #   # What acknowledgements to clients of this listener wait for. Not given: as store.durability says. Use
  #   # fsync, os or none.
  #   durability: ""
  #   # The largest packet a client of this listener may send; default: as capabilities.maximum_packet_size
  #   # says, which it cannot exceed. Use a size from 16B to 268435460B, like 64KiB or 1MiB, or default.
  #   maximum_packet_size: default
  #   # The highest QoS of clients of this listener, if capabilities.maximum_qos is not lower. Use a whole
  #   # number from 0 to 2.
  #   maximum_qos: 2
  #   # Connections at a time; default: as limits.connections_per_listener says. Use a whole number from 1 to
  #   # 2147483647, or default.
  #   maximum_connections: default
  #   # CONNECTs from an address to this listener; default: as limits.connect_rate says.
  #   connect_rate:
  #     # CONNECTs per second, on average. Use a whole number from 1 to 2147483647, or default.
  #     per_second: default
  #     # How many may come at once after a silence; second: as many as in a second. Use a whole number from 1
  #     # to 2147483647, or second.
  #     burst: second
  #   # Messages that a client of this listener publishes; default: as limits.message_rate says.
  #   message_rate:
  #     # Messages per second, on average. Use a whole number from 1 to 2147483647, or default.
  #     per_second: default
  #     # How many may come at once after a silence; second: as many as in a second. Use a whole number from 1
  #     # to 2147483647, or second.
  #     burst: second
  #   # Bytes that a client of this listener sends; default: as limits.byte_rate says.
  #   byte_rate:
  #     # Bytes per second, on average. Use a size from 1B to 9223372036854775807B, like 64KiB or 1MiB, or
  #     # default.
  #     per_second: default
  #     # How many may come at once after a silence; second: as many as in a second. Use a size from 1B to
  #     # 9223372036854775807B, like 64KiB or 1MiB, or second.
  #     burst: second
  #   # Of unix: permission of the socket's file. Not given: as the process's umask says. Use permission bits
  #   # like 0660.
  #   unix_mode: ""
  #   # Certificates, for tls, wss, quic, coaps and, where wanted, http.
  #   tls:
  #     # PEM file with the server's certificate and those that lead to its authority.
  #     cert_file: ""
  #     # PEM file with the certificate's private key.
  #     key_file: ""
  #     # PEM file with certificates that lead from the server's to its authority, for those that cert_file
  #     # lacks. Others in it do not matter.
  #     chain_file: ""
  #     # PEM file with the authorities of clients' certificates, or a directory with such files, named by
  #     # their hash as OpenSSL wants it.
  #     client_ca_file: ""
  #     # Whether clients must show a certificate of those authorities, or may. Not given: they are not asked
  #     # for one. Use optional or required.
  #     verify_client: ""
  #     # Whether TLS 1.0 and 1.1, CBC ciphers and RSA key exchange are accepted as well, which devices
  #     # without updates need. They can be attacked: use a listener of its own.
  #     old_devices: false
  #     # For protocol tls: the ALPN names that are accepted, such as x-amzn-mqtt-ca; "*" accepts any. Clients
  #     # that offer no name are always accepted. Default: mqtt. Use protocol names of 1 to 255 bytes, or *.
  #     alpn: []
  #     # What of a client's certificate is its user name, by which it is admitted: the common name, or the
  #     # first alternative name of a kind. A CONNECT with another user name is refused, unless
  #     # ignore_username says otherwise. Behind a proxy that ends TLS it is the name in the PROXY header, see
  #     # docs/proxy.md. Not given: a certificate says nothing about the user. Use common_name, san_dns,
  #     # san_email or san_uri.
  #     identity: ""
  #     # Whether the user name and password of a CONNECT do not count beside identity.
  #     ignore_username: false
  #     # Whether the keys of session tickets stay out of the data directory. Clients then cannot resume their
  #     # TLS sessions after a restart or a failover. See docs/reconnects.md.
  #     ticket_keys_in_memory: false
  #     # File with those authorities' lists of revoked certificates, in PEM or DER. Clients whose issuer has
  #     # no list there, or an outdated one, are refused; those whose certificate is revoked while they are
  #     # connected are disconnected.
  #     crl_file: ""
  #     # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #     minimum_version: "1.2"
  #     # Further certificates, each with cert_file and key_file, offered by the server name that a client
  #     # asks for; who asks for none, or for one that no certificate has, gets cert_file.
  #     certificates: []

# Who may come in, and what they may do.
access:
  # Who is admitted without credentials: everybody, from everywhere; loopback, clients of this machine only;
  # or nobody. Not given: loopback as long as nothing knows users, that is no password_file, also of a
  # listener, no ledger_file, no database and no identity by certificate; else nobody. Without these a user
  # name is no credential. A listener may have its own rule. After a change, clients whom it does not admit
  # any more are disconnected. Use everybody, loopback or nobody.
  #anonymous: ""
  # File of users and the hashes of their passwords, Linnet's or Mosquitto's. Whoever gives a user name must
  # give its password. Changes of the file count within seconds, and at a reload; another name needs a
  # restart.
  #password_file: ""
  # File of access rules with five columns, as hmq has it, or in the form of Mosquitto or EMQX. What no rule
  # allows is refused. Changes of the file count within seconds, and at a reload; another name needs a
  # restart.
  #acl_file: ""
  # Whether a client may subscribe to a filter with wildcards, such as #, of which the rules allow it only a
  # part: it gets that part. Else the subscription is refused. With an acl_file of Mosquitto's it may
  # subscribe to every topic, too, and gets what the file allows from then on.
  partial_subscriptions: false
  # Which client identifiers a user may have: %u stands for the user name, * at the end for any characters.
  # With %u it is the user name itself, with %u:* it begins with it and a colon, so that nobody takes the
  # place of another user's client. Clients that leave it to the broker get one that begins with
  # capabilities.assigned_client_id_prefix, which may not fit. Not given: every one. See docs/security.md. Use
  # a text like %u:*, with * at its end alone.
  #client_ids: ""
  # File of users and rules in YAML or JSON, as the ledger of comqtt and mochi. It is asked after the other
  # two files. Changes of the file count within seconds, and at a reload; another name needs a restart.
  #ledger_file: ""
  # Which sources are asked, and when. See docs/security.md.
  order:
    # Sources that are asked who may connect; others are not. Not given: all. Use jwt, password_file,
    # ledger_file, postgresql, mysql, redis, http or none.
    #users: []
    # Sources that are asked what a client may do, after the rights that came with its login; others are not.
    # Not given: all. Use acl_file, ledger_file, postgresql, mysql, redis or http.
    #rights: []
    # The answer to a PUBLISH or SUBSCRIBE about which none of them decides. Use deny or allow.
    otherwise: deny
  # Random secret of at least 16 characters. With it the store remembers which passwords were right, so that
  # they are not hashed again after a restart or a failover. Keep it apart from the data directory and its
  # backups. See docs/reconnects.md. It appears in no log and no output. Use a text, and only one of
  # remember_key and remember_key_file.
  #remember_key: ""
  # File with one line, the value of remember_key.
  #remember_key_file: ""
  # Users and rights in PostgreSQL. See docs/databases.md.
  postgresql:
    # Where it is, like postgres://user:password@host/database?sslmode=verify-full. It appears in no log and
    # no output. Use a text, and only one of url and url_file.
    #url: ""
    # File with one line, the value of url.
    #url_file: ""
    # Query for a user, with ${username}, ${clientid}, ${cert_common_name} and others of docs/databases.md.
    # Its columns are password, and maybe salt, allow and is_superuser. Use a query.
    users_query: "SELECT username, password, allow FROM mqtt_user WHERE username = ${username}"
    # Query for what the user may do, with columns topic and access, or permission, action and topic, or topic
    # alone. None leaves it to acl_file and ledger_file. Use a query, or none.
    rights_query: "SELECT topic, access FROM mqtt_acl WHERE username = ${username}"
    # Query whose result changes whenever a user or a right does. While it stays the same, the users of
    # connected clients are read again only once an hour, not at every refresh. Use a query.
    #changes_query: ""
    # How many connections there may be. Use a whole number from 1 to 1000.
    connections: 8
    # How passwords are stored: auto for bcrypt, argon2id and PBKDF2 that say so themselves, else the name.
    # Use auto, bcrypt, pbkdf2, plain, md5, sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key of the hashes hmac-*. It appears in no log and no output. Use a text, and only one of password_key
    # and password_key_file.
    #password_key: ""
    # File with one line, the value of password_key.
    #password_key_file: ""
    # Where a salt from a column of its own stands, before or behind the password. Use before or behind.
    salt: before
    # How the salt is written in hashes of mosquitto-go-auth that begin with PBKDF2$: its
    # hasher_salt_encoding. Use base64 or utf-8.
    salt_encoding: base64
    # Digest of the hash pbkdf2. Use sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Its rounds. Use a whole number from 1 to 10000000.
    pbkdf2_rounds: 4096
    # How long a question may take. Clients that need the answer are then refused as "server unavailable". Use
    # a duration from 1ms to 1m, like 10s, 5m or 1h30m.
    timeout: 5s
    # How often what is known of connected clients is read again. Changes count no later, and soon after a
    # reload. Use a duration from 1s to 1d, like 10s, 5m or 1h30m.
    refresh: 1m
    # How long a client is still admitted after its last answer about it, while it is away, with the same
    # password. Use a duration from 1s to 365d, like 10s, 5m or 1h30m, or off.
    admit_known: "off"
  # Users and rights in MySQL or MariaDB. See docs/databases.md.
  mysql:
    # Where it is, like mysql://user:password@host/database?tls=true. It appears in no log and no output. Use
    # a text, and only one of url and url_file.
    #url: ""
    # File with one line, the value of url.
    #url_file: ""
    # Query for a user, with ${username}, ${clientid}, ${cert_common_name} and others of docs/databases.md.
    # Its columns are password, and maybe salt, allow and is_superuser. Use a query.
    users_query: "SELECT username, password, allow FROM auth WHERE username = ${username}"
    # Query for what the user may do, with columns topic and access, or permission, action and topic, or topic
    # alone. None leaves it to acl_file and ledger_file. Use a query, or none.
    rights_query: "SELECT topic, access FROM acl WHERE username = ${username}"
    # Query whose result changes whenever a user or a right does. While it stays the same, the users of
    # connected clients are read again only once an hour, not at every refresh. Use a query.
    #changes_query: ""
    # How many connections there may be. Use a whole number from 1 to 1000.
    connections: 8
    # How passwords are stored: auto for bcrypt, argon2id and PBKDF2 that say so themselves, else the name.
    # Use auto, bcrypt, pbkdf2, plain, md5, sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key of the hashes hmac-*. It appears in no log and no output. Use a text, and only one of password_key
    # and password_key_file.
    #password_key: ""
    # File with one line, the value of password_key.
    #password_key_file: ""
    # Where a salt from a column of its own stands, before or behind the password. Use before or behind.
    salt: before
    # How the salt is written in hashes of mosquitto-go-auth that begin with PBKDF2$: its
    # hasher_salt_encoding. Use base64 or utf-8.
    salt_encoding: base64
    # Digest of the hash pbkdf2. Use sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Its rounds. Use a whole number from 1 to 10000000.
    pbkdf2_rounds: 4096
    # How long a question may take. Clients that need the answer are then refused as "server unavailable". Use
    # a duration from 1ms to 1m, like 10s, 5m or 1h30m.
    timeout: 5s
    # How often what is known of connected clients is read again. Changes count no later, and soon after a
    # reload. Use a duration from 1s to 1d, like 10s, 5m or 1h30m.
    refresh: 1m
    # How long a client is still admitted after its last answer about it, while it is away, with the same
    # password. Use a duration from 1s to 365d, like 10s, 5m or 1h30m, or off.
    admit_known: "off"
  # Users and rights in Redis. See docs/databases.md.
  redis:
    # Where it is, like redis://user:password@host:6379/0, rediss:// or unix://. For Redis Cluster and
    # Sentinel see docs/databases.md. It appears in no log and no output. Use a text, and only one of url and
    # url_file.
    #url: ""
    # File with one line, the value of url.
    #url_file: ""
    # Whose keys it has: those of comqtt, EMQX or mosquitto-go-auth. Use comqtt, emqx or go-auth.
    layout: comqtt
    # Hash with a field for each user: JSON with password and allow. With layout: emqx, what the names of the
    # users' hashes begin with, by default mqtt_user.
    users_key: comqtt-auth
    # What the names of hashes with rights begin with; a colon and the user follow. Their fields are topic
    # filters. With layout: emqx the default is mqtt_acl.
    rights_key: comqtt-acl
    # Whether users are called by their client identifier there.
    by_client_id: false
    # File of authorities in PEM that the certificate behind rediss:// is verified by, in place of the
    # system's.
    #ca_file: ""
    # How passwords are stored: auto for bcrypt, argon2id and PBKDF2 that say so themselves, else the name.
    # Use auto, bcrypt, pbkdf2, plain, md5, sha1, sha256, sha512, hmac-sha1, hmac-sha256 or hmac-sha512.
    password_hash: auto
    # Key of the hashes hmac-*. It appears in no log and no output. Use a text, and only one of password_key
    # and password_key_file.
    #password_key: ""
    # File with one line, the value of password_key.
    #password_key_file: ""
    # Where a salt from a column of its own stands, before or behind the password. Use before or behind.
    salt: before
    # How the salt is written in hashes of mosquitto-go-auth that begin with PBKDF2$: its
    # hasher_salt_encoding. Use base64 or utf-8.
    salt_encoding: base64
    # Digest of the hash pbkdf2. Use sha1, sha256 or sha512.
    pbkdf2_digest: sha256
    # Its rounds. Use a whole number from 1 to 10000000.
    pbkdf2_rounds: 4096
    # How long a question may take. Clients that need the answer are then refused as "server unavailable". Use
    # a duration from 1ms to 1m, like 10s, 5m or 1h30m.
    timeout: 5s
    # How often what is known of connected clients is read again. Changes count no later, and soon after a
    # reload. Use a duration from 1s to 1d, like 10s, 5m or 1h30m.
    refresh: 1m
    # How long a client is still admitted after its last answer about it, while it is away, with the same
    # password. Use a duration from 1s to 365d, like 10s, 5m or 1h30m, or off.
    admit_known: "off"
  # Users and rights from an HTTP service. See docs/databases.md.
  http:
    # Address that is asked about each login. It appears in no log and no output. Use a text, and only one of
    # url and url_file.
    #url: ""
    # File with one line, the value of url.
    #url_file: ""
    # Whose requests and answers the service knows: comqtt's, or those of mosquitto-go-auth or EMQX 5, which
    # ask about each topic. Use comqtt, go-auth or emqx.
    format: comqtt
    # Address that is asked what a user may do. Not given, or none: left to acl_file and ledger_file. With
    # format: emqx and none given, the acl in the answer about the login counts. Use an address, or none.
    #rights_url: ""
    # How it is asked. Use post, get or put.
    method: post
    # What is posted. Use json or form.
    body: json
    # With format: go-auth, address that is asked whether a user may do everything. Use an address.
    #superuser_url: ""
    # With format: go-auth, what means yes: {"ok":true}, any status 2xx, or the word ok. Use json, status or
    # text.
    answer: json
    # With format: go-auth or emqx, whether the service judges filters with wildcards as MQTT does. They are
    # refused otherwise.
    wildcards: false
    # With format: emqx, what is sent: names with ${username}, ${password}, ${clientid}, ${peerhost},
    # ${topic}, ${action} and others of docs/databases.md. Not given: these, by their names. Use parameters
    # like user=${username}.
    #parameters: []
    # With format: emqx, what is sent to rights_url. Not given: the same as to url. Use parameters like
    # topic=${topic}, or none.
    #rights_parameters: []
    # Whether users are called by their client identifier there.
    by_client_id: false
    # File of authorities in PEM that its certificate is verified by, in place of the system's.
    #ca_file: ""
    # Header of each request, like Authorization: Bearer and a token. It appears in no log and no output. Use
    # a text, and only one of header and header_file.
    #header: ""
    # File with one line, the value of header.
    #header_file: ""
    # How long a question may take. Clients that need the answer are then refused as "server unavailable". Use
    # a duration from 1ms to 1m, like 10s, 5m or 1h30m.
    timeout: 5s
    # How often what is known of connected clients is read again. Changes count no later, and soon after a
    # reload. Use a duration from 1s to 1d, like 10s, 5m or 1h30m.
    refresh: 1m
    # How long a client is still admitted after its last answer about it, while it is away, with the same
    # password. Use a duration from 1s to 365d, like 10s, 5m or 1h30m, or off.
    admit_known: "off"
  # Clients that come with a JSON Web Token. See docs/databases.md.
  jwt:
    # Secret that tokens are signed with by HMAC. It appears in no log and no output. Use a text, and only one
    # of secret and secret_file.
    #secret: ""
    # File with one line, the value of secret.
    #secret_file: ""
    # In place of a secret: file with a public key or certificate in PEM.
    #public_key_file: ""
    # In place of both: address of a JSON Web Key Set. Use an address.
    #jwks_url: ""
    # How often the key set is read again. It is also when a token names a new key. Use a duration from 1s to
    # 365d, like 10s, 5m or 1h30m.
    refresh: 1h
    # Algorithms that are allowed. Not given: HS256 with a secret, else RS256 and ES256. Use algorithms like
    # ES256.
    #algorithms: []
    # Where clients put the token. Use password or username.
    token_in: password
    # What the claim iss must be.
    #issuer: ""
    # What must be in the claim aud.
    #audience: ""
    # Values that further claims must have; %c is the client identifier, %u the user name that the client
    # gives. Use claims like client_id=%c.
    #claims: []
    # Claim that becomes the user name, whatever name the client gives. With none it may give any. Use a text,
    # or none.
    user_claim: sub
    # Claim that says what the client may do. None leaves it to acl_file and the others. Use a text, or none.
    rights_claim: acl
    # Accept a number in quotes for the claims exp and nbf, and ignore iat, as EMQX does.
    lenient_times: false

# The management API.
admin:
  # Address of this machine and port of the management API, for "linnet clients", "linnet stats" and the like;
  # off for none. The address of a listener with the protocol ws is shared: HTTP requests other than WebSocket
  # reach the API. See docs/rest.md. Use host:port, or off.
  address: 127.0.0.1:8081
  # Networks of HTTP proxies that name their clients in X-Forwarded-For or Forwarded. Only where it has the
  # loopback addresses, 127.0.0.0/8 and ::1/128, users with loopback: true can log in: else each request may
  # be a stranger's that a proxy of this machine passes on. Use networks like 10.0.0.0/8.
  #proxy_trusted: []
  # Certificates. With cert_file and key_file the API is at https; without them it is not encrypted.
  tls:
    # PEM file with the server's certificate and those that lead to its authority.
    #cert_file: ""
    # PEM file with the certificate's private key.
    #key_file: ""
    # PEM file with certificates that lead from the server's to its authority, for those that cert_file lacks.
    # Others in it do not matter.
    #chain_file: ""
    # PEM file with the authorities of clients' certificates, or a directory with such files, named by their
    # hash as OpenSSL wants it.
    #client_ca_file: ""
    # Whether clients must show a certificate of those authorities, or may. Not given: they are not asked for
    # one. Use optional or required.
    #verify_client: ""
    # File with those authorities' lists of revoked certificates, in PEM or DER. Clients whose issuer has no
    # list there, or an outdated one, are refused; those whose certificate is revoked while they are connected
    # are disconnected.
    #crl_file: ""
    # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
    minimum_version: "1.2"
    # Further certificates, each with cert_file and key_file, offered by the server name that a client asks
    # for; who asks for none, or for one that no certificate has, gets cert_file.
    #certificates:
      # All keys of one certificate:
      #   # PEM file with the certificate and those that lead to its authority.
      # - cert_file: ""
      #   # PEM file with its private key.
      #   key_file: ""
  # Who may do everything by name and password. The user admin may have a password here besides the secret in
  # data_dir. For programs make API keys instead, which may do less: linnet keys.
  #users:
    # All keys of one user:
    #   # The name. Use a text without a colon.
    # - name: ""
    #   # The password, of 8 characters or more. It appears in no log and no output. Use a text, and only one of
    #   # password and password_file.
    #   password: ""
    #   # File with one line, the value of password.
    #   password_file: ""
    #   # Whether the user may log in from this machine only, which needs admin.proxy_trusted. Then the password
    #   # may be shorter.
    #   loopback: false

# What clients may do, in the words of the MQTT specification; they are told.
capabilities:
  # How long a session may outlive its connection at most, and the life of persistent sessions of 3.x clients.
  # It holds for all sessions: a lower one ends those whose clients have been away for longer. Use a duration
  # from 1s to 49710d6h28m15s, like 10s, 5m or 1h30m, in whole seconds, or never.
  maximum_session_expiry_interval: never
  # How long a message may wait at most, retained messages too. Use a duration from 1s to 49710d6h28m15s, like
  # 10s, 5m or 1h30m, in whole seconds, or never.
  maximum_message_expiry_interval: never
  # Unacknowledged QoS 1 and 2 messages a client may have sent. Use a whole number from 1 to 65535.
  receive_maximum: 1024
  # Unacknowledged QoS 1 and 2 messages sent to a client, if it does not allow less itself. Those beyond 1,024
  # are sent only while all hold less than limits.maximum_client_writes_pending. Use a whole number from 1 to
  # 65535.
  maximum_inflight: 65535
  # The highest QoS a client may publish with. Use a whole number from 0 to 2.
  maximum_qos: 2
  # The largest packet a client may send. A larger one ends its connection. Use a size from 16B to 268435460B,
  # like 64KiB or 1MiB.
  maximum_packet_size: 16MiB
  # The largest payload of a message from a client. A larger message is dropped, its sender stays connected,
  # and gets 0x99 by MQTT 5.0. None: maximum_packet_size alone counts. Use a size from 1B to 268435460B, like
  # 64KiB or 1MiB, or none.
  maximum_payload_size: none
  # Topic aliases a client may use; 0 for none. Use a whole number from 0 to 65535.
  topic_alias_maximum: 32
  # Whether messages are retained.
  retain_available: true
  # Whether filters may contain + and #.
  wildcard_subscription_available: true
  # Whether subscriptions may have identifiers.
  subscription_identifiers_available: true
  # Whether $share subscriptions are possible.
  shared_subscription_available: true
  # Whether $exclusive/a/b subscribes to a/b, for one session at a time; else that is an ordinary topic.
  exclusive_subscription_available: true
  # Whether messages to $CONTROL/... are refused. Mosquitto's management commands use these topics and contain
  # passwords. If false, they are ordinary topics.
  control_topics_reserved: true
  # The oldest version of MQTT that is accepted. Use 3.1, 3.1.1 or 5.0.
  minimum_protocol_version: "3.1"
  # The longest Keep Alive of MQTT 5.0 clients. Longer or absent ones are replaced, and the client is told;
  # none accepts what they ask for. Use a duration from 1s to 18h12m15s, like 10s, 5m or 1h30m, in whole
  # seconds, or none.
  server_keep_alive: none
  # What the identifiers begin with that clients without one are given. Use a text like auto-.
  #assigned_client_id_prefix: ""
  # What MQTT 5.0 clients get that ask for Response Information: the basis of their response topics.
  #response_information: ""
  # Another server, named in refusals with 0x9C and 0x9D. Use a text like broker2.example.com:1883.
  #server_reference: ""
  # Deviations some clients need.
  compatibilities:
    # Refused SUBSCRIBEs are answered with 0x80 instead of 0x87.
    obscure_not_authorized: false
    # After the server's DISCONNECT it is left to the client, for two seconds, to close the connection.
    passive_client_disconnect: false
    # The totals of $SYS continue after a restart; else they begin anew.
    restore_sys_info: false
    # Below $SYS/broker, messages/received and messages/sent count packets of every kind, and uptime has its
    # unit, as with Mosquitto.
    mosquitto_sys: false
    # Client identifiers of MQTT 3.1 may be longer than 23 bytes.
    long_client_ids: false
    # Clients without an identifier are refused; else the broker gives them one.
    refuse_empty_client_ids: false
    # Clients of MQTT 3 that ask for a longer Keep Alive than server_keep_alive, or for none, are refused:
    # they cannot be told another.
    refuse_long_keep_alive: false
    # Response Information goes to clients that did not ask for it.
    always_return_response_info: false

# Limits that protect the broker.
limits:
  # Clients that may be connected at a time. A lower limit disconnects nobody. Use a whole number from 1 to
  # 9223372036854775807, or none.
  maximum_clients: none
  # Subscriptions a client may have. Use a whole number from 1 to 2147483647.
  maximum_subscriptions_per_client: 1000000
  # How many topics a request for the last messages of each topic may cover. Each takes about 200 bytes of
  # memory while the request runs. A larger request is refused. Use a whole number from 1 to 2147483647.
  maximum_history_topics: 250000
  # What queues and buffers of all clients may hold together. Near it new connections are refused and
  # publishers slowed down, at it queues no longer grow. Use a size from 1MiB to 9223372036854775807B, like
  # 64KiB or 1MiB, or none.
  memory_budget: none
  # Time for a client from being accepted to the end of its CONNECT. Waiting for its turn to log in does not
  # count. Use a duration from 1ms to 1h, like 10s, 5m or 1h30m.
  connect_timeout: 10s
  # The largest packet before a client is admitted. Use a size from 16B to 268435460B, like 64KiB or 1MiB.
  maximum_connect_packet_size: 64KiB
  # Bytes that may wait for a slow connection. Beyond half of them QoS 1 and 2 wait in the queue, beyond all
  # of them QoS 0 is dropped. Use a size from 1KiB to 2147483647B, like 64KiB or 1MiB.
  maximum_client_writes_pending: 4MiB
  # Connections that a user name may have at a time. More are refused with 0x97, of 3.x with return code 3.
  # Use a whole number from 1 to 2147483647, or none.
  connections_per_user: none
  # Connections from an address at a time; of IPv6 from a network /64. Refused in the same way. As many more,
  # but at least 64, may be before their CONNECT; not given, half of the open files. Beyond that they are
  # closed at once. Use a whole number from 1 to 2147483647, or none.
  connections_per_address: none
  # Connections of a listener at a time, unless its maximum_connections says otherwise. Refused in the same
  # way. Use a whole number from 1 to 2147483647, or none.
  connections_per_listener: none
  # CONNECTs from an address. More are refused with 0x9F, of 3.x with return code 3.
  connect_rate:
    # CONNECTs per second, on average. Use a whole number from 1 to 2147483647, or none.
    per_second: none
    # How many may come at once after a silence; second: as many as in a second. Use a whole number from 1 to
    # 2147483647, or second.
    burst: second
  # Messages that a client publishes.
  message_rate:
    # Messages per second, on average. Use a whole number from 1 to 2147483647, or none.
    per_second: none
    # How many may come at once after a silence; second: as many as in a second. Use a whole number from 1 to
    # 2147483647, or second.
    burst: second
  # Bytes that a client sends, with publish_too_fast throttle; else the topics and payloads that it publishes.
  byte_rate:
    # Bytes per second, on average. Use a size from 1B to 9223372036854775807B, like 64KiB or 1MiB, or none.
    per_second: none
    # How many may come at once after a silence; second: as many as in a second. Use a size from 1B to
    # 9223372036854775807B, like 64KiB or 1MiB, or second.
    burst: second
  # What happens to a client beyond message_rate or byte_rate: it is read less, so that nothing is lost; its
  # messages are refused with 0x97, where QoS 0 is dropped and 3.x clients are disconnected for others; or it
  # is disconnected with 0x96. Use throttle, reject or disconnect.
  publish_too_fast: throttle
  # Levels that a topic or filter may have. Refused with 0x90 or 0x8F. Use a whole number from 1 to
  # 2147483647, or none.
  topic_levels: none
  # Bytes that a topic or filter may have. Refused with 0x90 or 0x8F. Use a whole number from 1 to 2147483647,
  # or none.
  topic_bytes: none
  # Filters that nobody may subscribe to, such as one that matches everything. They are meant as they are
  # written: access rules say who may receive what. Refused with 0x80. Use topic filters like #, without
  # $share.
  #refused_filters: []
  # A ban for a while for clients that connect too often: for client identifier, user name and address
  # together.
  flapping:
    # How often a client may connect within the window. Use a whole number from 1 to 2147483647, or off.
    count: "off"
    # The window. Use a duration from 1s to 1d, like 10s, 5m or 1h30m.
    window: 1m
    # How long the ban lasts. It ends with the broker, too. Use a duration from 1s to 365d, like 10s, 5m or
    # 1h30m.
    ban: 5m
  # The most that is read from a connection at a time. Use a size from 512B to 1GiB, like 64KiB or 1MiB.
  read_buffer_size: 256KiB
  # Bytes gathered for a client before they are written within a batch. Use a size from 512B to 1GiB, like
  # 64KiB or 1MiB.
  write_buffer_size: 256KiB

# How sessions and shared subscriptions work.
sessions:
  # Whether a client may resume a session that another user name created.
  open_to_any_user: false
  # How the member of a shared subscription is picked for a message. Use round_robin, random, sticky,
  # hash_client or hash_topic.
  shared_strategy: round_robin
  # After which time a message is sent again to a connected 3.x client that has not acknowledged it. MQTT 5.0
  # forbids it. Use a duration from 1s to 1d, like 10s, 5m or 1h30m, or never.
  retry_interval: never
  # How long clients may take to come back after a restart, before their Will Messages are published. Use a
  # duration from 1s to 1d, like 10s, 5m or 1h30m.
  will_restart_delay: 1m

# Bounds of what waits for a client that is slow or away.
queues:
  # Messages that may wait for a session that ends with its connection. Use a whole number from 1 to
  # 2147483647.
  maximum_messages: 1000
  # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  maximum_bytes: 64MiB
  # Messages that may wait for a session that outlives its connection. Use a whole number from 1 to
  # 2147483647.
  durable_maximum_messages: 100000
  # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  durable_maximum_bytes: 256MiB
  # How long a message of QoS 1 or 2 may wait for such a session. It is dropped as expired when its queue is
  # read or needs room, and no receiver of MQTT 5.0 is told a longer Message Expiry Interval. Use a duration
  # from 1s to 49710d6h28m15s, like 10s, 5m or 1h30m, in whole seconds, or none.
  durable_maximum_age: none
  # Messages that may wait for all sessions together, as far as their queues were used since the start. At it
  # the policy decides for every queue that is not empty. Their size is bounded by limits.memory_budget and
  # store.maximum_bytes. Use a whole number from 1 to 9223372036854775807, or none.
  total_maximum_messages: none
  # What happens when a queue is full and holds no QoS 0 message to drop: the new message is dropped; the
  # oldest is; the client is disconnected; or the publisher is refused before anybody gets the message. Use
  # drop_newest, drop_oldest, disconnect or reject_publish.
  policy: drop_newest
  # Whether QoS 0 messages wait for durable sessions that are offline.
  qos0_messages: false

# What outlives the process: sessions that outlive their connection, what is queued for them, and retained
# messages.
store:
  # Where it is kept: in the directory store of the data directory by pebble, bolt or badger, in a Redis
  # server, or nowhere but in memory, which ends with the process. What one engine has written another does
  # not read. Use pebble, bolt, badger, redis or none.
  engine: pebble
  # What acknowledgements wait for that promise to keep something: fsync, that it is on the disk and survives
  # a crash of the machine; os, that the operating system has it and it survives a crash of the broker; none,
  # nothing. Use fsync, os or none.
  durability: fsync
  # Whether MQTT 5.0 clients are told what holds for them, in the user property durability of CONNACK.
  announce_durability: false
  # Of engine pebble: how large its files may be. Beyond that what needs space is refused as if the disk were
  # full: 0x97 for MQTT 5.0, the end of the connection for 3.x. Use a size from 64MiB to 9223372036854775807B,
  # like 64KiB or 1MiB, or none.
  maximum_bytes: none
  # Other durabilities for messages of some topics. The first rule that matches counts, also against a
  # listener's.
  #topics:
    # All keys of one rule:
    #   # Which topics. Use a topic filter like sensors/#.
    # - filter: ""
    #   # What acknowledgements of their messages wait for. Use fsync, os or none.
    #   durability: fsync
  # Of engine redis: where it is, like redis://user:password@localhost:6379/0, rediss:// or unix://. For Redis
  # Cluster and Sentinel see docs/databases.md. It appears in no log and no output. Use a text, and only one
  # of redis_url and redis_url_file.
  #redis_url: ""
  # File with one line, the value of redis_url.
  #redis_url_file: ""
  # Of engine redis: what the names of the keys begin with. Two brokers on one prefix are kept apart.
  redis_prefix: linnet
  # Mosquitto's file mosquitto.db, which a new store begins with: retained messages, sessions and what is
  # queued for them. A store that was used is not changed.
  #mosquitto_db: ""

# Topics whose messages are kept in the store, for those who subscribe or ask later. See docs/history.md.
#history:
  # All keys of one history:
  #   # What the store, the log and metrics call it. With another name it begins empty. Use at most 64
  #   # letters, digits, dots, underscores and hyphens.
  # - name: ""
  #   # Topics whose messages it keeps, unless an earlier entry does. Use topic filters like sensors/#,
  #   # without $share.
  #   filters: []
  #   # Its bounds, all of which hold.
  #   keep:
  #     # How long a message is kept. Use a duration from 1s to 36500d, like 10s, 5m or 1h30m, in whole
  #     # seconds, or none.
  #     age: none
  #     # How much is kept, before the store compresses it. The oldest messages go first. Use a size from
  #     # 64KiB to 1048576GiB, like 64KiB or 1MiB.
  #     bytes: 1GiB
  #     # How many messages of each topic are kept. Use a whole number from 1 to 2147483647, or none.
  #     messages: none

# Messages that are published later. See docs/history.md.
delayed:
  # Whether a message to $delayed/60/a/b is published to a/b after 60 seconds; else that is an ordinary topic.
  enabled: true
  # How many may wait. Publishers of more are refused. Use a whole number from 1 to 100000000.
  maximum_messages: 100000
  # How much may wait. Publishers of more are refused. Use a size from 1KiB to 1048576GiB, like 64KiB or 1MiB.
  maximum_bytes: 64MiB
  # How many delayed messages one user may have pending. Clients without a user name are counted by client
  # identifier. Use a whole number from 1 to 100000000, or none.
  maximum_messages_per_publisher: none
  # The total size of the delayed messages that one user may have pending. Use a size from 1KiB to 1048576GiB,
  # like 64KiB or 1MiB, or none.
  maximum_bytes_per_publisher: none

# Machines that keep one store together, so that any of them may be lost. See docs/cluster.md.
cluster:
  # Host and port at which the other machines reach this one, and its name among them. Not given: this broker
  # is alone. Use host:port.
  #address: ""
  # Where this machine listens for the others. Not given: at address, or at its port on all addresses of this
  # machine if that is a name. Use host:port.
  #listen: ""
  # Addresses of all machines of the cluster, the same on each. Use addresses like a.example:7401.
  #machines: []
  # File with this machine's certificate, which names the host of its address, made by "linnet certs
  # --machine". Without it only loopback addresses work.
  #cert_file: ""
  # File with the certificate's private key.
  #key_file: ""
  # File with the authority that has signed the certificates of all machines.
  #ca_file: ""

# Brokers that share the load, and are one broker to their clients. See docs/members.md.
members:
  # What this member is called, the same on all machines of its cluster. Not given: this broker is no member.
  # Use at most 32 small letters, digits and hyphens.
  #name: ""
  # Host and port at which other members reach this machine. Not given: this member's address in others, if it
  # has only one. Use host:port.
  #address: ""
  # Where this machine listens for other members. Not given: at address, or at its port on all addresses of
  # this machine if that is a name. Use host:port.
  #listen: ""
  # All other members. This one may be listed, too, so that the list is the same everywhere. What waits for a
  # member that a reload takes out is dropped.
  #others:
    # All keys of one member:
    #   # Its members.name. Use at most 32 small letters, digits and hyphens.
    # - name: ""
    #   # The members.address of each of its machines. Use addresses like b.example:7402.
    #   addresses: []
  # File with this machine's certificate, which names the host of its address, made by "linnet certs
  # --machine". Without it only loopback addresses work.
  #cert_file: ""
  # File with the certificate's private key.
  #key_file: ""
  # File with the authority that has signed the certificates of all members.
  #ca_file: ""
  # Whether a client is refused that asks for a durable session which a member that is away may have. Else it
  # gets a new one, which is merged later, and a QoS 2 message may then come twice.
  refuse_while_away: false
  # Bounds of what waits for each member that is away or slow. Together they also get at most half of the free
  # disk, but each at least 16 MiB of it. Then messages are dropped and counted, first those that the member
  # had no subscriber for.
  queue:
    # Messages that may wait. Use a whole number from 1 to 2147483647.
    maximum_messages: 10000000
    # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
    maximum_bytes: 10GiB

# Messages to $SYS/broker/connection/clients/ and a client identifier, when a client has come or gone. Only
# access rules let clients read them.
notices:
  # Whether they are sent.
  enabled: false
  # Their QoS. Use a whole number from 0 to 2.
  qos: 0
  # Whether the last one of each client is retained.
  retain: false
  # Whether they name the user.
  username: false
  # Whether they name the address.
  remote: false
  # Whether they say why the connection ended.
  reason: false

# What clients that were written for EMQX expect. See docs/coming-from-emqx.md.
emqx:
  # Whether clients get $queue/ subscriptions, the topics below $SYS/brokers, and what the other keys here
  # say.
  enabled: false
  # The level after $SYS/brokers. Use a name like emqx@127.0.0.1.
  node: "emqx@127.0.0.1"
  # What is published about clients below $SYS/brokers. Only access rules let clients read it. Not given:
  # connected and disconnected. Use connected, disconnected, subscribed, unsubscribed or none.
  #events: []
  # Other names for the topics of clients. Only the first rule whose filter matches is tried.
  #rewrite:
    # All keys of one rule:
    #   # Which packets it is for. Use all, publish or subscribe.
    # - action: all
    #   # Which topics. Use a topic filter like old/#.
    #   filter: ""
    #   # A topic that it does not match stays as it is. Use a regular expression like ^old/(.+)$.
    #   match: ""
    #   # The new topic, with $1 to $9 for the groups of match, ${clientid} and ${username}. Use a topic like
    #   # new/$1.
    #   to: ""
  # Subscriptions that each client gets when it connects, if the access rules allow them.
  #subscriptions:
    # All keys of one subscription:
    #   # The filter, with ${clientid}, ${username}, ${host} and ${port} of the client. Use a topic filter like
    #   # commands/${clientid}.
    # - filter: ""
    #   # Its highest QoS. Use a whole number from 0 to 2.
    #   qos: 0
    #   # Whether the client's own messages are left out.
    #   no_local: false
    #   # Whether messages keep their retain flag.
    #   retain_as_published: false
    #   # Retained messages are sent each time (0), if the subscription is new (1), or never (2). Use a whole
    #   # number from 0 to 2.
    #   retain_handling: 0

# Whether the broker is aware of Sparkplug: it retains births below $sparkplug/certificates/, and gives an
# NDEATH the time of its delivery. See docs/sparkplug.md.
sparkplug: false

# Topics with binary payloads, so that the dashboard, rules and bridges can read them. See docs/payloads.md.
#payloads:
  # All keys of one entry:
  #   # Topics whose payloads have this format. Use topic filters like sensors/#, without $share.
  # - filters: []
  #   # How they are encoded. Not given: protobuf, if there is a schema_file. Use cbor, msgpack, protobuf or
  #   # sparkplug.
  #   format: ""
  #   # For protobuf: a .proto file, with its imports in the same directory, or a descriptor set.
  #   schema_file: ""
  #   # The type of the payloads. Not given: the only one in the schema. Use a name like plant.Reading.
  #   message: ""

# HTTP addresses that events are posted to, in batches. See docs/webhook.md.
#webhooks:
  # All keys of one webhook:
  #   # Where batches are posted. Use an http or https URL.
  # - url: ""
  #   # What is posted. Not given: all but started, by which the broker says that it begins and nobody is
  #   # connected. Use started, connected, disconnected, subscribed, unsubscribed or published.
  #   events: []
  #   # Topics whose messages are posted. Not given: none are. Use topic filters like alarm/#.
  #   filters: []
  #   # Signs each batch, so that the receiver knows whom it is from. It appears in no log and no output. Use
  #   # a text, and only one of secret and secret_file.
  #   secret: ""
  #   # File with one line, the value of secret.
  #   secret_file: ""
  #   # Header of each request, like Authorization: Bearer and a token. It appears in no log and no output.
  #   # Use a text, and only one of header and header_file.
  #   header: ""
  #   # File with one line, the value of header.
  #   header_file: ""
  #   # Events that wait at most; what comes then is dropped and counted. Use a whole number from 1 to
  #   # 10000000.
  #   queue_size: 10000
  #   # Events in one request at most. Use a whole number from 1 to 100000.
  #   batch_size: 100
  #   # How long the first event of a batch waits for others. Use a duration from 1ms to 1m, like 10s, 5m or
  #   # 1h30m.
  #   batch_delay: 100ms
  #   # How often an event is sent that causes an error, before it is put aside. While the receiver is away,
  #   # or its address or the login is wrong, events wait. Use a whole number from 1 to 1000.
  #   attempts: 8

# Systems that messages are forwarded to, each with a durable queue; of another MQTT broker also taken from.
# See docs/bridges.md.
#bridges:
  # All keys of one bridge:
  #   # What it is called in commands, metrics and the log. What waits is found by it after a restart: a
  #   # bridge with another name begins with an empty queue. Use at most 64 letters, digits, dots, underscores
  #   # and hyphens.
  # - name: ""
  #   # Topics whose messages are forwarded. A bridge to an MQTT broker has mqtt.topics. Use topic filters
  #   # like sensors/#, without $share.
  #   filters: []
  #   # Events that are forwarded, but not to an MQTT broker: those of clients, and started, by which the
  #   # broker says that it begins and nobody is connected. Not given: none. Use started, connected,
  #   # disconnected, subscribed or unsubscribed.
  #   events: []
  #   # How many bridges a message may take on its way, with this one. 1 leaves out what came by another
  #   # bridge, so that three and more brokers can each have a bridge to all others. Use a whole number from 1
  #   # to 100, or any.
  #   hops: any
  #   # Messages that the target may have at a time without having acknowledged them. After a crash so many
  #   # may reach it twice. Use a whole number from 1 to 65535.
  #   window: 10000
  #   # Bounds of what waits for the target while it is slow or away.
  #   queue:
  #     # Messages that may wait. Use a whole number from 1 to 2147483647.
  #     maximum_messages: 1000000
  #     # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  #     maximum_bytes: 1GiB
  #     # What happens when the queue is full: the new message is dropped; the oldest is; or the publisher is
  #     # refused before anybody gets the message. Use drop_newest, drop_oldest or reject_publish.
  #     policy: drop_oldest
  #     # Whether messages of QoS 0 wait as those of QoS 1 do. Else they are forwarded only while the target
  #     # takes them.
  #     qos0_messages: true
  #   # What becomes of messages that the target does not take. See docs/bridges.md.
  #   refused:
  #     # How often a message is sent that fails for no known reason. It is put aside then only if the target
  #     # takes another one meanwhile. Use a whole number from 2 to 100.
  #     tries: 10
  #     # Refused messages that are kept. Beyond that the oldest are discarded, except suspects, and unless
  #     # the target refuses every message: then the bridge waits. Use a whole number from 0 to 1000000.
  #     maximum_messages: 10000
  #     # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  #     maximum_bytes: 64MiB
  #     # Where each refused message is published, too, as JSON with the reason. Another bridge can take it
  #     # from there to a file or any other target. Use a topic like refused/warehouse, without wildcards,
  #     # that does not begin with $.
  #     topic: ""
  #   # The target is an MQTT broker. See docs/bridge-mqtt.md.
  #   mqtt:
  #     # Where the broker is: mqtt://host:1883, mqtts://host:8883, ws://host/mqtt, wss://host/mqtt,
  #     # quic://host:14567 or unix:///path. Of several the first that answers is used, and left again when
  #     # one before it does. Use addresses like mqtt://host:1883.
  #     addresses: []
  #     # Whether all addresses are equal: a connection stays where it is, and the next begins with the
  #     # address behind it.
  #     round_robin: false
  #     # What is shared. The first that matches a message counts.
  #     topics: []
  #     # Client identifier there, which no other client of that broker may have. Not given: the name of this
  #     # machine, a dot and the name of the bridge.
  #     client_id: ""
  #     # User name there.
  #     username: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of password and
  #     # password_file.
  #     password: ""
  #     # File with one line, the value of password.
  #     password_file: ""
  #     # Certificates for mqtts, wss and quic.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #     # Address of this machine to connect from. Not given: the system's choice. Use an IP address.
  #     local_address: ""
  #     # Version of MQTT. auto: 5.0, or 3.1.1 with a broker that refuses it. Use auto, 5.0, 3.1.1 or 3.1.
  #     version: auto
  #     # Whether MQTT 3 tells that a bridge connects, by which many brokers send nothing back to it and leave
  #     # retained messages retained. If that is refused, the bridge connects without.
  #     announce: true
  #     # Whether the other broker forgets the subscriptions when the connection ends, and so all messages
  #     # until the next one.
  #     clean_start: false
  #     # How long a broker of MQTT 5.0 keeps them for a bridge that is away. Use a duration from 1s to
  #     # 49710d6h28m15s, like 10s, 5m or 1h30m, in whole seconds, or never.
  #     session_expiry: never
  #     # How long the connection may be silent before it is given up. Use a duration from 5s to 18h12m15s,
  #     # like 10s, 5m or 1h30m, in whole seconds.
  #     keep_alive: 1m
  #     # How long an attempt to connect may take. Use a duration from 1ms to 1h, like 10s, 5m or 1h30m.
  #     timeout: 30s
  #     # Shortest pause between attempts to connect. The pauses grow and are random, so that many bridges do
  #     # not come back at once. Use a duration from 1ms to 1h, like 10s, 5m or 1h30m.
  #     retry_minimum: 1s
  #     # Longest pause. If it is the shortest too, all are so long. Use a duration from 1ms to 2h, like 10s,
  #     # 5m or 1h30m.
  #     retry_maximum: 30s
  #     # automatic: the connection is made again whenever it ends. lazy: it lasts only while there is
  #     # something to send. once: it stays away when it has ended. Use automatic, lazy or once.
  #     start: automatic
  #     # With lazy: how long the connection lasts when there is nothing to send. Use a duration from 1s to
  #     # 1d, like 10s, 5m or 1h30m.
  #     idle_timeout: 1m
  #     # Messages that a broker of MQTT 5.0 may send before the first of them is stored here. Those that the
  #     # bridge sends are bounded by window. Use a whole number from 1 to 65535.
  #     receive_maximum: 65535
  #     # Largest packet to send, for a broker of MQTT 3; those of 5.0 say it themselves. What is larger is
  #     # dropped, counted and logged. Use a size from 20B to 268435460B, like 64KiB or 1MiB, or off.
  #     maximum_packet_size: "off"
  #     # Whether retained messages are retained there, too.
  #     retain: true
  #     # Whether the bridge ends subscriptions there, as an earlier configuration may have left them, to
  #     # topics that only go out now.
  #     unsubscribe: true
  #     # Where a retained message says whether the bridge is connected, 1 or 0: in both brokers, only in this
  #     # one, or nowhere. Use both, here or off.
  #     state: both
  #     # Its topic. Not given: $SYS/broker/connection/CLIENT_ID/state. Use a topic.
  #     state_topic: ""
  #   # The target is Apache Kafka. See docs/bridge-kafka.md.
  #   kafka:
  #     # Some of the brokers of the cluster; they tell of the others. Use addresses like kafka1:9092.
  #     brokers: []
  #     # Topic in Kafka. It may have places like ${topic[0]}, see docs/bridge-kafka.md; a slash becomes a
  #     # dot. Use a name like mqtt.
  #     topic: mqtt
  #     # Key of the records. Those with the same key stay in their order. Use a text like ${client_id}.
  #     key: "${client_id}"
  #     # Value of the records: the payload as it was published, with the rest in headers; the JSON of
  #     # webhooks; or that of comqtt. Use raw, json or comqtt.
  #     format: raw
  #     # Value of the records with places, in the place of a format. Use a text like {"temp":
  #     # ${payload.temp}}.
  #     payload: ""
  #     # Whether Kafka is asked to create topics that are missing.
  #     create_topics: false
  #     # User name in Kafka. Not given: the bridge does not log in.
  #     username: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of password and
  #     # password_file.
  #     password: ""
  #     # File with one line, the value of password.
  #     password_file: ""
  #     # How the bridge logs in (SASL), which Kafka must know for that user. Use scram-sha-512,
  #     # scram-sha-256, plain or aws-msk-iam.
  #     mechanism: scram-sha-512
  #     # Compression of the records. Not all services and consumers take each kind. Use none, gzip, snappy,
  #     # lz4 or zstd.
  #     compression: none
  #     # How long the first record of a batch waits for others. Use a duration from 1ms to 1m, like 10s, 5m
  #     # or 1h30m.
  #     linger: 5ms
  #     # Largest record. What is larger is put aside. The topic's max.message.bytes in Kafka must be as high.
  #     # Use a size from 1KiB to 64MiB, like 64KiB or 1MiB.
  #     maximum_message_size: 1MiB
  #     # Whether connections are made with TLS.
  #     encrypted: false
  #     # Certificates, if the connections are encrypted.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # The target is RabbitMQ. See docs/bridge-rabbitmq.md.
  #   rabbitmq:
  #     # Nodes of RabbitMQ, of which the first that answers is used. Use addresses like rabbit1:5672.
  #     addresses: []
  #     # Virtual host in RabbitMQ. Use a text like /.
  #     virtual_host: /
  #     # Exchange that gets the messages. It must exist. An empty text is the default exchange, where the
  #     # routing key is the name of a queue. Use a name like amq.topic.
  #     exchange: amq.topic
  #     # Routing key. It may have places like ${topic[0]}, see docs/bridge-rabbitmq.md; in ${topic} a slash
  #     # becomes a dot. Use a text like ${topic}.
  #     routing_key: "${topic}"
  #     # Whether a message that no queue takes counts as refused, and is logged. Else it counts as forwarded.
  #     mandatory: true
  #     # Body of the messages: the payload as it was published, with the rest in headers; or the JSON of
  #     # webhooks. Use raw or json.
  #     format: raw
  #     # Body of the messages with places, in the place of a format. Use a text like {"temp":
  #     # ${payload.temp}}.
  #     payload: ""
  #     # User name in RabbitMQ. Not given: the certificate in tls logs in.
  #     username: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of password and
  #     # password_file.
  #     password: ""
  #     # File with one line, the value of password.
  #     password_file: ""
  #     # Whether connections are made with TLS.
  #     encrypted: false
  #     # Certificates, if the connections are encrypted.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # The target is Apache RocketMQ. See docs/bridge-rocketmq.md.
  #   rocketmq:
  #     # Proxies of RocketMQ 5, of which the first that answers is used. Use addresses like rocketmq1:8081.
  #     endpoints: []
  #     # Namespace of the topics, where RocketMQ has several.
  #     namespace: ""
  #     # Topic in RocketMQ, of type FIFO or NORMAL. It must exist. It may have places like ${topic[0]}, see
  #     # docs/bridge-rocketmq.md; a slash becomes a hyphen. Use a name like mqtt.
  #     topic: mqtt
  #     # Messages of one group stay in their order. It may have places. Use a text like ${client_id}.
  #     message_group: "${client_id}"
  #     # Tag, by which consumers choose. It may have places. Use a text like ${topic[0]}.
  #     tag: ""
  #     # Keys, by which RocketMQ's tools find messages, with spaces between them. It may have places. Use a
  #     # text like ${client_id}.
  #     keys: ""
  #     # Body of the messages: the payload as it was published, with the rest in properties; or the JSON of
  #     # webhooks. Use raw or json.
  #     format: raw
  #     # Body of the messages with places, in the place of a format. Use a text like {"temp":
  #     # ${payload.temp}}.
  #     payload: ""
  #     # User in RocketMQ. Not given: no login.
  #     access_key: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of secret_key and
  #     # secret_key_file.
  #     secret_key: ""
  #     # File with one line, the value of secret_key.
  #     secret_key_file: ""
  #     # Whether connections are made with TLS.
  #     encrypted: false
  #     # Certificates, if the connections are encrypted.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # The target is an HTTP service. See docs/bridge-http.md.
  #   http:
  #     # Where requests go. Path and query may have places like ${topic[1]}, see docs/templates.md. Use an
  #     # http or https URL without places in its host.
  #     url: ""
  #     # File with one line, the value of url, for an address that has a secret in it.
  #     url_file: ""
  #     # Method of the requests. Use POST, PUT, PATCH, DELETE, GET or a place.
  #     method: POST
  #     # Headers of the requests; their values may have places. Secrets belong into header_file. Use lines in
  #     # quotes like "X-Device: ${client_id}".
  #     headers: []
  #     # What is sent of a message, with places. Not given: the JSON of webhooks. Use a text like {"text":
  #     # ${payload}}.
  #     body: ""
  #     # Format of body, which says how values are escaped. With auto a body that begins with a brace or
  #     # bracket is json, any other text. Use auto, json, json_lines, line_protocol, form or text.
  #     format: auto
  #     # JSON around the bodies of several messages. Not given: a body in JSON has a request of its own. Use
  #     # a text like {"rows": [${bodies}]}.
  #     batch: ""
  #     # What is read of answers that are JSON, for receivers that tell of failures with a status of 200.
  #     answer:
  #       # Where the answer has a list with a result for each message. Not given: the whole answer is the
  #       # result. Use a path like index.status.
  #       list: ""
  #       # Where a result has its status: one of HTTP, or true or false. Use a path like index.status.
  #       status: ""
  #       # Where a result says what is wrong. Use a path like index.status.
  #       reason: ""
  #       # Where the answer says how many seconds to wait. Use a path like index.status.
  #       retry_after: ""
  #     # Signs each batch, so that the receiver knows whom it is from. It appears in no log and no output.
  #     # Use a text, and only one of secret and secret_file.
  #     secret: ""
  #     # File with one line, the value of secret.
  #     secret_file: ""
  #     # Header of each request, like Authorization: Bearer and a token. It appears in no log and no output.
  #     # Use a text, and only one of header and header_file.
  #     header: ""
  #     # File with one line, the value of header.
  #     header_file: ""
  #     # Login by the client credentials of OAuth 2.
  #     oauth:
  #       # Where the provider gives tokens. Use an http or https URL.
  #       token_url: ""
  #       # What the provider calls the broker.
  #       client_id: ""
  #       # Its secret. It appears in no log and no output. Use a text, and only one of client_secret and
  #       # client_secret_file.
  #       client_secret: ""
  #       # File with one line, the value of client_secret.
  #       client_secret_file: ""
  #       # Scopes to ask for. Use .
  #       scopes: []
  #       # Audience to ask for, if the provider needs one.
  #       audience: ""
  #       # File of authorities in PEM that the provider's certificate is verified by. Not given: the
  #       # system's.
  #       ca_file: ""
  #     # Certificates, for an https address.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #     # Messages and events in one request at most. Use a whole number from 1 to 10000.
  #     batch_size: 100
  #     # How long the first of a batch waits for others. Use a duration from 1ms to 1m, like 10s, 5m or
  #     # 1h30m.
  #     batch_delay: 100ms
  #     # How long the receiver has for a request. While it is slow with all messages, that doubles, up to two
  #     # minutes. Use a duration from 100ms to 1h, like 10s, 5m or 1h30m.
  #     timeout: 10s
  #     # How often an event in the JSON of webhooks is sent that causes an error, before it is put aside.
  #     # With unlimited that happens only if the receiver takes others. While it is away, or its address or
  #     # the login is wrong, events wait. Use a whole number from 1 to 1000, or unlimited.
  #     attempts: unlimited
  #   # The target is a table in PostgreSQL, MySQL or MariaDB. See docs/bridge-sql.md.
  #   sql:
  #     # Where it is, like postgres://user:password@host/database or, also for MariaDB,
  #     # mysql://user:password@host/database. It appears in no log and no output. Use a text, and only one of
  #     # url and url_file.
  #     url: ""
  #     # File with one line, the value of url.
  #     url_file: ""
  #     # What is run for each message. Names in ${} become parameters, see docs/bridge-sql.md. Use a
  #     # statement like INSERT INTO readings (at, topic, value) VALUES (${at}, ${topic}, ${payload}).
  #     statement: ""
  #     # Rows in one transaction at most. Use a whole number from 1 to 65535.
  #     batch_size: 1000
  #     # How long a transaction may take before it is tried again. Use a duration from 1s to 1h, like 10s, 5m
  #     # or 1h30m.
  #     timeout: 1m
  #   # The target is a directory, in whose files each message is a line. See docs/bridge-file.md.
  #   file:
  #     # Directory that the files are in. It is made if it is missing.
  #     directory: ""
  #     # What their names begin with; the time follows. Values from messages never name another directory.
  #     # Not given: the name of the bridge. Use a text like ${topic[1]}.
  #     name: ""
  #     # What a line has, in JSON. Not given: the JSON of webhooks. Use a text like {"temp":
  #     # ${payload.temp}}.
  #     payload: ""
  #     # Size at which a new file is begun. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  #     maximum_size: 100MiB
  #     # Age at which a new file is begun. Use a duration from 1m to 365d, like 10s, 5m or 1h30m.
  #     maximum_age: 1d
  #     # How many files of one name are kept. The oldest are removed. Use a whole number from 1 to 1000000.
  #     maximum_files: 30
  #     # How many names there may be. Messages with one more are put aside. Use a whole number from 1 to
  #     # 1000000.
  #     maximum_names: 1000

# What becomes of messages, by expressions: alarms, other topics, other units. See docs/rules.md.
#rules:
  # All keys of one rule:
  #   # What it is called in commands, metrics and the log. What waits is found by it after a restart. Use at
  #   # most 64 letters, digits, dots, underscores and hyphens.
  # - name: ""
  #   # Whether it runs. One that does not is still checked, and can be tried.
  #   enabled: true
  #   # Topics whose messages the rule looks at. Use topic filters like sensors/#, without $share.
  #   filters: []
  #   # Which of them go on: an expression that is true or false. Not given: all. Use an expression like
  #   # payload.temp > 30.
  #   when: ""
  #   # The payload with which they go on: an expression. Not given: as it came. Use an expression like
  #   # payload.temp * 1.8 + 32.
  #   value: ""
  #   # A list, each element of which goes on as the payload of a message of its own: an expression. Use an
  #   # expression like payload.values.
  #   split: ""
  #   # Whether value or split gives whole messages, like {topic: "a/b", payload: 1, retain: true}, instead of
  #   # payloads. See docs/rules.md.
  #   envelope: false
  #   # Sums messages up: one goes on at the end of each such span of the clock. Expressions name
  #   # window.count, window.average(payload) and the like. Use a duration from 1s to 31d, like 10s, 5m or
  #   # 1h30m, in whole seconds, or off.
  #   window: "off"
  #   # How often a window ends, if windows are to overlap. It goes into window at most 60 times. Use a
  #   # duration from 1s to 31d, like 10s, 5m or 1h30m, in whole seconds, or window.
  #   every: window
  #   # For what windows, and functions like changed(), remember things separately: an expression. Not given:
  #   # for each topic. Use an expression like topic[1].
  #   per: ""
  #   # Topics whose last messages latest() knows, besides those that it names in quotes. Not given: those of
  #   # filters. Use topic filters like limits/+, without $share.
  #   watch: []
  #   # Turns the rule around: the last message of a topic goes on when no further one has come for so long.
  #   # Use a duration from 1s to 31d, like 10s, 5m or 1h30m, in whole seconds, or off.
  #   silence: "off"
  #   # Limits on the state of windows, silence, and functions like changed() and latest().
  #   state:
  #     # How many topics, or values of per, the rule has state for. At the limit, messages with a new key
  #     # fail and an alarm is raised. Use a whole number from 1 to 100000000.
  #     maximum_keys: 10000
  #     # How long a key must have been unused before a new one may replace it. Keys expire only when there is
  #     # no room. Use a duration from 1s to 366d, like 10s, 5m or 1h30m, in whole seconds.
  #     idle_timeout: 1h
  #   # Where they go, all of them to each. The rule takes the next when all targets have the one before.
  #   to: []
  #   # Bounds of what waits for a target that is slow or away.
  #   queue:
  #     # Messages that may wait. Use a whole number from 1 to 2147483647.
  #     maximum_messages: 1000000
  #     # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  #     maximum_bytes: 1GiB
  #     # What happens when the queue is full: the new message is dropped, or the oldest. Use drop_newest or
  #     # drop_oldest.
  #     policy: drop_oldest
  #     # Whether messages of QoS 0 wait as those of QoS 1 do. Else they are forwarded only while the target
  #     # takes them.
  #     qos0_messages: true
  #   # What becomes of messages that a target does not take. See docs/bridges.md.
  #   refused:
  #     # How often a message is sent that fails for no known reason. It is put aside then only if the target
  #     # takes another one meanwhile. Use a whole number from 2 to 100.
  #     tries: 10
  #     # Refused messages that are kept. Beyond that the oldest are discarded, except suspects, and unless
  #     # the target refuses every message: then the bridge waits. Use a whole number from 0 to 1000000.
  #     maximum_messages: 10000
  #     # Their size. Use a size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB.
  #     maximum_bytes: 64MiB
  #     # Where each refused message is published, too, as JSON with the reason. Another bridge can take it
  #     # from there to a file or any other target. Use a topic like refused/warehouse, without wildcards,
  #     # that does not begin with $.
  #     topic: ""

# Files and queries that are read into memory, so that rules can look things up. See docs/rules.md.
#tables:
  # All keys of one table:
  #   # What rules call it, like lookup("devices", client_id). Use at most 64 letters, digits, dots,
  #   # underscores and hyphens.
  # - name: ""
  #   # A file in CSV, with the names of its columns in the first line, or in JSON. It is read again when it
  #   # changes.
  #   file: ""
  #   # The column by which rows are found. Not given: the first. Use the name of a column.
  #   key: ""
  #   # The decimal mark of numbers in a CSV file. The other mark then separates thousands. Default: detected
  #   # from the cells. Use point or comma.
  #   decimal_mark: ""
  #   # Columns of a CSV file whose cells stay strings even if they look like numbers, such as version 1.10.
  #   # Use names of columns like firmware.
  #   string_columns: []
  #   # Instead of file: a database, like postgres://user:password@host/database or
  #   # mysql://user:password@host/database. It appears in no log and no output. Use a text, and only one of
  #   # url and url_file.
  #   url: ""
  #   # File with one line, the value of url.
  #   url_file: ""
  #   # With url: what gives the rows. Use a query like SELECT id, room FROM devices.
  #   query: ""
  #   # With url: how often the query is run. Use a duration from 1s to 31d, like 10s, 5m or 1h30m, in whole
  #   # seconds.
  #   refresh: 1m

# Systems whose records become messages: Kafka, and services that post. See docs/sources.md.
#sources:
  # All keys of one source:
  #   # What it is called in metrics and the log, and the path that services post to. How far it has come is
  #   # found by it: a source with another name begins anew. Use at most 64 letters, digits, dots, underscores
  #   # and hyphens.
  # - name: ""
  #   # Topic of its messages, with places. Use a topic like orders/${key}.
  #   publish: ""
  #   # Topics that publish may give. It is needed if the first level comes from the records. Use topic
  #   # filters like devices/#.
  #   within: []
  #   # Payload of its messages, with places. Not given: the record's value, or the body of the post. Use a
  #   # text like {"temp": ${payload.temp}}.
  #   payload: ""
  #   # QoS with which they are published. Only with 2 does no subscriber get one twice. Use a whole number
  #   # from 0 to 2.
  #   qos: 2
  #   # Whether they are retained.
  #   retain: false
  #   # The source reads topics of Apache Kafka.
  #   kafka:
  #     # Some of the brokers of the cluster; they tell of the others. Use addresses like kafka1:9092.
  #     brokers: []
  #     # Topics in Kafka, which are read with all their partitions. Use names like orders.
  #     topics: []
  #     # Where the source begins in a topic that is new to it: at the next record that comes, or at the first
  #     # that Kafka has. Use latest or earliest.
  #     start: latest
  #     # How long in all the source waits for connected subscribers whose queues are full, before
  #     # queues.policy applies to them. Use a duration from 1s to 1d, like 10s, 5m or 1h30m, or off.
  #     maximum_wait: 30s
  #     # User name in Kafka. Not given: the source does not log in.
  #     username: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of password and
  #     # password_file.
  #     password: ""
  #     # File with one line, the value of password.
  #     password_file: ""
  #     # How the source logs in (SASL), which Kafka must know for that user. Use scram-sha-512, scram-sha-256
  #     # or plain.
  #     mechanism: scram-sha-512
  #     # Whether connections are made with TLS.
  #     encrypted: false
  #     # Certificates, if the connections are encrypted.
  #     tls:
  #       # File of authorities in PEM that the other broker's certificate is verified by, or a directory made
  #       # by openssl rehash. Not given: the system's.
  #       ca_file: ""
  #       # Certificate that the bridge shows, with its chain.
  #       cert_file: ""
  #       # Its private key.
  #       key_file: ""
  #       # What the other broker's certificate must be: for the host in the address; for any host; or
  #       # anything, by which whoever sits between the brokers can read and change all. Use host, authority
  #       # or none.
  #       verify: host
  #       # Protocol to ask for in the handshake (ALPN), for brokers that have several at one port.
  #       alpn: ""
  #       # The oldest version of TLS that is accepted. Use 1.2 or 1.3.
  #       minimum_version: "1.2"
  #   # The source takes posts, at the listeners with the protocol sources.
  #   http:
  #     # Header that each post must have, like Authorization: Bearer and a token. It appears in no log and no
  #     # output. Use a text, and only one of header and header_file.
  #     header: ""
  #     # File with one line, the value of header.
  #     header_file: ""
  #     # User name that each post must have, by Basic authentication.
  #     username: ""
  #     # Its password. It appears in no log and no output. Use a text, and only one of password and
  #     # password_file.
  #     password: ""
  #     # File with one line, the value of password.
  #     password_file: ""
  #     # The HMAC-SHA256 that each post must have.
  #     signature:
  #       # Header that has the signature, in hex or Base64. Use a name like X-Hub-Signature-256.
  #       header: ""
  #       # What the sender signs with. It appears in no log and no output. Use a text, and only one of secret
  #       # and secret_file.
  #       secret: ""
  #       # File with one line, the value of secret.
  #       secret_file: ""
  #       # What is signed, with places. Not given: the body. Use a text like
  #       # ${header.X-Timestamp}.${payload}.
  #       signed: ""
  #       # Header with the time of the post in seconds since 1970. One that is more than five minutes off is
  #       # denied. Use a name like X-Timestamp.
  #       timestamp_header: ""
  #     # What identifies a post, with places. One that comes again within a day is not published again. Use a
  #     # text like ${header.X-Request-ID}.
  #     id: ""
  #     # Largest body of a post. Use a size from 1KiB to 32MiB, like 64KiB or 1MiB.
  #     maximum_size: 1MiB

# What is told of alarms, which "linnet alarms" lists.
alarms:
  # Who gets a mail when an alarm begins and when it ends, ten an hour at most: what comes sooner waits for
  # the next.
  mail:
    # Mail server (SMTP). At port 465 TLS comes first, at any other STARTTLS; only a server on this machine is
    # spoken to without. Not given: nobody is told by mail. Use host:port, like smtp.example.com:587.
    #server: ""
    # Address of the sender. Use an address like linnet@example.com.
    #from: ""
    # Who is told. Use addresses like admin@example.com.
    #to: []
    # Login at the server. Not given: none is needed.
    #username: ""
    # Password of the login. It appears in no log and no output. Use a text, and only one of password and
    # password_file.
    #password: ""
    # File with one line, the value of password.
    #password_file: ""
  # Where a notice is posted when an alarm begins and when it ends, ten an hour at most.
  webhook:
    # Address, such as an incoming webhook of Slack or Mattermost. Not given: nothing is posted. Use an http
    # or https URL.
    #url: ""
    # Signs each notice, so that the receiver knows whom it is from. It appears in no log and no output. Use a
    # text, and only one of secret and secret_file.
    #secret: ""
    # File with one line, the value of secret.
    #secret_file: ""
    # Header of each request, like Authorization: Bearer and a token. It appears in no log and no output. Use
    # a text, and only one of header and header_file.
    #header: ""
    # File with one line, the value of header.
    #header_file: ""

# OpenTelemetry traces of messages. See docs/tracing.md.
tracing:
  # Collector that spans are sent to by OTLP over HTTP; without a path it is /v1/traces. off: nothing is
  # traced. Use a URL like http://localhost:4318, or off.
  endpoint: "off"
  # Part of the messages that are traced, of those that carry no trace of their own; whether others are is up
  # to their publisher. Use a number from 0 to 1, like 0.01.
  sample_ratio: 0.01
  # Topics whose messages are traced. Not given: all. Use topic filters like orders/#.
  #filters: []
  # Header of each request, like Authorization: Bearer and a token. It appears in no log and no output. Use a
  # text, and only one of header and header_file.
  #header: ""
  # File with one line, the value of header.
  #header_file: ""
  # The name of this broker in traces.
  service_name: linnet

# What is counted beside the figures of the broker.
metrics:
  # Topics whose messages are counted, by filter, at most 100: for "linnet topics watched", and in /metrics
  # with the label filter. Use topic filters like alarm/#, without $share.
  #topics: []

# The $SYS topics.
sys:
  # How often the broker's figures are published below $SYS/broker. Use a duration from 1s to 1d, like 10s, 5m
  # or 1h30m, in whole seconds, or off.
  interval: 10s

# What is logged, and where.
log:
  # The least important lines that are written. Use debug, info, warn or error.
  level: info
  # Text for people or JSON for machines. Not given: text on a terminal, else JSON. Use text or json.
  #format: ""
  # Where the lines go: standard error, the file, both, or nowhere. Not given: the file if there is one, else
  # standard error. Use stderr, file, both or off.
  #output: ""
  # File that the lines are appended to. It is opened anew at a reload, so that other programs may rotate it
  # too.
  #file: ""
  # Size at which the file is put away, with the time in its name, and a new one begun; none never does. Use a
  # size from 1KiB to 9223372036854775807B, like 64KiB or 1MiB, or none.
  maximum_size: 100MiB
  # Age at which files that were put away are removed. Use a duration from 1h to 36500d, like 10s, 5m or
  # 1h30m, or none.
  maximum_age: none
  # How many files that were put away are kept, at most; none keeps them all. Use a whole number from 1 to
  # 2147483647, or none.
  maximum_backups: none
  # Whether files that were put away are compressed with gzip.
  compress: false

# Profiles of the broker itself.
profile:
  # File for a CPU profile of the whole run, for go tool pprof, complete when the broker ends.
  #cpu_file: ""
  # File for a heap profile, written when the broker ends.
  #memory_file: ""
