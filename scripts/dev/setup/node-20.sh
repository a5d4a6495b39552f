# shellcheck shell=bash
# Sourced by scripts that use the TypeScript package. Debian 12 has Node.js 18, so this puts a newer one from
# conda-forge on the PATH. Without micromamba it changes nothing, and build-typescript says what is missing.
if [ "$(node -p 'parseInt(process.versions.node)' 2>/dev/null || echo 0)" -lt 20 ] && command -v micromamba >/dev/null; then
  node_folder=${XDG_CACHE_HOME:-$HOME/.cache}/hive/node-20
  if [ ! -x "$node_folder/bin/node" ]; then
    micromamba create --yes --quiet --prefix "$node_folder" --override-channels --channel conda-forge nodejs=20 >&2
  fi
  PATH=$node_folder/bin:$PATH
fi
