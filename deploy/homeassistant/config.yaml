# https://developers.home-assistant.io/docs/apps/configuration
name: Linnet
slug: linnet
description: MQTT broker with a dashboard that authenticates Home Assistant users
url: https://github.com/linnetmq/linnet
# The image tag. Home Assistant pulls it as soon as this file is on the main branch.
version: 0.9.0
image: ghcr.io/linnetmq/linnet-homeassistant
arch: [aarch64, amd64]
startup: system
init: false
# Shutdown timeout, in seconds.
timeout: 30
# A copy of the store taken during writes may be unreadable.
backup: cold
watchdog: tcp://[HOST]:1883
auth_api: true
discovery: [mqtt]
services: ["mqtt:provide"]
map:
  - type: ssl
  - type: app_config
    read_only: false
ports:
  1883/tcp: 1883
  1884/tcp: 1884
  8883/tcp: 8883
  8884/tcp: 8884
  8081/tcp: null
options:
  logins: []
  certfile: fullchain.pem
  keyfile: privkey.pem
schema:
  logins:
    - username: str
      password: password
      password_pre_hashed: bool?
  certfile: str
  keyfile: str
  dashboard_password: password?
  log_level: list(debug|info|warn|error)?
