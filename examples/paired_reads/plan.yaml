# Filters, merges and measures the paired reads of each sample in a sheet. README.md shows how to run it.
name: paired_reads
params:
  samples:
    type: list
    required: true
    columns: {sample: string, group: string, lane: integer, r1: file, r2: file}
  reference: {type: external, required: true}
defaults:
  cache: true
steps:
  - name: sample
    foreach: ${{ params.samples }}
    group_by: [sample, group]
    params:
      id: ${{ item.sample }}
      group: ${{ item.group }}
      lanes: ${{ item.rows }}
      reference: ${{ params.reference }}
    plan:
      steps:
        - name: filter
          foreach: ${{ params.lanes }}
          name_by: lane
          files: [{local: filter_pairs.awk}]
          run: paste ${{ item.r1 }} ${{ item.r2 }} | awk -f filter_pairs.awk
          outputs: {r1: R1.fastq, r2: R2.fastq}

        - name: merge
          needs: filter
          run: |
            cat ${{ steps.filter.files.r1 }}/*/R1.fastq > ${{ params.id }}_R1.fastq
            cat ${{ steps.filter.files.r2 }}/*/R2.fastq > ${{ params.id }}_R2.fastq
          outputs:
            reads: {glob: "*.fastq"}

        - name: measure
          needs: merge
          files: [{local: measure.awk}]
          run: |
            printf '%s\t%s\t' ${{ params.id }} ${{ params.group }} > row.tsv
            awk -f measure.awk ${{ params.reference }} ${{ steps.merge.files.reads }}/*.fastq >> row.tsv
          outputs: {row: row.tsv}
      outputs:
        reads: ${{ steps.merge.files.reads }}
        row: ${{ steps.measure.files.row }}

  - name: join
    needs: sample
    run: |
      printf 'sample\tgroup\tpairs\tmatching_reads\n' > summary.tsv
      cat ${{ steps.sample.files.row }}/*/row.tsv >> summary.tsv
    outputs: {summary: summary.tsv}
outputs:
  reads: ${{ steps.sample.files.reads }}
  summary.tsv: ${{ steps.join.files.summary }}
