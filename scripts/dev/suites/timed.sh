# shellcheck shell=bash
# Sourced by scripts that report how long their steps take.

# Prints the machine's clock ticks so far: those of work at normal priority, and all.
processor_ticks() {
  local user nice system idle disk interrupts soft_interrupts
  read -r _ user nice system idle disk interrupts soft_interrupts _ </proc/stat
  local busy=$((user + system + interrupts + soft_interrupts))
  echo "$busy $((busy + nice + idle + disk))"
}

# timed LABEL COMMAND...: runs the command, prints its duration and how busy the cores were, and returns its status.
timed() {
  local label=$1 begin=$SECONDS status=0 busy_before all_before busy all
  shift
  read -r busy_before all_before <<<"$(processor_ticks)"
  "$@" || status=$?
  read -r busy all <<<"$(processor_ticks)"
  echo "$label took $((SECONDS - begin)) s, cores $((100 * (busy - busy_before) / (all - all_before + 1)))% busy"
  return "$status"
}
