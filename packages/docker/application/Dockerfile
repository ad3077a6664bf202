# An application's image with the launcher. The image `hiqlite` is that of ../Dockerfile.
FROM python:3.12-slim-bookworm
COPY --from=hiqlite /opt/hiqlite /opt/hiqlite
COPY app.py /app/
RUN install -d -o 999 -g 999 -m 0700 /data
USER 999:999
