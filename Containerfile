# An image with the daemon, the CLI, the gateway and the load generator. See docs/start/containers.md.

FROM debian:13-slim AS build
WORKDIR /src
COPY tests/support/install_deps.sh tests/support/
RUN tests/support/install_deps.sh package
COPY . .
# Installing the package would put one private key into every container, so it is only unpacked.
RUN cmake --workflow --preset package && \
    for package in build/packages/millrace_*.deb build/packages/millrace-gateway_*.deb \
        build/packages/millrace-loadgen_*.deb; do \
        dpkg-deb --extract "$package" /package && dpkg-deb --field "$package" Depends >>/depends || exit 1; \
    done && \
    tr , '\n' </depends | grep '^ *lib' | paste -sd, >/libraries

# A new volume copies the mode of its folder, and --user can name any user. On the host, the engine keeps it private.
FROM debian:13-slim
COPY --from=build /libraries /tmp/
RUN apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get satisfy -y --no-install-recommends \
        ca-certificates tzdata tzdata-legacy "$(cat /tmp/libraries)" && \
    rm -rf /tmp/libraries /var/lib/apt/lists/* && \
    groupadd --gid 7400 millrace && \
    useradd --uid 7400 --gid 7400 --home-dir /var/lib/millrace --shell /usr/sbin/nologin millrace && \
    install -d -o millrace -g millrace -m 0700 /run/millrace && \
    install -d -o millrace -g millrace -m 1777 /var/lib/millrace && \
    ln -s /var/lib/millrace/admin.sock /run/millrace/admin.sock
COPY --from=build /package/usr/bin /usr/bin/
COPY --from=build /package/usr/share/doc /usr/share/doc/
COPY --from=build /package/etc/millrace/gateway.yaml /etc/millrace/
COPY node/package/container/single.yaml /etc/millrace/millraced.yaml
COPY node/package/container/entrypoint.sh /usr/local/bin/millrace-entrypoint
ENV MILLRACE_IMAGE_VOLUME=/var/lib/millrace STATE_DIRECTORY=/var/lib/millrace
USER 7400:7400
VOLUME /var/lib/millrace
EXPOSE 7400 7401 7402
HEALTHCHECK --interval=10s --start-period=2m CMD ["millrace", "node", "wait", "--timeout", "5s"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["millrace-entrypoint"]
