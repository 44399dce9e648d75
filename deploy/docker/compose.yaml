# A single broker with password authentication. Run in this file's directory:
#
#   echo LINNET_ACCESS_PASSWORD_FILE= >> .env    # only for a new broker
#   docker compose up -d --wait
#   docker compose exec linnet linnet users add alice
#   docker compose exec linnet linnet accounts add maria --scope admin    # for http://127.0.0.1:8081/
#
# Other settings can also be set as environment variables; see docs/guides/deploying.md.
name: linnet

services:
  linnet:
    image: ghcr.io/linnetmq/linnet:${LINNET_VERSION:-latest}
    restart: unless-stopped
    environment:
      # An empty value in .env turns off the password file, for a broker with the user database.
      LINNET_ACCESS_PASSWORD_FILE: ${LINNET_ACCESS_PASSWORD_FILE-/data/users}
      LINNET_ADMIN_ADDRESS: ":8081"
    ports:
      - "1883:1883"
      - "8083:8083"
      - "127.0.0.1:8081:8081" # the dashboard, only for this host
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 15s

volumes:
  data: {}
