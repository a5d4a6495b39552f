# A Debian 12 with the tools that scripts/package needs and Debian lacks. See docs/start/macos-and-windows.md.
FROM node:26-bookworm-slim AS node
FROM python:3.15-bookworm
COPY --from=node /usr/local /usr/local
RUN pip install --no-cache-dir "cmake==4.4.*"
