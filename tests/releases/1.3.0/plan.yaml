# The plan file keys that release 1.3.0 added. Every later release must accept this file unchanged.
edition: 2027
name: release
params:
  notes: {type: file, required: false}
  reference: {type: external, fingerprint: content, default: /data/reference.fa}
  lanes:
    type: list
    columns:
      sample: string
      lane: integer
      reads: external
      index: {type: external, fingerprint: metadata, optional: true}
    default: [{sample: a, lane: 2, reads: /data/a2.fq}, {sample: a, lane: 1, reads: /data/a1.fq}]
defaults:
  cache: true
steps:
  - name: merge
    foreach: ${{ params.lanes }}
    group_by: sample
    order_by: lane
    files: {adapters.fa: {external: /data/adapters.fa, fingerprint: content}}
    run: cat adapters.fa ${{ params.reference }} ${{ item.rows.map(row, row.reads) }} > merged
    outputs: {merged: merged}
  - name: count
    foreach: ${{ params.lanes }}
    group_by: [sample]
    order_by: [lane]
    params: {id: "${{ item.sample }}"}
    plan:
      steps:
        - {name: show, run: "echo ${{ params.id }}"}
