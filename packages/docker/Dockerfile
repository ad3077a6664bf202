# A small image with the program and the extension. From the root of the project: scripts/packages deb tar, then
#   docker build -f packages/docker/Dockerfile -t hiqlite .
FROM debian:12-slim
# The archive is optional. It becomes /opt/hiqlite: the launcher with its libraries, for the images of applications.
COPY build/packages/*.deb build/packages/libhiqlite-*-glibc*64.tar.gz /tmp/
# The user has a fixed number, which the Helm chart and existing volumes rely on.
RUN groupadd --system --gid 999 hiqlite \
 && useradd --system --uid 999 --gid 999 --home-dir /var/lib/hiqlite --shell /usr/sbin/nologin hiqlite \
 && apt-get update \
 && apt-get install -y --no-install-recommends /tmp/*_"$(dpkg --print-architecture)".deb sqlite3 libcurl4 libfuse3-3 ca-certificates \
 && set -- /tmp/libhiqlite-"$(dpkg-query -W -f '${Version}' hiqlite)"-glibc*-"$(uname -m)".tar.gz \
 && if [ -e "$1" ]; then mkdir /opt/hiqlite && tar -xzf "$1" -C /opt/hiqlite --strip-components=1; fi \
 && rm -rf /var/lib/apt/lists/* /tmp/*.deb /tmp/*.tar.gz \
 && install -d -o hiqlite -g hiqlite -m 0700 /data
# By number: Kubernetes cannot check runAsNonRoot for a name.
USER 999:999
ENV HQL_DATA_DIR=/data
VOLUME /data
EXPOSE 8100 8200
HEALTHCHECK CMD ["hiqlite", "status", "--wait", "healthy", "--timeout", "2000"]
ENTRYPOINT ["hiqlite"]
CMD ["serve"]
