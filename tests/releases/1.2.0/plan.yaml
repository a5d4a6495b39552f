# The plan file keys that release 1.2.0 added. Every later release must accept this file unchanged.
name: release
strict: true
params:
  samples:
    type: list
    columns: {id: string, reads: {type: file, optional: true}}
    default: [{id: a}, {id: b}]
defaults:
  cache: {ttl: 1d}
steps:
  - name: split
    foreach: ${{ params.samples }}
    name_by: id
    max_parallel: 2.0
    resources: {cpus: 500m, memory: 1Gi}
    files: {text: {local: plan.yaml}}
    run: split text part-; touch ${{ item.id }}.log
    outputs:
      parts: {glob: "part-*"}
      log: ${{ item.id }}.log
    cache: {vary: [HIVE_ITEM_COUNT]}
  - {name: count, items_of: split, run: echo 1}
  - {name: join, items_of: [split, count], run: echo 2, cache: false}
  - {name: list, run: "echo '[1, 2]'"}
  - name: each
    needs: list
    foreach: ${{ steps.list.json }}
    name_by: n${{ item }}
    run: echo ${{ item }}
    cache: {item_only: true}
