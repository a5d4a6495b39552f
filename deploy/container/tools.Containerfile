# A Debian 12 with the tools that scripts/package needs and Debian lacks. See docs/start/macos-and-windows.md.
FROM node:26-bookworm-slim AS node
FROM mambaorg/micromamba:2 AS micromamba
FROM python:3.15-bookworm
COPY --from=node /usr/local /usr/local
COPY --from=micromamba /bin/micromamba /usr/local/bin/
# GCC's own image needs Debian 13, so GCC 16 comes from conda-forge. --sysroot makes it use Debian's libraries.
RUN platform=$(uname -m) \
    && micromamba create --yes --prefix /opt/gcc --override-channels --channel conda-forge "gxx_impl_linux-${platform#x86_}=16" \
    && for name in cc:gcc gcc:gcc c++:g++ g++:g++; do \
        printf '#!/bin/sh\nexec /opt/gcc/bin/%s-conda-linux-gnu-%s --sysroot=/ "$@"\n' "$platform" "${name#*:}" \
            >"/usr/local/bin/${name%:*}" \
        && chmod +x "/usr/local/bin/${name%:*}" || exit 1; \
    done \
    && echo /opt/gcc/lib >/etc/ld.so.conf.d/00-gcc.conf \
    && ldconfig
RUN pip install --no-cache-dir "cmake==4.4.*"
