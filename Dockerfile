# The program comes from `npm run release`.
FROM debian:13-slim@sha256:8aa5a7bf5a1955bddbe7d74fcdd0b91ab30e74362a8b73af672b0481b35b44a0
# For commands that connect over SSH, e.g. lxc exec, and for backups and checks of the autopilot.
RUN apt-get update \
 && apt-get install --yes --no-install-recommends acl attr ca-certificates iputils-ping openssh-client python3 restic zstd \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 1000 --home-dir /config homelab \
 && install --directory --owner=homelab --mode=700 /config
ARG TARGETARCH=amd64
COPY release/homelab-linux-${TARGETARCH} /usr/local/bin/homelab
COPY release/THIRD-PARTY-NOTICES.txt /usr/share/doc/homelab/
USER homelab
ENV HOMELAB_CONFIG_DIR=/config
VOLUME /config
# The dashboard of `homelab autopilot serve --listen 0.0.0.0:8417`.
EXPOSE 8417
# Any answer will do.
HEALTHCHECK --start-period=60s CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/8417 && printf 'GET /login HTTP/1.0\\r\\n\\r\\n' >&3 && read -r answer <&3"]
ENTRYPOINT ["homelab"]
