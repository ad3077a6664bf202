# A small image with the program and the extension. From the root of the project: scripts/packages deb, then
#   docker build -f packages/docker/Dockerfile -t hiqlite .
FROM debian:12-slim
COPY build/packages/*.deb /tmp/
RUN apt-get update \
 && apt-get install -y --no-install-recommends /tmp/*_"$(dpkg --print-architecture)".deb sqlite3 libcurl4 ca-certificates \
 && rm -rf /var/lib/apt/lists/* /tmp/*.deb \
 && install -d -o hiqlite -g hiqlite -m 0700 /data
USER hiqlite
ENV HQL_DATA_DIR=/data
VOLUME /data
EXPOSE 8100 8200
HEALTHCHECK CMD ["hiqlite", "status", "--wait", "healthy", "--timeout", "2000"]
ENTRYPOINT ["hiqlite"]
CMD ["serve"]
