# The plan file keys that release 1.0.0 added. Every later release must accept this file unchanged.
name: release
description: Uses the keys of release 1.0.0.
labels: {team: core}
max_parallel: 4
limits: [deploys]
x-shared: &shared {queue: builds, fairness: {key: acme, weight: 2}}
params:
  target: {type: string, default: docs, enum: [docs, all], pattern: "[a-z]+", description: What to build}
  shards: {type: integer, default: 2, min: 1, max: 8}
  token: {secret: true, required: true}
steps:
  - name: list
    <<: *shared
    run: echo '["a", "b"]'
    limits: [{name: api, key: acme, units: 2}]
    retry: {max_time: 5m, when: "true"}
    allow_failure: true
  - name: each
    needs: list
    foreach: {os: [linux, bsd], size: [1, 2]}
    exclude: [{os: bsd, size: 2}]
    include: [{os: mac, size: 1}]
    max_parallel: 2
    max_failures: 1
    argv: [echo, "${{ item.os }} ${{ params.target }}"]
  - {name: numbers, array: 1-4, run: "true"}
  - {name: poll, needs: numbers, inputs: files, run: "true", repeat: {until: "true", every: 1s, max: 3, on_max: fail}}
  - {name: pause, wait: 1s}
  - {name: ask, wait: {approval: {prompt: Ship it?, early: true}, timeout: 1h, on_timeout: fail}}
  - {name: check, needs: each, when: always, run: "true", on_exit: {3: skip}}
  - {name: stop, if: "params.shards == 1", end_plan: completed, message: Nothing to do}
finally:
  - {name: clean, run: "true", fails_plan: true}
finally_timeout: 1m
result: params.target
