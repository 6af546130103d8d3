# An image with the daemon, the CLI and the gateway. See docs/start/containers.md.

FROM debian:13-slim AS build
WORKDIR /src
COPY tests/support/install_deps.sh tests/support/
RUN tests/support/install_deps.sh package
COPY . .
# Installing the package would put one private key into every container, so it is only unpacked.
RUN cmake --workflow --preset package && \
    for package in build/packages/millrace_*.deb build/packages/millrace-gateway_*.deb; do \
        dpkg-deb --extract "$package" /package && dpkg-deb --field "$package" Depends >>/depends || exit 1; \
    done && \
    tr , '\n' </depends | grep '^ *lib' | paste -sd, >/libraries

FROM debian:13-slim
COPY --from=build /libraries /tmp/
RUN apt-get update && \
    DEBIAN_FRONTEND=noninteractive apt-get satisfy -y --no-install-recommends \
        ca-certificates tzdata tzdata-legacy "$(cat /tmp/libraries)" && \
    rm -rf /tmp/libraries /var/lib/apt/lists/* && \
    groupadd --gid 7400 millrace && \
    useradd --uid 7400 --gid 7400 --home-dir /var/lib/millrace --shell /usr/sbin/nologin millrace && \
    install -d -o millrace -g millrace -m 0700 /var/lib/millrace /run/millrace
COPY --from=build /package/usr/bin /usr/bin/
COPY --from=build /package/usr/share/doc /usr/share/doc/
COPY node/package/container/single.yaml /etc/millrace/millraced.yaml
ENV MILLRACE_LISTEN_ADMIN_SOCKET=/run/millrace/admin.sock
USER 7400:7400
VOLUME /var/lib/millrace
EXPOSE 7400 7401 7402
HEALTHCHECK --interval=10s --start-period=2m CMD ["millrace", "node", "wait", "--timeout", "5s"]
STOPSIGNAL SIGTERM
CMD ["millraced", "--config", "/etc/millrace/millraced.yaml"]
