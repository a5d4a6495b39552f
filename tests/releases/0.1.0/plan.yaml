# The plan file keys of release 0.1.0. Every later release must accept this file unchanged.
name: release
failure_policy: continue
deadline: 1h
defaults:
  priority: 3
  requires: [linux]
  labels: &labels.core {team: core}
  worker_labels: {zone: a}
  retry: {max_attempts: 5, backoff: 1s, backoff_max: 30s, multiplier: 1.5, jitter: 0.25}
  timeouts: {queue: 1m, run: 30s, total: 5m}
  interpreter: [/bin/sh, -e]
  env: {A: one}
  cwd: /tmp
  time_limit: 20s
  output_bytes_max: 1000
  retry_exit_codes: [75]
steps:
  - {name: run, title: A shell line, run: ls *.csv, stdin: text, labels: *labels.core}
  - {name: argv, needs: run, argv: [echo, hello], retry: {backoff: 0, backoff_max: 0}}
  - {name: script, needs: [run, argv], script: echo hello}
  - {name: typed, type: resize, payload: {width: 5}}
