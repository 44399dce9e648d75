configuration:
  logins:
    name: Logins
    description: Additional MQTT users for devices. Home Assistant users can also log in.
  certfile:
    name: Certificate file
    description: A file in the ssl folder. The TLS ports are enabled if both the certificate and the private key exist.
  keyfile:
    name: Private key file
    description: A file in the ssl folder.
  dashboard_password:
    name: Dashboard password
    description: The password of the admin user, at least 8 characters. You must also assign a port to the dashboard under Network.
  log_level:
    name: Log level
    description: The debug level logs the activity of every client.
network:
  1883/tcp: MQTT
  1884/tcp: MQTT over WebSocket
  8883/tcp: MQTT over TLS
  8884/tcp: MQTT over WebSocket with TLS
  8081/tcp: Dashboard
