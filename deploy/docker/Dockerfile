# Builds an image from your own source; scripts/dist.sh builds the release images. Run from the repository root:
#   docker build -f deploy/docker/Dockerfile -t ghcr.io/linnetmq/linnet .
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Create the data directory here, because the final image has no shell.
RUN CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o /out/linnet ./cmd/linnet && install -d -o 65532 -g 65532 -m 1777 /out/root/data

FROM scratch
COPY --from=build /out/linnet /usr/bin/linnet
# CA certificates for webhooks and traces over HTTPS.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Any user can create files in /data, so that --user works. The broker makes its data private.
COPY --from=build /out/root/ /
USER 65532:65532
VOLUME /data
WORKDIR /data
ENV LINNET_DEFAULT_DATA_DIR=/data LINNET_IMAGE_ROOT=/
EXPOSE 1883 8083 8883
# The health check queries the management API, whose address it reads from the data directory.
HEALTHCHECK --interval=10s --timeout=5s --start-period=5s CMD ["/usr/bin/linnet", "healthcheck"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/linnet"]
CMD ["serve"]
