# The plan file keys that release 1.1.0 added. Every later release must accept this file unchanged.
name: release
params:
  source: {type: object}
  version: 3.10
defaults:
  resources: {cpus: 0.5}
  prefer: {zone: a}
steps:
  - name: build
    description: Uses the keys of release 1.1.0.
    stage: build
    annotations: {owner: core}
    delay: 1s
    resources: {memory: 64MiB * attempt, variants: [{gpus: 1}, {cpus: 1}]}
    files: {src: "${{ params.source }}"}
    run: echo ${{ params.version }} > app; ${{ raw('true; true') }}
    outputs:
      app: app
      log: {path: build.log, optional: true, always: true}
    cache: {ttl: 1d, version: "2"}
  - name: test
    needs: build
    when: all_completed
    same_worker_as: build
    start_at: 2026-12-01 08:00
    if: "bool(' true '.trim()) && 'abc'.replace('a', 'b').substring(1).indexOf('c') == 1"
    files: {app: "${{ steps.build.files.app }}"}
    run: cat app
    cache: true
  - name: each
    foreach: [1, 2]
    params: {n: "${{ item }}"}
    plan:
      params: {n: 0}
      steps: [{name: write, run: "echo ${{ params.n }} > n", outputs: {n: n}}]
      outputs: {n: steps.write.files.n}
  - {name: go, wait: {signal: go, timeout: 1h, on_timeout: fail}}
outputs: {app: steps.build.files.app}
