# A clean Debian 12, and machines with it that run systemd in containers, for the scripts that try the packages: sourced by them.
# `folder` is theirs, `name` what they are called.

packages=build/packages
base=

# Reads --packages DIR, --base DIR and --help; sets `debs`.
read_arguments() {
  while [ $# -gt 0 ]; do
    case "$1" in
      --packages | --base)
        if [ -z "${2:-}" ]; then
          echo "$name: $1 needs a folder (see --help)" >&2
          exit 2
        fi
        if [ "$1" = --base ]; then base=$2; else packages=$2; fi
        shift
        ;;
      -h | --help)
        sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"
        exit 0
        ;;
      *)
        echo "$name: there is no option $1 (see --help)" >&2
        exit 2
        ;;
    esac
    shift
  done
  if [ "$(id -u)" -ne 0 ]; then
    echo "$name: this needs root" >&2
    exit 1
  fi
  debs=("$packages"/hive-*.deb)
  if [ ! -e "${debs[0]}" ]; then
    echo "$name: there are no packages in $packages; scripts/package makes them" >&2
    exit 1
  fi
}

say() { echo "$name: $*"; }

declare -A terminals nspawns leaders # processes of each machine, by its name

# on MACHINE COMMAND...
on() {
  local machine=$1
  shift
  nsenter --target "${leaders[$machine]}" --mount --uts --ipc --net --pid --root --wd -- \
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8 "$@"
}
give_up() {
  say "FAILED: $1" >&2
  local machine
  for machine in "${!leaders[@]}"; do
    say "$machine said:" >&2
    on "$machine" journalctl --no-pager -n 40 -u hived -u 'hive-worker@*' >&2 || true
  done
  exit 1
}
# Repeats a command until it succeeds, for at most so many seconds.
within() {
  local deadline=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || give_up "$what has not happened in time: $*"
    sleep 0.1
  done
}
is() {
  local what=$1 wanted=$2 found
  shift 2
  found=$("$@") || true
  [ "$found" = "$wanted" ] || give_up "$what: \"$found\", not \"$wanted\""
}

stop_machines() {
  local machine
  for machine in "${!leaders[@]}"; do kill -RTMIN+4 "${leaders[$machine]}" 2>/dev/null || true; done # systemd: power off
  for machine in "${!nspawns[@]}"; do
    timeout 30 tail --pid="${nspawns[$machine]}" -f /dev/null || kill -KILL "${nspawns[$machine]}" 2>/dev/null || true
    wait "${terminals[$machine]}" 2>/dev/null || true
  done
}

# Makes the clean Debian in `base`, unless it is there, with more packages: make_base [PACKAGE,PACKAGE...]
make_base() {
  scripts/bootstrap debootstrap
  [ -n "$base" ] || base=$folder/base
  [ ! -e "$base/etc/debian_version" ] || return 0
  say "making a clean Debian 12"
  # From the mirror of this machine, which apt knows already.
  local mirror
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Created-By: Packages' | head -n 1)
  debootstrap --variant=minbase ${1:+--include="$1"} bookworm "$base" "$mirror" >"$folder/debootstrap.log" 2>&1 || {
    tail -n 20 "$folder/debootstrap.log" >&2
    exit 1
  }
}

# Each machine gets the packages in /packages, and a newer version of them in /newer. Then fetches what they depend on, since the
# machines have no way out: `fetched` seconds.
prepare_machines() {
  scripts/bootstrap systemd-container
  make_base systemd-sysv,dbus,curl
  local deb
  cp -a --reflink=auto "$base" "$folder/ready"
  # The same packages with a higher version.
  mkdir "$folder/ready/packages" "$folder/ready/newer"
  for deb in "${debs[@]}"; do
    cp "$deb" "$folder/ready/packages"
    dpkg-deb --raw-extract "$deb" "$folder/newer"
    sed -i 's/^Version: .*/&+newer/' "$folder/newer/DEBIAN/control"
    dpkg-deb --root-owner-group -Zgzip -z1 --build "$folder/newer" "$folder/ready/newer" >/dev/null
    rm -r "$folder/newer"
  done
  say "fetching what the packages depend on"
  local begin=$SECONDS
  chroot "$folder/ready" sh -c 'apt-get update -q && apt-get install -y -q --download-only /packages/*.deb' >"$folder/apt.log" 2>&1 || {
    tail -n 20 "$folder/apt.log" >&2
    exit 1
  }
  fetched=$((SECONDS - begin))
}

# start_machine MACHINE [OPTION OF systemd-nspawn...]
start_machine() {
  local machine=$1 root=$folder/$1
  shift
  cp -a --reflink=auto "$folder/ready" "$root"
  # Without an id systemd would take this for a first boot, and enable whatever it has.
  systemd-machine-id-setup --root="$root" >/dev/null 2>&1
  # script gives it a terminal: systemd wants a console to boot with.
  script -qfc "exec systemd-nspawn --quiet --register=no --keep-unit --machine='$machine' --directory='$root' $* --boot" \
    "$folder/$machine.console" </dev/null >/dev/null 2>&1 &
  terminals[$machine]=$!
  # The child that prepares the container ends before the one that stays, its first process.
  is_booted() {
    nspawns[$machine]=$(pgrep -P "${terminals[$machine]}") && leaders[$machine]=$(pgrep -n -P "${nspawns[$machine]}") &&
      on "$machine" systemctl is-system-running --wait
  }
  within 60 "the end of the boot of $machine" is_booted
}

# install_on MACHINE /packages | /newer
install_on() {
  on "$1" sh -c "apt-get install -y -q $2/hive-*.deb" >"$folder/apt.log" 2>&1 || { cat "$folder/apt.log" >&2 && give_up "apt"; }
}
